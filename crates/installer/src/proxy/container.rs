//! A Docker container as `docker inspect` describes it: its mounts, its ports and its route to the host.

use std::collections::BTreeMap;
use std::fs;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::path::{Component, Path, PathBuf};

use anyhow::{Context, Result, bail, ensure};
use ipnet::IpNet;
use serde::Deserialize;

use super::host::{matching, reachable};
use crate::changes::Changes;
use crate::command::Run;

/// Maximum length of a symlink chain.
const MAX_LINKS: usize = 16;

/// The relevant fields of `docker inspect`.
#[derive(Debug, Clone, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(super) struct Container {
    name: String,
    path: String,
    #[serde(default)]
    args: Vec<String>,
    #[serde(default)]
    mounts: Vec<Mount>,
    state: State,
    config: Config,
    host_config: HostConfig,
    network_settings: NetworkSettings,
}

#[derive(Debug, Clone, Deserialize)]
#[serde(rename_all = "PascalCase")]
struct State {
    pid: i32,
}

#[derive(Debug, Clone, Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Mount {
    #[serde(default)]
    source: PathBuf,
    destination: PathBuf,
}

#[derive(Debug, Clone, Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Config {
    env: Option<Vec<String>>,
}

#[derive(Debug, Clone, Deserialize)]
#[serde(rename_all = "PascalCase")]
struct HostConfig {
    network_mode: String,
}

#[derive(Debug, Clone, Deserialize)]
#[serde(rename_all = "PascalCase")]
struct NetworkSettings {
    #[serde(default)]
    ports: BTreeMap<String, Option<Vec<PortBinding>>>,
    #[serde(default)]
    networks: BTreeMap<String, Network>,
}

#[derive(Debug, Clone, Deserialize)]
#[serde(rename_all = "PascalCase")]
struct PortBinding {
    #[serde(default)]
    host_ip: String,
    host_port: String,
}

impl PortBinding {
    fn socket(&self) -> Option<SocketAddr> {
        let ip = self.host_ip.parse().unwrap_or(Ipv4Addr::UNSPECIFIED.into());
        Some(SocketAddr::new(ip, self.host_port.parse().ok()?))
    }
}

#[derive(Debug, Clone, Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Network {
    #[serde(default)]
    gateway: String,
    #[serde(default, rename = "IPAddress")]
    address: String,
    #[serde(default, rename = "IPPrefixLen")]
    prefix: u8,
}

impl Container {
    /// Lists the running containers; empty if Docker is unavailable.
    pub(super) fn all() -> Result<Vec<Self>> {
        let Ok(listed) = Run::new("docker")
            .args(["ps", "--quiet", "--no-trunc"])
            .output()
        else {
            return Ok(Vec::new());
        };
        let ids: Vec<&str> = listed.stdout.split_whitespace().collect();
        if ids.is_empty() {
            return Ok(Vec::new());
        }
        Self::inspect(&ids)
    }

    /// Inspects the container with this name or id.
    pub(super) fn named(name: &str) -> Result<Self> {
        let found = Self::inspect(&[name]).with_context(|| {
            format!(
                "cannot inspect --docker-proxy-container {name}: `docker ps` lists the running containers"
            )
        })?;
        found
            .into_iter()
            .next()
            .context("`docker inspect` returned no container")
    }

    fn inspect(names: &[&str]) -> Result<Vec<Self>> {
        let output = Run::new("docker")
            .args(["inspect", "--type", "container"])
            .args(names)
            .output()?;
        serde_json::from_str(&output.stdout).context("cannot parse the output of `docker inspect`")
    }

    /// Returns an environment variable of the container.
    pub(super) fn variable(&self, name: &str) -> Option<&str> {
        let mut variables = self.config.env.iter().flatten();
        variables.find_map(|line| line.strip_prefix(name)?.strip_prefix('='))
    }

    /// Builds a `docker exec` command.
    pub(super) fn run<S: AsRef<str>>(&self, words: &[S]) -> Run {
        let docker = Run::new("docker").args(["exec", self.name()]);
        docker.args(words)
    }

    pub(super) fn name(&self) -> &str {
        self.name.trim_start_matches('/')
    }

    /// Returns the host PID of the container's main process.
    pub(super) fn process(&self) -> i32 {
        self.state.pid
    }

    /// Returns the container's command line.
    pub(super) fn words(&self) -> Vec<String> {
        let program = std::iter::once(&self.path);
        program.chain(&self.args).cloned().collect()
    }

    pub(super) fn is_in_host_network(&self) -> bool {
        self.host_config.network_mode == "host"
    }

    /// Whether one of the container's TCP ports is published on this host port.
    pub(super) fn publishes(&self, port: u16) -> bool {
        let mut bindings = self.bindings();
        bindings.any(|(_, outside)| outside.port() == port)
    }

    /// Returns the published TCP ports as (container port, host socket).
    fn bindings(&self) -> impl Iterator<Item = (u16, SocketAddr)> {
        let ports = self.network_settings.ports.iter();
        ports
            .filter_map(|(inside, bindings)| {
                let inside: u16 = inside.strip_suffix("/tcp")?.parse().ok()?;
                Some((inside, bindings.as_ref()?))
            })
            .flat_map(|(inside, bindings)| {
                let outside = bindings.iter().filter_map(PortBinding::socket);
                outside.map(move |outside| (inside, outside))
            })
    }

    /// Returns the address at which the host reaches one of the container's sockets.
    pub(super) fn reached_at(&self, socket: SocketAddr) -> SocketAddr {
        if self.is_in_host_network() {
            return reachable(socket);
        }
        let mut bindings = self.bindings();
        let published = bindings.find(|(inside, _)| *inside == socket.port());
        if let Some((_, outside)) = published {
            return reachable(outside);
        }
        let networks = self.network_settings.networks.values();
        let address = networks.filter_map(|it| it.address.parse().ok()).next();
        SocketAddr::new(address.unwrap_or(socket.ip()), socket.port())
    }

    /// Returns the host address at which the container can reach the server: `wanted`, or the network's gateway in
    /// place of a loopback or wildcard address.
    pub(super) fn upstream(&self, wanted: SocketAddr) -> Result<SocketAddr> {
        if self.is_in_host_network() || !wanted.ip().is_loopback() && !wanted.ip().is_unspecified()
        {
            return Ok(wanted);
        }
        let networks = self.network_settings.networks.values();
        let gateway = networks
            .filter_map(|it| it.gateway.parse::<IpAddr>().ok())
            .next();
        let gateway = gateway.with_context(|| {
            format!(
                "the container {} cannot reach this machine: none of its networks has a gateway",
                self.name()
            )
        })?;
        Ok(SocketAddr::new(gateway, wanted.port()))
    }

    /// Returns the server's `TRUST_PROXY`: the networks that the container connects from.
    pub(super) fn trust(&self) -> String {
        if self.is_in_host_network() {
            return "1".into();
        }
        let networks = self.network_settings.networks.values();
        let networks =
            networks.filter_map(|it| IpNet::new(it.address.parse().ok()?, it.prefix).ok());
        let networks: Vec<String> = networks.map(|it| it.trunc().to_string()).collect();
        networks.join(",")
    }

    /// Reads a file, mounted or not.
    pub(super) fn read(&self, path: &Path) -> Result<Vec<u8>> {
        match self.outside(path) {
            Some(file) => {
                fs::read(&file).with_context(|| format!("cannot read {}", file.display()))
            }
            None => Ok(self.cat(path)?.into()),
        }
    }

    /// Reads a file from inside the container.
    fn cat(&self, path: &Path) -> Result<String> {
        let cat = self.run(&["cat", &path.to_string_lossy()]);
        Ok(cat.output()?.stdout)
    }

    /// Returns the container paths of the mounted files that match a glob pattern.
    pub(super) fn matching(&self, pattern: &Path) -> Vec<PathBuf> {
        let (Some(mount), Some(outside)) = (self.mount(pattern), self.mounted(pattern)) else {
            return Vec::new();
        };
        let found = matching(&outside).into_iter();
        found
            .filter_map(|file| {
                let rest = file.strip_prefix(&mount.source).ok()?;
                Some(mount.destination.join(rest))
            })
            .collect()
    }

    /// Changes a mounted file.
    ///
    /// # Errors
    /// If it is not mounted, or the mount is stale.
    pub(super) fn edit(&self, changes: &mut Changes, path: &Path, text: &[u8]) -> Result<()> {
        let Some(outside) = self.outside(path) else {
            bail!(
                "{} is inside the container {}, not mounted from this machine, so a change would be lost with the \
                 container. Mount the file or its directory, as in `-v /srv/proxy:{}`",
                path.display(),
                self.name(),
                path.parent().unwrap_or(path).display()
            );
        };
        let mount = self.mount(path);
        if mount.is_none_or(|mount| mount.destination != path) {
            return changes.edit(&outside, text).map(|_| ());
        }
        changes.edit_in_place(&outside, text)?;
        // A single-file bind mount keeps the inode from the container's start, even if an editor has since replaced the
        // file.
        ensure!(
            changes.is_dry() || self.cat(path)? == String::from_utf8_lossy(text),
            "the container {name} still sees an older {}: the file was replaced since it was started. Restart it \
             (docker restart {name}), and run this again",
            outside.display(),
            name = self.name()
        );
        Ok(())
    }

    /// Returns the host path of a container file; `None` if it is not mounted. Symlinks are resolved as inside the
    /// container.
    pub(super) fn outside(&self, path: &Path) -> Option<PathBuf> {
        let mut inside = path.to_owned();
        for _ in 0..MAX_LINKS {
            let outside = self.mounted(&inside)?;
            let Ok(target) = fs::read_link(&outside) else {
                return Some(outside);
            };
            inside = normal(&inside.parent()?.join(target));
        }
        None
    }

    fn mounted(&self, path: &Path) -> Option<PathBuf> {
        let mount = self.mount(path)?;
        let rest = path.strip_prefix(&mount.destination).ok()?;
        if rest.is_empty() {
            return Some(mount.source.clone());
        }
        Some(mount.source.join(rest))
    }

    fn mount(&self, path: &Path) -> Option<&Mount> {
        let mounts = self.mounts.iter();
        mounts
            .filter(|it| path.starts_with(&it.destination) && !it.source.is_empty())
            .max_by_key(|it| it.destination.as_os_str().len())
    }
}

/// Removes `.` and `..` lexically.
fn normal(path: &Path) -> PathBuf {
    let mut normal = PathBuf::new();
    for part in path.components() {
        match part {
            Component::ParentDir => {
                normal.pop();
            }
            Component::CurDir => (),
            Component::Prefix(_) | Component::RootDir | Component::Normal(_) => normal.push(part),
        }
    }
    normal
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Builds a container with these mounts (source, destination) and this network mode.
    fn container(mounts: &[(&Path, &str)], mode: &str) -> Container {
        let mounts: Vec<_> = mounts
            .iter()
            .map(|(source, destination)| serde_json::json!({"Source": source, "Destination": destination}))
            .collect();
        let network = serde_json::json!({"Gateway": "172.18.0.1", "IPAddress": "172.18.0.2", "IPPrefixLen": 16});
        serde_json::from_value(serde_json::json!({
            "Name": "/edge", "Path": "nginx", "Mounts": mounts, "State": {"Pid": 1}, "Config": {"Env": ["A=1", "AB=x=y"]},
            "HostConfig": {"NetworkMode": mode},
            "NetworkSettings": {
                "Ports": {"80/tcp": null, "443/udp": [{"HostIp": "", "HostPort": "443"}],
                          "8443/tcp": [{"HostIp": "192.0.2.1", "HostPort": "443"}]},
                "Networks": {"edge": network},
            },
        }))
        .unwrap()
    }

    fn socket(text: &str) -> SocketAddr {
        text.parse().unwrap()
    }

    #[test]
    fn symlinks_resolve_as_inside_the_container() {
        let directory = tempfile::tempdir().unwrap();
        let source = directory.path();
        fs::create_dir_all(source.join("on")).unwrap();
        fs::write(source.join("shop"), "").unwrap();
        for (name, target) in [
            ("on/a", "/etc/nginx/shop"),
            ("on/b", "../shop"),
            ("on/c", "/etc/other"),
            ("on/d", "d"),
        ] {
            std::os::unix::fs::symlink(target, source.join(name)).unwrap();
        }
        let container = container(&[(source, "/etc/nginx")], "edge");
        let outside = |path: &str| container.outside(Path::new(path));
        for path in ["shop", "on/a", "on/b"] {
            let found = outside(&format!("/etc/nginx/{path}"));
            assert_eq!(found, Some(source.join("shop")), "{path}");
        }
        for path in ["/etc/nginx/on/c", "/etc/nginx/on/d", "/etc/nginxes/shop"] {
            assert_eq!(outside(path), None, "{path}");
        }
    }

    #[test]
    fn innermost_mount_takes_precedence() {
        let container = container(
            &[
                (Path::new("/srv"), "/etc/caddy"),
                (Path::new("/one"), "/etc/caddy/Caddyfile"),
            ],
            "edge",
        );
        let outside = |path: &str| container.outside(Path::new(path));
        assert_eq!(outside("/etc/caddy/Caddyfile"), Some("/one".into()));
        assert_eq!(outside("/etc/caddy/x"), Some("/srv/x".into()));
    }

    #[test]
    fn container_is_reached_by_published_port_or_ip() {
        let inside = container(&[], "edge");
        assert!(inside.publishes(443) && !inside.publishes(8443) && !inside.publishes(80));
        assert_eq!(
            inside.reached_at(socket("0.0.0.0:8443")),
            socket("192.0.2.1:443")
        );
        assert_eq!(
            inside.reached_at(socket("0.0.0.0:80")),
            socket("172.18.0.2:80")
        );
        let on_host = container(&[], "host");
        assert_eq!(
            on_host.reached_at(socket("0.0.0.0:80")),
            socket("127.0.0.1:80")
        );
    }

    #[test]
    fn the_server_listens_where_a_container_can_reach_it() {
        let inside = container(&[], "edge");
        let upstream = |wanted: &str| inside.upstream(socket(wanted)).unwrap().to_string();
        assert_eq!(upstream("127.0.0.1:18080"), "172.18.0.1:18080");
        assert_eq!(
            upstream("10.0.0.5:18080"),
            "10.0.0.5:18080",
            "an explicit address is kept"
        );
        assert_eq!(inside.trust(), "172.18.0.0/16");
        let on_host = container(&[], "host");
        let wanted = socket("127.0.0.1:18080");
        assert_eq!(
            (on_host.upstream(wanted).unwrap(), &*on_host.trust()),
            (wanted, "1")
        );
        assert_eq!(
            (inside.variable("AB"), inside.variable("B")),
            (Some("x=y"), None)
        );
    }
}
