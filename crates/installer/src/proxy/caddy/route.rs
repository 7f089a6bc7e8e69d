//! The generated Caddy route, in the syntax that the installed version supports.

use std::net::SocketAddr;

/// Caddy's major and minor version.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Version(pub(super) u32, pub(super) u32);

impl Version {
    /// Parses the first two numbers in `text`.
    pub(super) fn read(text: &str) -> Self {
        let mut numbers = text
            .split(|c: char| !c.is_ascii_digit())
            .filter_map(|number| number.parse().ok());
        Self(numbers.next().unwrap_or(0), numbers.next().unwrap_or(0))
    }

    /// Whether WebSockets can survive a reload.
    pub(super) fn keeps_sockets(self) -> bool {
        self >= Self(2, 7)
    }
}

/// Properties of a site that affect the generated route.
#[derive(Debug, Clone, Copy)]
pub(super) struct Traits<'a> {
    /// The host name to restrict the route to, if the site also serves others.
    pub(super) host: Option<&'a str>,
    /// Whether the configuration mentions a Content-Security-Policy, which the route must then clear.
    pub(super) has_policy: bool,
}

/// Generates the route for a site.
///
/// Many sites rewrite every path that is not one of their files, before any `handle`. So the route matches on the
/// original path and restores it. A path with `?` or `{` stays rewritten, because Caddy would interpret those
/// characters.
pub(super) fn lines(
    base_path: &str,
    upstream: SocketAddr,
    version: Version,
    site: Traits<'_>,
) -> String {
    let name = format!("@below{}", base_path.replace('/', "-"));
    let pattern = regex::escape(base_path);
    let skip = if version >= Version(2, 8) {
        "log_skip"
    } else {
        "skip_log"
    };
    let below = format!("vars_regexp {{http.request.orig_uri.path}} ^{pattern}(/|$)");
    let mut lines = match site.host {
        Some(host) => vec![
            format!("{name} {{"),
            format!("    host {host}"),
            format!("    {below}"),
            "}".into(),
        ],
        None => vec![format!("{name} {below}")],
    };
    lines.extend([
        format!("handle {name} {{"),
        "    # The site may have rewritten what is no file of its own.".into(),
        "    @rewritten {".into(),
        format!("        not path {base_path} {base_path}/*"),
        "        vars_regexp {http.request.orig_uri.path} ^[^?{]*$".into(),
        "    }".into(),
        "    rewrite @rewritten {http.request.orig_uri.path}".into(),
        "    # Addresses hold invites: they belong into no log. The server has its own.".into(),
        format!("    {skip}"),
    ]);
    if site.has_policy {
        lines.push("    # The pages bring a policy of their own.".into());
        lines.push("    header Content-Security-Policy \"\"".into());
    }
    lines.push(format!("    reverse_proxy {upstream} {{"));
    lines.push("        # A restart of the server is no error.".into());
    lines.push("        lb_try_duration 5s".into());
    if version.keeps_sockets() {
        lines.push("        header_up X-Forwarded-For {client_ip}".into());
        lines.push("        # A reload would cut the sockets of all workers at once.".into());
        lines.push("        stream_close_delay 1h".into());
    }
    lines.push("    }".into());
    lines.push("}".into());
    lines.join("\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn route_uses_directives_of_the_caddy_version() {
        let upstream = "127.0.0.1:18080".parse().unwrap();
        let site = Traits {
            host: None,
            has_policy: false,
        };
        let of = |version: &str| lines("/a.b", upstream, Version::read(version), site);
        let [old, middle, new] = ["Caddy 2.6.2", "Caddy 2.7.6", "Caddy 2.11.7"].map(of);
        for (word, is_known) in [
            ("skip_log", [true, true, false]),
            ("log_skip", [false, false, true]),
            ("stream_close_delay", [false, true, true]),
            ("{client_ip}", [false, true, true]),
            ("^/a\\.b(/|$)", [true, true, true]),
        ] {
            let found = [&old, &middle, &new].map(|lines| lines.contains(word));
            assert_eq!(found, is_known, "{word}");
        }
    }
}
