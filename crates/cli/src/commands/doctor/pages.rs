//! The pages check: detects a proxy that changes scripts, the Content-Security-Policy or caching headers.
//!
//! The `ETag` is a hash of what the server sent, so a changed body no longer matches it.

use sdk::{Host, Reply};
use sha2::{Digest, Sha256};

use super::finding::Finding;
use crate::commands::doctor::probe::Probe;
use crate::commands::doctor::unexpected;

const PATH: &str = "/client";
/// The number of leading SHA-256 bytes in the server's `ETag`.
const TAG_BYTES: usize = 12;
/// Requests an uncompressed response, since each encoding has its own `ETag`.
const PLAIN: (&str, &str) = ("accept-encoding", "identity");

pub(super) fn check(probe: &Probe, host: &Host) -> Finding {
    inspect(probe, host).unwrap_or_else(|finding| finding)
}

fn inspect(probe: &Probe, host: &Host) -> Result<Finding, Finding> {
    let page = probe.get(PATH, &[PLAIN])?;
    if page.status == 503 && page.text().contains("not built") {
        return Err(Finding::fail(
            "the server was built without them",
            "build it by `cargo xtask build`",
        ));
    }
    if page.status != 200 {
        return Err(unexpected::check_status(&page, host));
    }
    check_headers(&page)?;
    let text = page.text();
    let mut scripts: Vec<&str> = text
        .split('"')
        .filter(|word| word.starts_with("assets/") && word.ends_with(".js"))
        .collect();
    scripts.sort_unstable();
    scripts.dedup();
    check_content("the client page", &page)?;
    for script in &scripts {
        let response = probe.get(&format!("/{script}"), &[PLAIN])?;
        if response.status != 200 {
            return Err(unexpected::check_status(&response, host));
        }
        check_content(script, &response)?;
    }
    Ok(Finding::ok("they arrive as the server sends them"))
}

fn check_headers(page: &Reply) -> Result<(), Finding> {
    let lines = |name: &str| -> Vec<String> {
        let lines = page.headers.get_all(name).into_iter();
        lines
            .map(|line| String::from_utf8_lossy(line.as_bytes()).into_owned())
            .collect()
    };
    let caching = lines("cache-control").join(", ");
    if !caching.contains("no-cache") || caching.contains("max-age") {
        return Err(Finding::fail(
            format!(
                "a proxy sets their cache lifetime ({}), so browsers run old pages with a newer server",
                if caching.is_empty() {
                    "Cache-Control is missing"
                } else {
                    &caching
                }
            ),
            "leave that to the server below this path (nginx: `expires off;`, and no `add_header Cache-Control` there)",
        ));
    }
    let policies = lines("content-security-policy");
    if policies.len() != 1 || !policies[0].contains("wasm-unsafe-eval") {
        return Err(Finding::fail(
            "a proxy adds a Content-Security-Policy of its site, or takes the server's away: pages may not start",
            "leave it to the server below this path (nginx: `add_header X-Site \"\";` there keeps out what the site \
             adds)",
        ));
    }
    Ok(())
}

fn check_content(name: &str, response: &Reply) -> Result<(), Finding> {
    let digest = Sha256::digest(&response.body);
    let hash: String = digest[..TAG_BYTES]
        .iter()
        .map(|byte| format!("{byte:02x}"))
        .collect();
    let tag = response.header("etag").unwrap_or_default();
    if tag.trim_start_matches("W/").trim_matches('"') == hash {
        return Ok(());
    }
    Err(Finding::fail(
        format!("a proxy changes {name} on the way: pages may not start"),
        "let it pass everything below this path on unchanged (nginx: no sub_filter; a CDN: no Rocket Loader, no \
         minifying)",
    ))
}
