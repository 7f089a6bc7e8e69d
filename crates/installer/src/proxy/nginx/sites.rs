//! Selection of the nginx `server` blocks that serve a domain.
//!
//! Blocks are read across included files and matched by nginx's own rules
//! (<https://nginx.org/en/docs/http/request_processing.html>).

use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};

use glob::{MatchOptions, Pattern};

use super::syntax::{self, Directive};
use crate::proxy::pattern::targets_path;

/// nginx's default for `worker_connections`.
const DEFAULT_CONNECTIONS: u32 = 512;

/// All parsed files of a configuration, by the paths that nginx uses.
#[derive(Debug)]
pub(super) struct Files {
    main: PathBuf,
    parsed: BTreeMap<PathBuf, Vec<Directive>>,
}

/// A `server` block.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Site {
    pub(super) file: PathBuf,
    /// Byte offset after the block's `{`.
    pub(super) start: usize,
    pub(super) line: usize,
    names: Vec<String>,
    listens: Vec<Listen>,
    locations: Vec<Location>,
    /// The directive that stops all requests before any location: `return` or `ssl_reject_handshake`.
    pub(super) rejected_by: Option<String>,
    /// The `root` or `try_files` directive, own or inherited, that serves requests which match no location.
    serving: Option<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Listen {
    pub(super) address: SocketAddr,
    pub(super) is_tls: bool,
    is_default: bool,
}

#[derive(Debug, Clone, PartialEq, Eq)]
struct Location {
    /// The directive with its file and line, for messages.
    shown: String,
    arguments: Vec<String>,
    /// Nested locations.
    inner: Vec<Location>,
}

/// Quality of a server name's match with a domain, best first. Wildcards carry their length.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Fit {
    Exact,
    /// `*.example.com`, the longest first.
    Suffix(std::cmp::Reverse<usize>),
    /// `www.example.*`, the longest first.
    Prefix(std::cmp::Reverse<usize>),
    Pattern,
}

/// A directive and its file.
type Placed<'a> = (&'a Path, &'a Directive);

impl Files {
    /// Parses files; `main` is the first of them.
    pub(super) fn new(main: PathBuf, texts: &BTreeMap<PathBuf, Vec<u8>>) -> Self {
        let parsed = texts
            .iter()
            .map(|(path, text)| (path.clone(), syntax::parse(text)))
            .collect();
        Self { main, parsed }
    }

    /// Returns all HTTP `server` blocks, in nginx's order.
    pub(super) fn sites(&self) -> Vec<Site> {
        let https = self.inside_all("http");
        https
            .iter()
            .filter(|(_, directive)| directive.name == "server")
            .filter_map(|server| self.site(server, &https))
            .collect()
    }

    /// Returns the connection limit per process, which includes upstream connections.
    pub(super) fn worker_connections(&self) -> u32 {
        let events = self.inside_all("events");
        let mut values = events
            .iter()
            .filter(|(_, it)| it.name == "worker_connections");
        let values = values.find_map(|(_, it)| it.arguments.first()?.parse().ok());
        values.unwrap_or(DEFAULT_CONNECTIONS)
    }

    /// Returns the directives inside all top-level blocks with this name.
    fn inside_all(&self, name: &str) -> Vec<Placed<'_>> {
        let Some((main, directives)) = self.parsed.get_key_value(&self.main) else {
            return Vec::new();
        };
        let top = self.expand(main, directives);
        let blocks = top.iter().filter(|(_, it)| it.name == name);
        blocks.flat_map(|block| self.inside(block)).collect()
    }

    fn inside<'a>(&'a self, (file, directive): &Placed<'a>) -> Vec<Placed<'a>> {
        let block = directive.block.as_ref();
        block.map_or(Vec::new(), |block| self.expand(file, &block.directives))
    }

    /// Replaces each `include` with the included files' directives.
    fn expand<'a>(&'a self, file: &'a Path, directives: &'a [Directive]) -> Vec<Placed<'a>> {
        let mut all = Vec::new();
        for directive in directives {
            if directive.name != "include" {
                all.push((file, directive));
                continue;
            }
            for pattern in &directive.arguments {
                for (file, directives) in self.included(pattern) {
                    all.append(&mut self.expand(file, directives));
                }
            }
        }
        all
    }

    /// Returns the files that an `include` pattern matches, relative to the main file's directory.
    fn included(&self, pattern: &str) -> impl Iterator<Item = (&Path, &[Directive])> {
        let directory = self.main.parent().unwrap_or(Path::new("/"));
        let path = directory.join(pattern);
        let pattern = Pattern::new(&path.to_string_lossy()).ok();
        let options = MatchOptions {
            case_sensitive: true,
            require_literal_separator: true,
            require_literal_leading_dot: true,
        };
        self.parsed.iter().filter_map(move |(file, directives)| {
            let is_meant = *file == path
                || pattern
                    .as_ref()
                    .is_some_and(|pattern| pattern.matches_path_with(file, options));
            is_meant.then_some((file.as_path(), directives.as_slice()))
        })
    }

    /// Reads a `server` block. `common` holds the directives of the `http` block, which all sites inherit.
    fn site(&self, server: &Placed<'_>, common: &[Placed<'_>]) -> Option<Site> {
        let (file, directive) = server;
        let inside = self.inside(server);
        let of = |name: &'static str| inside.iter().filter(move |(_, it)| it.name == name);
        let is_on = |name| of(name).any(|(_, it)| it.arguments == ["on"]);
        let mut listens: Vec<Listen> = of("listen")
            .filter_map(|(_, it)| Listen::read(it))
            .collect();
        if of("listen").next().is_none() {
            listens.push(Listen::usual());
        }
        if is_on("ssl") {
            listens.iter_mut().for_each(|listen| listen.is_tls = true);
        }
        let returned = of("return").map(|(_, it)| format!("return {}", it.arguments.join(" ")));
        let serves = |(_, it): &&Placed<'_>| matches!(&*it.name, "root" | "try_files");
        let rejected = is_on("ssl_reject_handshake").then(|| "ssl_reject_handshake on".to_owned());
        Some(Site {
            file: file.to_path_buf(),
            start: directive.block.as_ref()?.start,
            line: directive.line,
            names: of("server_name")
                .flat_map(|(_, it)| &it.arguments)
                .cloned()
                .collect(),
            listens,
            locations: self.locations(&inside),
            rejected_by: returned.chain(rejected).next(),
            serving: inside.iter().chain(common).find(serves).map(shown),
        })
    }

    fn locations(&self, directives: &[Placed<'_>]) -> Vec<Location> {
        let locations = directives.iter().filter(|(_, it)| it.name == "location");
        let read = |placed: &Placed<'_>| Location {
            shown: shown(placed),
            arguments: placed.1.arguments.clone(),
            inner: self.locations(&self.inside(placed)),
        };
        locations.map(read).collect()
    }
}

/// Formats a directive with its file and line, for messages.
fn shown((file, directive): &Placed<'_>) -> String {
    let (name, arguments) = (&directive.name, directive.arguments.join(" "));
    format!("{name} {arguments} ({}:{})", file.display(), directive.line)
}

impl Listen {
    /// Returns the default for a block without `listen`.
    fn usual() -> Self {
        Self {
            address: (Ipv4Addr::UNSPECIFIED, 80).into(),
            is_tls: false,
            is_default: false,
        }
    }

    /// Reads a `listen` directive; returns `None` for Unix sockets and QUIC.
    fn read(directive: &Directive) -> Option<Self> {
        let (socket, options) = directive.arguments.split_first()?;
        let has = |option: &str| options.iter().any(|it| it == option);
        if socket.starts_with("unix:") || has("quic") {
            return None;
        }
        Some(Self {
            address: address(socket)?,
            is_tls: has("ssl"),
            is_default: has("default_server") || has("default"),
        })
    }
}

/// Parses a `listen` address: `80`, `*:80`, `192.0.2.1`, `[::]:80` or `localhost:80`.
fn address(text: &str) -> Option<SocketAddr> {
    if let Ok(port) = text.parse() {
        return Some((Ipv4Addr::UNSPECIFIED, port).into());
    }
    let (host, port) = match text.rsplit_once(':') {
        Some((host, port)) if !port.ends_with(']') => (host, port.parse().ok()?),
        _ => (text, 80),
    };
    let bare = host.trim_start_matches('[').trim_end_matches(']');
    let ip = match bare {
        "*" => Ipv4Addr::UNSPECIFIED.into(),
        "localhost" => Ipv4Addr::LOCALHOST.into(),
        _ => bare.parse().ok()?,
    };
    Some(SocketAddr::new(ip, port))
}

impl Site {
    /// Returns the best match among the server names, if any matches.
    fn fit(&self, domain: &str) -> Option<Fit> {
        self.names.iter().filter_map(|name| fit(name, domain)).min()
    }

    /// Returns the server names other than `domain`, ignoring those without a dot.
    pub(super) fn other_names(&self, domain: &str) -> impl Iterator<Item = &str> {
        let names = self.names.iter().map(String::as_str);
        names.filter(move |name| name.contains('.') && !name.eq_ignore_ascii_case(domain))
    }

    /// Whether the block is a catch-all, without any real server name.
    fn is_catch_all(&self) -> bool {
        let is_name = |name: &String| name.contains('.') || name.starts_with('~');
        !self.names.iter().any(is_name)
    }

    fn listens_at(&self, address: SocketAddr) -> Option<&Listen> {
        self.listens.iter().find(|it| it.address == address)
    }

    /// Describes the site's existing use of a path.
    pub(super) fn taken(&self, base_path: &str) -> Option<String> {
        let mut locations = self.locations.iter();
        if base_path.is_empty() {
            let location = locations.find(|it| it.is_shadowed_by_root());
            return location
                .map(|it| &it.shown)
                .or(self.serving.as_ref())
                .cloned();
        }
        let location = locations.find_map(|it| it.find_below(base_path))?;
        Some(location.shown.clone())
    }
}

impl Location {
    /// Whether our location for the whole domain would shadow this one. Longer prefixes still take precedence.
    fn is_shadowed_by_root(&self) -> bool {
        let (modifier, path) = self.matcher();
        modifier.starts_with('~') || path == "/"
    }

    /// Finds this or a nested location at or under `base_path`.
    fn find_below(&self, base_path: &str) -> Option<&Self> {
        if self.is_below(base_path) {
            return Some(self);
        }
        self.inner.iter().find_map(|it| it.find_below(base_path))
    }

    /// Returns the modifier and the path, which need no space between them.
    fn matcher(&self) -> (&'static str, String) {
        let all = self.arguments.concat();
        let mut modifiers = ["^~", "~*", "~", "="].into_iter();
        let modifier = modifiers.find(|it| all.starts_with(it));
        let modifier = modifier.unwrap_or_default();
        (modifier, all[modifier.len()..].to_owned())
    }

    fn is_below(&self, base_path: &str) -> bool {
        let (modifier, path) = self.matcher();
        if modifier.starts_with('~') {
            // Our `^~` location takes precedence over regular expressions, so it would shadow one for this path.
            return targets_path(&path, base_path);
        }
        let rest = path.strip_prefix(base_path);
        rest.is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
    }
}

fn fit(name: &str, domain: &str) -> Option<Fit> {
    use std::cmp::Reverse;
    let length = Reverse(name.len());
    if let Some(pattern) = name.strip_prefix('~') {
        return is_match(pattern, domain).then_some(Fit::Pattern);
    }
    let name = name.to_ascii_lowercase();
    if name == domain {
        return Some(Fit::Exact);
    }
    if let Some(suffix) = name.strip_prefix('*') {
        return domain.ends_with(suffix).then_some(Fit::Suffix(length));
    }
    if let Some(suffix) = name.strip_prefix('.') {
        let is_meant = domain == suffix || domain.ends_with(&name);
        return is_meant.then_some(Fit::Suffix(length));
    }
    if let Some(prefix) = name.strip_suffix('*') {
        return domain.starts_with(prefix).then_some(Fit::Prefix(length));
    }
    None
}

fn is_match(pattern: &str, domain: &str) -> bool {
    let pattern = regex::bytes::RegexBuilder::new(pattern)
        .unicode(false)
        .case_insensitive(true)
        .build();
    pattern.is_ok_and(|pattern| pattern.is_match(domain.as_bytes()))
}

/// A block that serves a domain, with one of its sockets.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct ServingSite<'a> {
    pub(super) site: &'a Site,
    pub(super) listen: Listen,
    is_named: bool,
}

/// Returns the blocks that serve a domain, once per socket; only those with TLS if there are any.
pub(super) fn serving_sites<'a>(sites: &'a [Site], domain: &str) -> Vec<ServingSite<'a>> {
    let mut sockets: Vec<SocketAddr> = sites
        .iter()
        .flat_map(|site| site.listens.iter().map(|listen| listen.address))
        .collect();
    sockets.sort_unstable();
    sockets.dedup();
    let all = sockets
        .into_iter()
        .filter_map(|socket| at_socket(sites, socket, domain))
        .filter(|it| it.is_named || it.site.is_catch_all());
    best(all.collect())
}

fn best(all: Vec<ServingSite<'_>>) -> Vec<ServingSite<'_>> {
    let rank = |it: &ServingSite<'_>| {
        (
            !it.is_named && it.site.rejected_by.is_some(),
            !it.is_named,
            !it.listen.is_tls,
            !matches!(it.listen.address.port(), 80 | 443),
        )
    };
    let best = all.iter().map(rank).min();
    all.into_iter()
        .filter(|it| Some(rank(it)) == best)
        .collect()
}

/// Like [`serving_sites`], but only for the blocks in `file`. If none of them matches the domain, all are candidates.
pub(super) fn of_file<'a>(sites: &'a [Site], domain: &str, file: &Path) -> Vec<ServingSite<'a>> {
    let is_same = |site: &&Site| {
        let real = |path: &Path| path.canonicalize().unwrap_or_else(|_| path.to_owned());
        site.file == file || real(&site.file) == real(file)
    };
    let here: Vec<&Site> = sites.iter().filter(is_same).collect();
    let is_named = here.iter().any(|site| site.fit(domain).is_some());
    let all = here
        .into_iter()
        .filter(|site| !is_named || site.fit(domain).is_some())
        .flat_map(|site| site.listens.iter().map(move |listen| (site, *listen)))
        .map(|(site, listen)| ServingSite {
            site,
            listen,
            is_named,
        });
    best(all.collect())
}

/// Returns the block that serves a domain on a socket: the first with the best name match, or else the default server.
fn at_socket<'a>(sites: &'a [Site], socket: SocketAddr, domain: &str) -> Option<ServingSite<'a>> {
    let here: Vec<(&Site, &Listen)> = sites
        .iter()
        .filter_map(|site| Some((site, site.listens_at(socket)?)))
        .collect();
    // A socket uses TLS if any of its blocks enables it.
    let is_tls = here.iter().any(|(_, listen)| listen.is_tls);
    let named = here
        .iter()
        .filter_map(|(site, listen)| Some((site.fit(domain)?, (*site, *listen))))
        .min_by_key(|(fit, _)| *fit)
        .map(|(_, found)| found);
    let default = here.iter().find(|(_, listen)| listen.is_default);
    let (site, listen) = named.or(default.copied()).or(here.first().copied())?;
    Some(ServingSite {
        site,
        listen: Listen { is_tls, ..*listen },
        is_named: named.is_some(),
    })
}

#[cfg(test)]
mod tests;
