//! Diagnosis of unexpected responses, such as a proxy's error page or a redirect.

use sdk::{Host, Reply};
use serde::de::DeserializeOwned;
use serde_json::Value;

use super::finding::Finding;
use crate::commands::doctor::unreachable::not_plain;

/// Limit on the untrusted text quoted in a finding.
const SHOWN_CHARS: usize = 120;

/// Parses a 200 response as `T`, and diagnoses any other response.
pub(super) fn read<T: DeserializeOwned>(response: &Reply, host: &Host) -> Result<T, Finding> {
    let read = response.json().filter(|_| response.status == 200);
    read.ok_or_else(|| check_status(response, host))
}

/// Diagnoses a response that is not the expected one.
pub(super) fn check_status(response: &Reply, host: &Host) -> Finding {
    let status = response.status.as_u16();
    if let Some(to) = response.redirect() {
        return redirected(host, to);
    }
    if status == 429 {
        return rate_limited(response);
    }
    if let Some(error) = response.error() {
        return Finding::fail(
            format!("the server refuses with status {status}: {error}"),
            "see the server's log for the cause",
        );
    }
    if host.is_plain() && status == 400 && response.text().to_lowercase().contains("https") {
        return not_plain(host);
    }
    not_ours(response, status, host)
}

fn rate_limited(response: &Reply) -> Finding {
    let wait = response.header("retry-after").unwrap_or("60");
    Finding::fail(
        "this address is rate limited (status 429)",
        format!(
            "wait {wait} s and try again; API_RATE_LIMIT_MAX on the server sets how much is allowed"
        ),
    )
}

fn not_ours(response: &Reply, status: u16, host: &Host) -> Finding {
    match status {
        502..=504 => Finding::fail(
            format!("a proxy answers, but it does not reach the server (status {status})"),
            "start the server, and let the proxy pass requests on to its HOST and PORT",
        ),
        401 if host.login().is_some() => Finding::fail(
            "the proxy in front of the server does not accept the login in --host (status 401)",
            "write it like --host https://NAME:PASSWORD@example.org, with %40 for @ and %3A for :",
        ),
        401 | 403 | 407 => Finding::fail(
            format!("something in front of the server wants a login (status {status})"),
            format!(
                "let requests to the server through without a login of the proxy; it has its own key. Commands can \
                 show one: --host {}",
                host.as_str().replacen("://", "://NAME:PASSWORD@", 1)
            ),
        ),
        _ => Finding::fail(
            format!(
                "{} (status {status}) came instead of the server's response: {}",
                kind(response),
                shown(&response.text())
            ),
            format!(
                "{host} is another program, or a proxy that does not pass this path on: set \
                 --host to the server with its BASE_PATH, and let the proxy pass on all below it"
            ),
        ),
    }
}

fn kind(response: &Reply) -> &'static str {
    let is_html = response
        .header("content-type")
        .is_some_and(|kind| kind.starts_with("text/html"));
    if is_html || response.text().trim_start().starts_with('<') {
        "a web page"
    } else if response.json::<Value>().is_some() {
        "other JSON"
    } else {
        "a text"
    }
}

/// Returns the start of untrusted text, on one line and without control characters.
fn shown(text: &str) -> String {
    let words = text.split_whitespace().collect::<Vec<_>>().join(" ");
    let plain = words.chars().filter(|c| !c.is_control());
    let mut shown: String = plain.take(SHOWN_CHARS).collect();
    if shown.is_empty() {
        shown.push_str("(empty)");
    }
    shown
}

fn redirected(host: &Host, to: &str) -> Finding {
    let secure = host.secure();
    if host.is_plain() && to.to_lowercase().starts_with(&secure.to_lowercase()) {
        return Finding::fail(
            "plain http is redirected to https",
            format!("--host {secure}"),
        );
    }
    Finding::fail(
        format!("the request is redirected to {}", shown(to)),
        "set --host to where the server itself answers; if that is a login page, let requests to \
         the server through without it",
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn untrusted_text_is_truncated_to_one_line() {
        assert_eq!(shown("<p>\n\u{1b}[31m red </p>\r\n"), "<p> [31m red </p>");
        assert_eq!(shown(" \n"), "(empty)");
        assert_eq!(shown(&"x".repeat(500)).chars().count(), SHOWN_CHARS);
    }
}
