//! The contract as a table of requests and responses, in the contract's order.
//!
//! One file per chapter. Section 15 (headers) is checked for every row (`response`). Sections 8 and 14 need
//! real tabs and are covered by the browser tests.

mod command_line;
mod errors;
mod events;
mod invites;
mod keys;
mod members;
mod metrics;
mod packages;
mod paths;
mod rate;
mod results;
mod service;
mod settings;
mod shapes;
mod states;
mod submissions;
mod tokens;

use crate::row::{Act, Stage};

/// The client key. It is hex, so it also has base64url and mnemonic forms.
pub(crate) const KEY: &str = "0123456789abcdef0123456789abcdef";

pub(crate) fn stages() -> Vec<Stage> {
    let mut stages = vec![
        paths::stage(),
        paths::below_a_base_path(),
        keys::of_bytes(),
        keys::of_text(),
        tokens::latest_only(),
        tokens::any(),
        errors::stage(),
        rate::stage(),
        service::stage(),
        service::other_settings(),
        invites::stage(),
        invites::other_settings(),
        submissions::stage(),
        states::stage(),
        states::one_worker(),
        results::stage(),
        events::stage(),
        events::small_buffer(),
        metrics::stage(),
        members::stage(),
        packages::stage(),
        settings::stage(),
        command_line::stage(),
    ];
    for stage in &mut stages {
        expect_rate_headers(stage);
    }
    stages
}

/// Section 3: expects the rate limit headers on every API response.
fn expect_rate_headers(stage: &mut Stage) {
    for row in &mut stage.rows {
        let (Act::Request { request, .. }, Some(expect)) = (&row.act, &mut row.expect) else {
            continue;
        };
        if !request.path.to_ascii_lowercase().starts_with("/api/") || request.at_root {
            continue;
        }
        for (name, pattern) in [
            ("ratelimit-limit", "1200"),
            ("ratelimit-remaining", "1200"),
            ("ratelimit-reset", "60"),
            ("ratelimit-policy", "1200;w=60"),
        ] {
            let headers = &mut expect.headers;
            headers.entry(name.into()).or_insert_with(|| pattern.into());
        }
    }
}
