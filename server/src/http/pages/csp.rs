//! `Content-Security-Policy` headers of the pages.

use axum::http::HeaderValue;
use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use sha2::{Digest, Sha256};

use crate::net::proxy::Authority;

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
