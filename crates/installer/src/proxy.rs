//! Reverse proxy integration: finds the web server on ports 80 and 443 and adds a location to its configuration.
//!
//! This is the interface that the rest of the installer uses. Only the marked block of the configuration is ever
//! modified.

// The block goes into the site's own file, because a file that is mounted alone into a container cannot include a
// neighbour. It turns off logging under the base path, because a log format that omits invites cannot be defined inside
// a site.

mod caddy;
mod container;
mod content;
mod host;
mod location;
mod marks;
mod nginx;
mod owners;
mod pattern;
mod search;

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::PathBuf;

use anyhow::{Context, Result, bail, ensure};
use serde::{Deserialize, Serialize};

use self::marks::Mark;
use self::owners::Owner;
use crate::changes::Changes;
use crate::command::Run;
use crate::health::Site;
use crate::proxy::location::ProxyLocation;

/// The remedy for a web server that the installer cannot configure.
const OTHER_PROXY: &str = "use --proxy-mode none, and make it forward the base path unchanged to the server's port, with \
    WebSocket upgrades and X-Forwarded headers, and without buffering. `cluster doctor` then checks it";

/// `--proxy-mode`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Mode {
    /// The web server that listens on ports 80 and 443.
    Auto,
    /// nginx on this machine.
    HostNginx,
    /// Caddy on this machine.
    HostCaddy,
    /// nginx or Caddy in a container.
    DockerProxy,
    /// Do not configure a web server.
    None,
}

/// The requested proxy configuration.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Wanted {
    /// The site's domain, in lower case.
    pub domain: String,
    /// URL prefix with a leading and without a trailing slash, or empty for the whole domain.
    pub base_path: String,
    /// The server's listening address.
    pub upstream: SocketAddr,
    pub mode: Mode,
    /// `--docker-proxy-container`.
    pub docker_container: Option<String>,
    /// `--nginx-site-conf`: the file that has the server block of the domain.
    pub nginx_site_conf: Option<PathBuf>,
    /// The previous domain and base path, if they change; their block is replaced.
    pub earlier: Option<(String, String)>,
}

impl Wanted {
    fn mark(&self) -> Mark {
        Mark::of(&self.domain, &self.base_path)
    }

    /// Returns `files` without this installation's marked blocks, current or previous.
    fn remove_from_files(&self, files: &Edits) -> Result<Edits> {
        let files = self.mark().remove_from_files(files)?;
        match &self.earlier {
            Some((domain, base_path)) => Mark::of(domain, base_path).remove_from_files(&files),
            None => Ok(files),
        }
    }

    /// Whether `text` has a marked block for this base path, under the current or the previous domain.
    fn has_lines_in(&self, text: &[u8]) -> bool {
        let earlier = self.earlier.iter();
        let mut earlier = earlier.filter(|(_, base_path)| *base_path == self.base_path);
        self.mark().is_in(text)
            || earlier.any(|(domain, base_path)| Mark::of(domain, base_path).is_in(text))
    }
}

/// The proxy that [`find`] detected.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Found {
    /// Never [`Mode::Auto`].
    pub mode: Mode,
    /// Display name, such as `nginx 1.22.1, /etc/nginx/sites-enabled/shop`.
    pub name: String,
    /// The address at which the proxy reaches the server, with the port of `Wanted::upstream`: the requested address,
    /// or a container's address for its host.
    pub upstream: SocketAddr,
    /// `TRUST_PROXY` of the server: 1, or the network of the proxy's container.
    pub trust_proxy: String,
    /// Whether other machines would reach the site over plain HTTP.
    pub is_unencrypted: bool,
}

/// The result of [`install`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Installed {
    /// The proxy's local address, to which health checks connect regardless of DNS.
    pub address: SocketAddr,
    /// Whether the proxy uses TLS at `address`.
    pub is_tls: bool,
    /// Notes for the operator, such as that reloading an old Caddy closes WebSockets.
    pub notes: Vec<String>,
}

/// File contents, by the paths that the proxy uses.
type Edits = BTreeMap<PathBuf, Vec<u8>>;

/// The edits that add a location.
#[derive(Debug)]
struct Plan {
    /// The changed files; empty if the configuration is up to date.
    edits: Edits,
    /// The file that defines the site.
    file: PathBuf,
    /// Whether `file` already has this installation's marked block.
    is_there: bool,
    address: SocketAddr,
    is_tls: bool,
    /// The site's other server names, as configured, under which the location is also reachable.
    other_names: Vec<String>,
    notes: Vec<String>,
}

/// A proxy that can be configured.
trait Proxy {
    /// Returns the host or container in which the proxy runs.
    fn proxy_location(&self) -> &ProxyLocation;
    /// Returns the `--proxy-mode` for this proxy when it runs outside a container.
    fn host_mode(&self) -> Mode;
    /// Returns the display name, such as `nginx 1.22.1`.
    fn version(&self) -> Result<String>;
    /// Returns the command that validates the configuration.
    fn check(&self) -> Run;
    /// Returns the command that reloads the configuration.
    fn reload(&self) -> Run;
    /// Reloads, and waits until the old configuration serves no new requests.
    fn activate(&self, reload: &mut dyn FnMut() -> Result<()>) -> Result<()> {
        reload()
    }
    /// Reads all configuration files that may contain a marked block.
    fn texts(&self) -> Result<Edits>;
    /// Plans the edits that forward requests to `upstream`.
    ///
    /// # Errors
    /// If no site serves the domain, or the path is taken.
    fn plan(&self, wanted: &Wanted, upstream: SocketAddr) -> Result<Plan>;
}

/// Finds the proxy that serves the domain; `None` only for [`Mode::None`].
///
/// # Errors
/// If no supported proxy listens. The message names what does, and what to do.
pub fn find(wanted: &Wanted) -> Result<Option<Found>> {
    let Some(proxy) = search::find(wanted)? else {
        return Ok(None);
    };
    let upstream = proxy.proxy_location().upstream(wanted.upstream)?;
    let plan = proxy.plan(wanted, upstream)?;
    ensure_own(wanted, &*proxy, upstream)?;
    ensure_free(wanted, &plan)?;
    // Try the edits as a dry run, so that a file that cannot be edited is reported before any change.
    change(&*proxy, &plan.edits, &mut Changes::dry())?;
    Ok(Some(Found {
        mode: match proxy.proxy_location() {
            ProxyLocation::Host(_) => proxy.host_mode(),
            ProxyLocation::Container(_) => Mode::DockerProxy,
        },
        name: format!("{}, {}", proxy.version()?, plan.file.display()),
        upstream,
        trust_proxy: proxy.proxy_location().trust(),
        is_unencrypted: !plan.is_tls && !is_this_machine(&wanted.domain),
    }))
}

/// Fails if the path leads to another installation's server, which must keep working.
fn ensure_own(wanted: &Wanted, proxy: &dyn Proxy, upstream: SocketAddr) -> Result<()> {
    let Wanted {
        domain, base_path, ..
    } = wanted;
    let is_known = wanted
        .earlier
        .as_ref()
        .is_some_and(|(earlier, path)| (earlier, path) == (domain, base_path));
    if is_known {
        return Ok(());
    }
    let (mark, own) = (wanted.mark(), host::reachable(upstream));
    let texts = proxy.texts()?;
    let mut addresses = texts.values().filter_map(|text| mark.address_in(text));
    if let Some(other) = addresses.find(|other| *other != own) {
        bail!(
            "{domain}{base_path}/ belongs to another installation, whose server listens at {other}: choose another \
             --base-path, or uninstall that one first (--uninstall with its --app-dir)"
        );
    }
    Ok(())
}

/// Fails if the location would hide existing content of the site.
fn ensure_free(wanted: &Wanted, plan: &Plan) -> Result<()> {
    if plan.is_there {
        return Ok(());
    }
    let base_path = &wanted.base_path;
    let is_whole = |name: &&String| !name.starts_with(['*', '.', '~']) && !name.ends_with('*');
    let others = plan.other_names.iter().filter(is_whole);
    for name in std::iter::once(&wanted.domain).chain(others) {
        let site = Site::behind(name, plan.is_tls, plan.address, "");
        ensure!(
            !content::is_at(&site, base_path),
            "something else answers at {}{base_path}/: choose another --base-path, or remove that first",
            site.url()
        );
    }
    Ok(())
}

/// Adds the server's location, validates the configuration and reloads the proxy. Changes nothing if the location
/// exists. The caller rolls `changes` back if this fails or the server is unreachable through it.
pub fn install(wanted: &Wanted, found: &Found, changes: &mut Changes) -> Result<Installed> {
    let proxy = search::find(wanted)?;
    let proxy = proxy.with_context(|| format!("{} is no longer running", found.name))?;
    let plan = proxy.plan(wanted, found.upstream)?;
    apply(&*proxy, &plan.edits, changes)?;
    let mut notes = plan.notes;
    if !plan.other_names.is_empty() {
        notes.push(format!(
            "{}/ also leads to the cluster under the site's other names: {}",
            wanted.base_path,
            plan.other_names.join(", ")
        ));
    }
    if found.is_unencrypted {
        notes.push(format!(
            "{} has no HTTPS, so others can read its traffic, and the command and the clients send a key to it only \
             with CLUSTER_ALLOW_PLAIN_HTTP=1",
            wanted.domain
        ));
    }
    if found.upstream.ip() != wanted.upstream.ip() {
        notes.push(format!(
            "the server listens at {}, where the web server's container reaches this machine; if Docker recreates \
             that network with another address, run this again",
            found.upstream
        ));
    }
    Ok(Installed {
        address: plan.address,
        is_tls: plan.is_tls,
        notes,
    })
}

/// Whether a name always means the local machine, so that it needs no TLS.
fn is_this_machine(domain: &str) -> bool {
    domain == "localhost" || domain.ends_with(".localhost")
}

/// Removes what `install` added from every proxy that has it, restoring the configuration byte for byte. `wanted` must
/// be the installation's own. Returns false if nothing was found.
pub fn uninstall(wanted: &Wanted, changes: &mut Changes) -> Result<bool> {
    if wanted.mode == Mode::None {
        return Ok(false);
    }
    let mark = wanted.mark();
    let mut is_found = false;
    let mut unread = None;
    for proxy in search::all(wanted)? {
        let texts = match proxy.texts() {
            Ok(texts) => texts,
            Err(error) => {
                unread = unread.or(Some(error));
                continue;
            }
        };
        let edits = changed(&texts, mark.remove_from_files(&texts)?);
        is_found |= !edits.is_empty();
        apply(&*proxy, &edits, changes)?;
    }
    // An unreadable configuration is an error only if no other proxy had the block.
    unread.filter(|_| !is_found).map_or(Ok(is_found), Err)
}

/// Returns the files of `after` that differ from `before`.
fn changed(before: &Edits, mut after: Edits) -> Edits {
    after.retain(|file, text| before.get(file) != Some(text));
    after
}

fn change(proxy: &dyn Proxy, edits: &Edits, changes: &mut Changes) -> Result<()> {
    let mut edits = edits.iter();
    edits.try_for_each(|(file, text)| proxy.proxy_location().edit(changes, file, text))
}

/// Writes the files and reloads the proxy; does nothing if there are none.
fn apply(proxy: &dyn Proxy, edits: &Edits, changes: &mut Changes) -> Result<()> {
    if edits.is_empty() {
        return Ok(());
    }
    let name = proxy.version()?;
    let before = changes.now();
    change(proxy, edits, changes)?;
    if !changes.is_dry() {
        let checked = proxy.check().output();
        checked.with_context(|| format!("{name} does not accept its changed configuration"))?;
    }
    if proxy.proxy_location().is_running() {
        let made = format!("reloaded {name}");
        let is_dry = changes.is_dry();
        let mut reload = || changes.run(&made, &proxy.reload());
        if is_dry {
            reload()?;
        } else {
            proxy.activate(&mut reload)?;
        }
        changes.on_undo_since(before, format!("cannot reload {name}"), proxy.reload());
    }
    Ok(())
}

/// Returns the ports on which processes with these names listen, outside containers.
pub(crate) fn ports_of(names: &[&str]) -> Vec<u16> {
    let owners = Owner::all().unwrap_or_default();
    let meant = owners
        .iter()
        .filter(|owner| owner.container.is_none() && names.contains(&&*owner.name));
    meant
        .flat_map(|owner| &owner.addresses)
        .map(SocketAddr::port)
        .collect()
}

/// Describes the process on a port, as a suffix for an error message; empty if unknown.
pub(crate) fn describe_listener(port: u16) -> String {
    let owners = Owner::all().unwrap_or_default();
    let owner = owners.iter().find(|owner| owner.listens_on(port));
    owner.map_or_else(String::new, |owner| {
        format!(
            "; {} (process {}) listens on port {port}",
            owner.name, owner.pid
        )
    })
}
