//! Route check: the HTTP API reference lists exactly the server's routes.

use std::collections::BTreeSet;

use super::File;
use super::documents::outside_code;

/// The source file that lists the API's routes.
const ROUTES: &str = "server/src/api/routes.rs";
const ROUTER: &str = "server/src/api/router.rs";
const PAGE: &str = "docs/API.md";
/// The prefix of the checked routes. The manual names the routes of pages by their browser addresses instead.
const API: &str = "/api/";

pub(super) fn check(files: &[File]) -> Vec<String> {
    let text = |path| {
        let file = files.iter().find(|file| file.path == path);
        file.map_or("", |file| file.text.as_str())
    };
    let mut routes = paths(text(ROUTES), '"');
    routes.extend(paths(text(ROUTER), '"'));
    let documented = outside_code(text(PAGE)).flat_map(|(_, line)| paths(line, '`'));
    let documented: BTreeSet<&str> = documented.collect();
    if routes.is_empty() {
        return vec![format!("{ROUTES} has no path that begins with {API}")];
    }
    let missing = routes.difference(&documented);
    let missing = missing.map(|path| format!("{PAGE}: the route {path} is missing"));
    let unknown = documented.difference(&routes);
    let unknown = unknown.map(|path| format!("{PAGE}: {ROUTES} has no {path}"));
    missing.chain(unknown).collect()
}

/// Returns the API paths in `text`, each up to the closing `quote` and without its query.
fn paths(text: &str, quote: char) -> BTreeSet<&str> {
    let starts = text.match_indices(API).map(|(start, _)| &text[start..]);
    starts
        .filter_map(|rest| rest.split([quote, '?']).next())
        .collect()
}

#[cfg(test)]
mod tests {
    use super::super::file;
    use super::*;

    const ROUTES: &str =
        r#".route(&at("/api/jobs"), get(list)).route(&at("/api/jobs/{job}"), get(show))"#;

    fn faults(page: &str) -> Vec<String> {
        check(&[file(ROUTER, ROUTES), file(PAGE, page)])
    }

    #[test]
    fn a_page_with_every_route_passes() {
        let page =
            "| GET `/api/jobs` |\nAsk `GET /api/jobs/{job}?result=none`.\n```\n/api/other\n```";
        assert_eq!(faults(page), [""; 0]);
    }

    #[test]
    fn undocumented_or_removed_route_is_reported() {
        assert_eq!(
            faults("`/api/jobs` `/api/workers`"),
            [
                "docs/API.md: the route /api/jobs/{job} is missing",
                "docs/API.md: server/src/api/routes.rs has no /api/workers"
            ]
        );
        assert_eq!(check(&[]).len(), 1);
    }
}
