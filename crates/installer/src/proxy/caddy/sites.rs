//! Selection of the Caddyfile site that serves a domain.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::path::{Path, PathBuf};

use super::syntax::{Line, parse};
use crate::proxy::pattern::targets_path;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Site {
    pub(super) file: PathBuf,
    /// Line number of the site's addresses.
    pub(super) line: usize,
    /// Byte offset after the site's `{`, or after its address if it has no braces.
    pub(super) start: usize,
    addresses: Vec<Address>,
    lines: Vec<Line>,
}

/// A site address, such as `https://*.example.com:8443`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Address {
    host: String,
    pub(super) port: u16,
    pub(super) is_tls: bool,
}

/// Quality of an address's match with a domain, best first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Fit {
    Exact,
    Wildcard,
    CatchAll,
}

/// Directives that never handle a request. A site with any other directive cannot give its whole domain to the server.
const SILENT: [&str; 15] = [
    "bind",
    "encode",
    "header",
    "log",
    "log_append",
    "log_name",
    "log_skip",
    "map",
    "request_body",
    "request_header",
    "root",
    "skip_log",
    "tls",
    "tracing",
    "vars",
];

/// Named snippets for `import`.
type Snippets = BTreeMap<String, Vec<Line>>;

/// Maximum depth of nested snippet imports.
const MAX_IMPORTS: usize = 8;

/// Parses all sites in `files`. `variable` looks up Caddy's environment, for `{$NAME}` in addresses.
pub(super) fn sites(
    files: &BTreeMap<PathBuf, Vec<u8>>,
    variable: &dyn Fn(&str) -> Option<String>,
) -> Vec<Site> {
    let snippets = files.values().flat_map(|text| snippets(text)).collect();
    let of_file = |(file, text): (&PathBuf, &Vec<u8>)| {
        let mut lines = parse(text);
        // The last site may omit its braces; it then extends to the end of the file.
        let is_bare = |line: &Line| line.block.is_none() && line.name() != "import";
        if let Some(bare) = lines.iter().position(is_bare) {
            let rest = lines.split_off(bare + 1);
            lines[bare].block = Some(rest);
        }
        let sites: Vec<Site> = lines
            .into_iter()
            .filter_map(|line| Site::read(file, line, &snippets, variable))
            .collect();
        sites
    };
    files.iter().flat_map(of_file).collect()
}

fn snippets(text: &[u8]) -> Vec<(String, Vec<Line>)> {
    let named = parse(text).into_iter().filter_map(|line| {
        let name = line.name().strip_circumfix('(', ')')?;
        Some((name.to_owned(), line.block?))
    });
    named.collect()
}

/// Expands snippet imports. The expanded lines get the line number of the `import`.
fn with_imported(lines: &[Line], snippets: &Snippets, depth: usize) -> Vec<Line> {
    let of_line = |line: &Line| {
        let name = line.words.get(1).filter(|_| line.name() == "import");
        let Some(snippet) = name.and_then(|name| snippets.get(name)) else {
            let block = line.block.as_deref();
            let block = block.map(|block| with_imported(block, snippets, depth));
            return vec![Line {
                block,
                ..line.clone()
            }];
        };
        if depth == MAX_IMPORTS {
            return Vec::new();
        }
        let mut lines = with_imported(snippet, snippets, depth + 1);
        number(&mut lines, line.number);
        lines
    };
    lines.iter().flat_map(of_line).collect()
}

fn number(lines: &mut [Line], number: usize) {
    for line in lines {
        line.number = number;
        self::number(line.block.as_deref_mut().unwrap_or_default(), number);
    }
}

/// Returns the site that serves a domain, and its matching address.
pub(super) fn serving_sites<'a>(
    sites: &'a [Site],
    domain: &str,
) -> Option<(&'a Site, &'a Address)> {
    sites
        .iter()
        .flat_map(|site| site.addresses.iter().map(move |address| (site, address)))
        .filter_map(|(site, address)| Some((address.fit(domain)?, site, address)))
        .min_by_key(|(fit, _, address)| (*fit == Fit::CatchAll, !address.is_tls, *fit))
        .map(|(_, site, address)| (site, address))
}

impl Site {
    /// Reads a site; returns `None` for global options, snippets and named routes.
    fn read(
        file: &Path,
        line: Line,
        snippets: &Snippets,
        variable: &dyn Fn(&str) -> Option<String>,
    ) -> Option<Self> {
        let is_snippet = |word: &String| word.starts_with('(') || word.starts_with("&(");
        if line.words.first().is_none_or(is_snippet) {
            return None;
        }
        let addresses = line.words.iter().filter_map(|word| {
            let text = fill(word.trim_end_matches(','), variable);
            Address::read(&text)
        });
        Some(Self {
            file: file.into(),
            line: line.number,
            start: line.end,
            addresses: addresses.collect(),
            lines: with_imported(&line.block?, snippets, 0),
        })
    }

    /// Whether the site also serves host names other than `domain`.
    pub(super) fn has_others_than(&self, domain: &str) -> bool {
        self.addresses.iter().any(|address| address.host != domain)
    }

    /// Returns the IP address of the site's `bind` directive, if any.
    pub(super) fn bound_to(&self) -> Option<IpAddr> {
        let mut binds = self.lines.iter().filter(|line| line.name() == "bind");
        binds.find_map(|line| line.words.get(1)?.parse().ok())
    }

    /// Describes the site's existing use of a path.
    pub(super) fn taken(&self, base_path: &str) -> Option<String> {
        let line = if base_path.is_empty() {
            self.lines.iter().find(|line| !is_silent(line))
        } else {
            let mut lines = all(&self.lines).into_iter();
            lines.find(|line| is_for(line, base_path))
        }?;
        let words = line.words.join(" ");
        Some(format!("{words} ({}:{})", self.file.display(), line.number))
    }
}

/// Flattens `lines` and their nested blocks.
fn all(lines: &[Line]) -> Vec<&Line> {
    let deep = |line| std::iter::once(line).chain(all_inside(line));
    lines.iter().flat_map(deep).collect()
}

fn all_inside(line: &Line) -> Vec<&Line> {
    line.block.as_deref().map_or(Vec::new(), all)
}

fn is_silent(line: &Line) -> bool {
    line.name().starts_with('@') || SILENT.contains(&line.name())
}

fn is_for(line: &Line, base_path: &str) -> bool {
    pattern(line).is_some_and(|pattern| targets_path(pattern, base_path))
        || paths(line).any(|path| is_below(path, base_path))
}

/// Returns the words that may be paths: a directive's first argument, or all arguments of a `path` matcher.
fn paths(line: &Line) -> impl Iterator<Item = &str> {
    let first_two = &line.words[..line.words.len().min(2)];
    let is_matcher = first_two.iter().any(|word| word == "path");
    let count = if is_matcher { usize::MAX } else { 1 };
    line.words.iter().skip(1).take(count).map(String::as_str)
}

/// Returns the regular expression of a `path_regexp` matcher, which may have a name before it.
fn pattern(line: &Line) -> Option<&str> {
    let mut words = line.words.iter().take(2);
    let has_pattern = words.any(|word| word == "path_regexp");
    line.words
        .last()
        .filter(|_| has_pattern)
        .map(String::as_str)
}

/// Whether `path` is at or under `base_path`, ignoring case as Caddy does.
fn is_below(path: &str, base_path: &str) -> bool {
    let (path, base_path) = (path.to_ascii_lowercase(), base_path.to_ascii_lowercase());
    let rest = path.strip_prefix(&base_path);
    rest.is_some_and(|rest| rest.is_empty() || rest.starts_with(['/', '*']))
}

/// Replaces `{$NAME}` and `{$NAME:default}`.
fn fill(text: &str, variable: &dyn Fn(&str) -> Option<String>) -> String {
    let Some((before, rest)) = text.split_once("{$") else {
        return text.into();
    };
    let Some((name, after)) = rest.split_once('}') else {
        return text.into();
    };
    let (name, default) = name.split_once(':').unwrap_or((name, ""));
    let value = variable(name).filter(|value| !value.is_empty());
    let value = value.unwrap_or_else(|| default.into());
    format!("{before}{value}{}", fill(after, variable))
}

impl Address {
    fn read(text: &str) -> Option<Self> {
        let (scheme, rest) = match text.split_once("://") {
            Some((scheme, rest)) => (scheme, rest),
            None => ("", text),
        };
        let authority = rest.split('/').next()?;
        let (host, port) = match authority.rsplit_once(':') {
            Some((host, port)) if !port.ends_with(']') => (host, Some(port.parse().ok()?)),
            _ => (authority, None),
        };
        let is_tls = scheme != "http" && port != Some(80);
        Some(Self {
            host: host.to_ascii_lowercase(),
            port: port.unwrap_or(if is_tls { 443 } else { 80 }),
            is_tls,
        })
    }

    fn fit(&self, domain: &str) -> Option<Fit> {
        if self.host.is_empty() {
            return Some(Fit::CatchAll);
        }
        if self.host == domain {
            return Some(Fit::Exact);
        }
        let parent = domain.split_once('.').map(|(_, parent)| parent);
        let is_wildcard = self.host.strip_prefix("*.") == parent && parent.is_some();
        is_wildcard.then_some(Fit::Wildcard)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &str) -> Vec<Site> {
        let files = BTreeMap::from([(PathBuf::from("Caddyfile"), text.as_bytes().to_vec())]);
        sites(&files, &|name| {
            (name == "DOMAIN").then(|| "grid.example".into())
        })
    }

    /// Asserts the line number and port of the site that serves grid.example.
    #[track_caller]
    fn assert_serves(text: &str, expected: Option<(usize, u16)>) {
        let sites = read(text);
        let found = serving_sites(&sites, "grid.example");
        let found = found.map(|(site, address)| (site.line, address.port));
        assert_eq!(found, expected, "{text}");
    }

    #[test]
    fn best_matching_site_serves_the_domain() {
        let options = "{\n email me@grid.example\n}\n(shared) {\n log\n}\n";
        assert_serves(
            &format!("{options}www.grid.example,\nGrid.example {{\n}}"),
            Some((7, 443)),
        );
        assert_serves(
            "http://grid.example {\n redir https://grid.example\n}\ngrid.example {\n}",
            Some((4, 443)),
        );
        assert_serves("*.example {\n}\nhttp://grid.example {\n}", Some((1, 443)));
        assert_serves("*.example {\n}\ngrid.example:8443 {\n}", Some((3, 8443)));
        assert_serves(":80 {\n}\n:443 {\n tls internal\n}", Some((3, 443)));
        assert_serves("shop.example {\n}\n*.grid.example {\n}", None);
        assert_serves(":80 {\n}", Some((1, 80)));
    }

    #[test]
    fn addresses_may_come_from_the_environment() {
        assert_serves("{$DOMAIN} {\n}", Some((1, 443)));
        assert_serves(
            "http://{$NAME:grid}.example:{$PORT:8080} {\n}",
            Some((1, 8080)),
        );
        assert_serves("{$NAME} {\n}", Some((1, 443)));
    }

    #[test]
    fn site_without_braces_is_recognized() {
        let text = "# mine\ngrid.example # main\n\nfile_server\nredir /cluster /\n";
        assert_serves(text, Some((2, 443)));
        let site = &read(text)[0];
        assert_eq!(&text[..site.start], "# mine\ngrid.example");
        assert!(site.taken("/cluster").is_some());
        assert_serves("import sites/*\n", None);
        assert_serves("{\n log\n}\n(a) {\n}\ngrid.example\nlog\n", Some((6, 443)));
    }

    #[test]
    fn a_brace_may_follow_on_the_next_line() {
        assert_serves("a\n{\n log\n}\n\ngrid.example\n{\n log\n}", Some((6, 443)));
    }

    #[test]
    fn bind_directive_sets_listen_address() {
        let bound_to = |line: &str| read(&format!("a {{\n{line}\n}}"))[0].bound_to();
        assert_eq!(bound_to("bind 192.0.2.1 ::1"), "192.0.2.1".parse().ok());
        assert_eq!(bound_to("log"), None);
    }

    #[test]
    fn matchers_under_base_path_are_conflicts() {
        let taken = |line: &str, base: &str| {
            let site = &read(&format!("a {{\n{line}\n}}"))[0];
            site.taken(base)
        };
        for line in [
            "handle /cluster* {\n}",
            "reverse_proxy /cluster/api/* b:1",
            "route {\n redir /cluster /x\n}",
            "@old {\n path /old /cluster/*\n}",
            "@old path /old /cluster",
            "handle /Cluster/* {\n}",
            "@old path_regexp ^/(cluster|api)/",
            "@old {\n path_regexp name ^/(cluster|api)/\n}",
        ] {
            assert!(taken(line, "/cluster").is_some(), "{line}");
        }
        for line in [
            "handle /clusters {\n}",
            "root * /cluster",
            "reverse_proxy b:1",
            "handle_path /a/cluster/* {\n}",
        ] {
            assert!(taken(line, "/cluster").is_none(), "{line}");
        }
        let text =
            "(b) {\n handle /cluster/* {\n }\n}\n(a) {\n import b\n import a\n}\nc {\n import a\n}";
        let taken_there = read(text)[0].taken("/cluster");
        assert_eq!(
            taken_there.as_deref(),
            Some("handle /cluster/* (Caddyfile:10)")
        );
        let whole = taken("log\nreverse_proxy b:1", "");
        assert_eq!(whole.as_deref(), Some("reverse_proxy b:1 (Caddyfile:3)"));
        for line in ["metrics", "abort", "error 403", "import app.conf"] {
            assert!(taken(line, "").is_some(), "{line}");
        }
        let text = "(app) {\n reverse_proxy b:1\n}\na {\n import app\n}";
        assert!(read(text)[0].taken("").is_some());
        assert!(taken("tls {\n on_demand\n}\n@a path /a\nlog", "").is_none());
    }
}
