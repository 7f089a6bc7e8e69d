//! Everything but its item that a result depends on.

use sdk::Client;
use serde::{Deserialize, Serialize};
use shared::ids::Digest32;
use shared::language::Language;
use shared::wire::ProtocolVersion;
use ureq::http::Method;

use crate::job::program::Program;

/// Hashes of the parts of a request that can change a result.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Inputs {
    program: String,
    arguments: String,
    files: String,
    options: String,
    // Records of earlier releases lack these three.
    time_zone: Option<String>,
    locale: Option<String>,
    runtime: Option<String>,
}

impl Inputs {
    pub(super) fn of(program: &Program, client: &Client) -> Self {
        fn hash(part: &impl Serialize) -> String {
            Digest32::of(&serde_json::to_vec(part).expect("a request is JSON")).to_string()
        }
        let it = &program.request;
        let gpu = it.requires.as_ref().is_some_and(|it| it.gpu);
        Self {
            program: hash(&(it.language, &it.code, &it.program, &it.packages)),
            arguments: hash(&(&it.args, &it.command)),
            files: hash(&program.own_files()),
            options: hash(&(&it.seed, it.random, it.deterministic, gpu)),
            time_zone: it.time_zone.clone(),
            locale: Some(it.locale.as_deref().unwrap_or("en-US").to_owned()),
            runtime: runtime_of(it.language.unwrap_or(Language::Javascript), client),
        }
    }

    pub(super) fn change_since(&self, earlier: &Self) -> Option<&'static str> {
        let changes = [
            (self.program != earlier.program, "the program has changed"),
            (
                self.arguments != earlier.arguments,
                "the arguments have changed",
            ),
            (self.files != earlier.files, "a --file has changed"),
            (
                self.options != earlier.options,
                "--seed, --random, --deterministic or --gpu has changed",
            ),
            (
                earlier.time_zone.is_some() && self.time_zone != earlier.time_zone,
                "the time zone has changed",
            ),
            (
                earlier.locale.is_some() && self.locale != earlier.locale,
                "the locale has changed",
            ),
            (
                self.runtime != earlier.runtime,
                "the server's runtime for this language has changed",
            ),
        ];
        let mut changes = changes.into_iter();
        changes.find_map(|(has_changed, reason)| has_changed.then_some(reason))
    }
}

/// Identifies the runtime for a language: the sandbox by the worker protocol's version, and a bundle by its ETag on the
/// server. The server itself compares wheels.
fn runtime_of(language: Language, client: &Client) -> Option<String> {
    let sandbox = ProtocolVersion::CURRENT.0;
    let path = match language {
        Language::Javascript => return Some(sandbox.to_string()),
        Language::Python => "/assets/python.pack",
        Language::Wasm => "/assets/wasm.pack",
    };
    let reply = client.ask(Method::HEAD, path, None).ok()?;
    let bundle = reply.header("etag")?.trim_start_matches("W/");
    Some(format!("{sandbox} {bundle}"))
}
