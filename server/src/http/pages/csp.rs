//! `Content-Security-Policy` headers of the pages.

use axum::http::{HeaderMap, HeaderValue, header};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use sha2::{Digest, Sha256};
use shared::browser::{Browser, Engine};

use crate::net::proxy::Authority;

use crate::net::user_agent::oldest_possible_browser;

/// Policy of the frame whose only content is an inline video.
pub(super) const OF_SCREEN: HeaderValue = HeaderValue::from_static(
    "default-src 'none'; media-src data:; base-uri 'none'; form-action 'none'; frame-ancestors 'self'",
);

/// Policy of the dashboard, the worker page and their Web Workers. Each may create one Trusted Types policy, for the
/// URL of the one Web Worker that it starts.
pub(super) fn of_pages(authority: &Authority) -> HeaderValue {
    with_trusted_types("worker", authority)
}

/// Policy of a page that starts no Web Worker, and so gets no Trusted Types policy.
pub(super) fn of_plain_pages(authority: &Authority) -> HeaderValue {
    with_trusted_types("'none'", authority)
}

/// Builds a policy under which strings become markup or scripts only through the named Trusted Types `policies`.
/// `authority` is listed explicitly because some browsers do not count WebSockets as `'self'`. `base-uri` lets a page
/// set only its own base path.
fn with_trusted_types(policies: &str, authority: &Authority) -> HeaderValue {
    let sockets = match authority.as_str() {
        "" => String::new(),
        host => format!(" ws://{host} wss://{host}"),
    };
    let policy = format!(
        "default-src 'none'; script-src 'self' 'wasm-unsafe-eval'; style-src 'self'; \
         img-src 'self' data:; connect-src 'self'{sockets}; frame-src 'self'; worker-src 'self'; \
         manifest-src 'self'; base-uri 'self'; form-action 'none'; \
         require-trusted-types-for 'script'; trusted-types {policies}; frame-ancestors 'none'"
    );
    HeaderValue::from_str(&policy).expect("an authority has only valid header characters")
}

/// Policy of the sandbox page: an opaque origin without network access, which may run only its own inline script and
/// workers created from `data:` URLs.
pub(super) fn of_sandbox(html: &str) -> HeaderValue {
    let hashes: String = inline_scripts(html)
        .map(|script| format!("'sha256-{}' ", BASE64.encode(Sha256::digest(script))))
        .collect();
    let policy = format!(
        "sandbox allow-scripts; default-src 'none'; script-src {hashes}'unsafe-eval'; \
         worker-src data:; connect-src 'none'; base-uri 'none'; form-action 'none'; \
         frame-ancestors 'self'"
    );
    HeaderValue::from_str(&policy).expect("base64 has only valid header characters")
}

/// Adds `policy` to a response, in the terms that the requesting browser understands.
pub(super) fn set(response: &mut HeaderMap, policy: HeaderValue, request: &HeaderMap) {
    let browser = oldest_possible_browser(request);
    let adapted =
        browser.and_then(|it| for_old_browser(policy.to_str().ok()?, it)?.try_into().ok());
    if adapted.is_some() {
        // Some CDNs ignore `Vary`, and must not give this policy to a current browser.
        response.insert(
            header::CACHE_CONTROL,
            HeaderValue::from_static("private, no-cache, no-transform"),
        );
    }
    response.insert(
        header::VARY,
        HeaderValue::from_static("Accept-Encoding, User-Agent"),
    );
    response.insert(header::CONTENT_SECURITY_POLICY, adapted.unwrap_or(policy));
}

/// Rewrites a policy under which a supported browser could not compile WebAssembly or start a Web Worker. Returns
/// `None` for all other browsers. No rewrite lets the sandbox reach more.
fn for_old_browser(policy: &str, browser: Browser) -> Option<String> {
    let with_eval = || policy.replace("'wasm-unsafe-eval'", "'unsafe-eval'");
    let adapted = match (browser.engine, browser.major) {
        (Engine::Chromium, ..97) => with_eval(),
        // Before 15.5, workers fall under `child-src`, which would also allow frames.
        (Engine::Safari, ..16) => with_eval()
            .replace("worker-src data:", "frame-src 'none'; child-src data:")
            .replace("worker-src", "child-src"),
        _ => return None,
    };
    browser.is_supported().then_some(adapted)
}

/// Extracts the contents of the script elements; the sandbox page has only inline ones.
fn inline_scripts(html: &str) -> impl Iterator<Item = &str> {
    html.split("<script").skip(1).filter_map(|rest| {
        let (_, text) = rest.split_once('>')?;
        text.split_once("</script>").map(|(script, _)| script)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_old_supported_browsers_get_another_policy() {
        let adapted = |policy, name: &str| for_old_browser(policy, name.parse().unwrap());
        let page =
            "script-src 'wasm-unsafe-eval'; require-trusted-types-for 'script'; worker-src 'self'";
        for name in [
            "Chromium 89",
            "Chromium 156",
            "Firefox 115",
            "Safari 14",
            "Safari 16",
        ] {
            assert_eq!(adapted(page, name), None, "{name}");
        }
        assert_eq!(
            adapted(page, "Chromium 90").unwrap(),
            "script-src 'unsafe-eval'; require-trusted-types-for 'script'; worker-src 'self'"
        );
        assert!(
            adapted(page, "Safari 15")
                .unwrap()
                .ends_with("child-src 'self'")
        );
        let sandbox = of_sandbox("");
        let sandbox = sandbox.to_str().unwrap();
        assert_eq!(adapted(sandbox, "Chromium 90").unwrap(), sandbox);
        assert!(
            adapted(sandbox, "Safari 15")
                .unwrap()
                .contains("frame-src 'none'; child-src data:; connect-src 'none'")
        );
    }

    #[test]
    fn webkit_of_unknown_version_gets_the_policy_of_the_oldest() {
        let chrome_on_ipad = "AppleWebKit/605.1.15 CriOS/125 Version/11.1.1 Safari/605.1.15";
        let request =
            HeaderMap::from_iter([(header::USER_AGENT, HeaderValue::from_static(chrome_on_ipad))]);
        let mut response = HeaderMap::new();
        set(
            &mut response,
            HeaderValue::from_static("script-src 'wasm-unsafe-eval'"),
            &request,
        );
        assert_eq!(
            response[header::CONTENT_SECURITY_POLICY],
            "script-src 'unsafe-eval'"
        );
    }

    #[test]
    fn the_sandbox_may_run_its_own_script_only() {
        let policy = of_sandbox("<!doctype html><script type=\"x\">alert(1)</script>");
        assert_eq!(
            policy,
            "sandbox allow-scripts; default-src 'none'; \
             script-src 'sha256-bhHHL3z2vDgxUt0W3dWQOrprscmda2Y5pLsLg4GF+pI=' 'unsafe-eval'; \
             worker-src data:; connect-src 'none'; base-uri 'none'; form-action 'none'; \
             frame-ancestors 'self'"
        );
    }
}
