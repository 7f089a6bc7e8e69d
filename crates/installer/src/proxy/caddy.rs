//! Caddy support: reads the Caddyfile with its imports, and adds the server's route to a site.
//!
//! See `caddy/syntax` for parsing, `caddy/sites` for site selection and `caddy/route` for the generated route.

mod route;
mod sites;
mod syntax;

use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};

use self::route::{Traits, Version};
use self::sites::serving_sites;
use super::container::Container;
use super::host::reachable;
use super::owners::Owner;
use super::{Edits, Mode, OTHER_PROXY, Plan, Proxy, Wanted, changed};
use crate::command::Run;
use crate::proxy::location::ProxyLocation;

pub(super) const DEFAULT_CONFIG: &str = "/etc/caddy/Caddyfile";

/// A Caddy, running or not.
#[derive(Debug, Clone)]
pub(super) struct Caddy {
    proxy_location: ProxyLocation,
    program: String,
    /// The Caddyfile.
    config: PathBuf,
}

impl Caddy {
    /// Returns the Caddy in `PATH`, with its package's default Caddyfile.
    pub(super) fn installed(proxy_location: ProxyLocation) -> Self {
        Self {
            proxy_location,
            program: "caddy".into(),
            config: DEFAULT_CONFIG.into(),
        }
    }

    /// Describes a Caddy that runs on this machine. Fails if it is configured by JSON.
    pub(super) fn running(owner: &Owner) -> Result<Self> {
        let program = owner.program.as_deref().unwrap_or(Path::new("caddy"));
        let config = config(&owner.words)?.unwrap_or_else(|| "Caddyfile".into());
        Ok(Self {
            proxy_location: ProxyLocation::Host(Some(Box::new(owner.clone()))),
            program: program.to_string_lossy().into(),
            config: owner.directory.join(config),
        })
    }

    /// Describes a Caddy that runs in a container. Fails if it is configured by JSON.
    pub(super) fn contained(container: Container) -> Result<Self> {
        let config = config(&container.words())?;
        Ok(Self {
            config: config.unwrap_or_else(|| DEFAULT_CONFIG.into()),
            ..Self::installed(ProxyLocation::Container(Box::new(container)))
        })
    }

    /// Returns the command line of a Caddy subcommand that takes the Caddyfile.
    fn words(&self, command: &str) -> Vec<String> {
        let config = self.config.to_string_lossy();
        let words = [
            &*self.program,
            command,
            "--config",
            &*config,
            "--adapter",
            "caddyfile",
        ];
        words.map(Into::into).into()
    }
}

impl Proxy for Caddy {
    fn proxy_location(&self) -> &ProxyLocation {
        &self.proxy_location
    }

    fn host_mode(&self) -> Mode {
        Mode::HostCaddy
    }

    fn version(&self) -> Result<String> {
        let banner = self
            .proxy_location
            .run(&[&*self.program, "version"])
            .output()?
            .stdout;
        let version = banner.split_whitespace().next().unwrap_or_default();
        Ok(format!("Caddy {}", version.trim_start_matches('v')))
    }

    fn check(&self) -> Run {
        // `caddy validate` creates files such as logs, so it must run as Caddy's user.
        self.proxy_location.run_as_proxy(&self.words("validate"))
    }

    fn reload(&self) -> Run {
        self.proxy_location.run(&self.words("reload"))
    }

    fn plan(&self, wanted: &Wanted, upstream: SocketAddr) -> Result<Plan> {
        let Wanted {
            domain, base_path, ..
        } = wanted;
        let before = self.texts()?;
        let mut texts = wanted.remove_from_files(&before)?;
        let all = sites::sites(&texts, &|name| {
            self.proxy_location.variable(name).map(Into::into)
        });
        let (site, address) = serving_sites(&all, domain).with_context(|| {
            format!(
                "Caddy has no site for {domain}: add one to {}, as in `{domain} {{` and `}}` on two lines, also in place \
                 of one that comes from a snippet",
                self.config.display()
            )
        })?;
        let taken = site.taken(base_path);
        ensure!(
            taken.is_none(),
            "{domain}{base_path}/ is taken by `{}`: choose another --base-path, or remove that first",
            taken.unwrap_or_default()
        );
        let name = self.version()?;
        let has_policy = texts.values().any(|text| has_content_policy(text));
        let lines = route::lines(
            base_path,
            reachable(upstream),
            Version::read(&name),
            Traits {
                host: site.has_others_than(domain).then_some(&**domain),
                has_policy,
            },
        );
        let text = wanted
            .mark()
            .insert_into(&texts[&site.file], &[site.start], &lines);
        let ip = site.bound_to().unwrap_or(Ipv4Addr::UNSPECIFIED.into());
        let socket = (ip, address.port).into();
        texts.insert(site.file.clone(), text);
        Ok(Plan {
            is_there: wanted.has_lines_in(&before[&site.file]),
            edits: changed(&before, texts),
            file: site.file.clone(),
            address: self.proxy_location.reached_at(socket),
            is_tls: address.is_tls,
            other_names: Vec::new(),
            notes: notes(&name),
        })
    }

    /// Reads the Caddyfile and its top-level imports, keyed by the paths that Caddy uses.
    fn texts(&self) -> Result<Edits> {
        let mut texts = Edits::new();
        let mut waiting = vec![self.config.clone()];
        while let Some(file) = waiting.pop() {
            if texts.contains_key(&file) {
                continue;
            }
            let text = self.proxy_location.read(&file)?;
            let directory = file.parent().unwrap_or(Path::new("/"));
            for pattern in syntax::imports(&text) {
                waiting.extend(self.proxy_location.matching(&directory.join(pattern)));
            }
            texts.insert(file, text);
        }
        Ok(texts)
    }
}

/// Returns the Caddyfile that the arguments of `caddy run` name, if any.
fn config(words: &[String]) -> Result<Option<PathBuf>> {
    let mut words = words.iter().map(String::as_str);
    let mut config = None;
    while let Some(word) = words.next() {
        let value = match word {
            "--config" | "-c" => words.next(),
            "--resume" => Some("autosave.json"),
            _ => word.strip_prefix("--config="),
        };
        config = value.or(config);
    }
    ensure!(
        config.is_none_or(|config| !config.ends_with(".json")),
        "this Caddy is configured by JSON, not by a Caddyfile: {OTHER_PROXY}"
    );
    Ok(config.map(PathBuf::from))
}

fn has_content_policy(text: &[u8]) -> bool {
    let text = String::from_utf8_lossy(text).to_ascii_lowercase();
    text.contains("content-security-policy")
}

/// Returns a warning if this Caddy version closes WebSockets on reload.
fn notes(name: &str) -> Vec<String> {
    if Version::read(name).keeps_sockets() {
        return Vec::new();
    }
    vec![format!(
        "{name} closes all worker WebSockets on every reload: workers reconnect within seconds and lose nothing; \
         Caddy 2.7 and newer keeps them open"
    )]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn caddyfile_path_is_read_from_arguments() {
        let of = |line: &str| {
            let words: Vec<String> = line.split(' ').map(Into::into).collect();
            config(&words).ok()
        };
        let named = Some(Some(PathBuf::from("/srv/Caddyfile")));
        assert_eq!(
            of("caddy run --environ --config /srv/Caddyfile --watch"),
            named
        );
        assert_eq!(of("caddy run --config=/srv/Caddyfile"), named);
        assert_eq!(of("caddy run"), Some(None));
        assert_eq!(of("caddy run --config /etc/caddy/config.json"), None);
        assert_eq!(of("caddy run --resume"), None);
    }
}
