//! Hints about missing browser features, appended to script errors.
//!
//! Without them, an author who reads "is not a function" would look for a bug in a script that works on other devices.

use shared::handicap::Handicap;
use shared::wire::{ResultStatus, ShardResult};

/// Built-ins that browsers of a few years ago lack.
const RECENT: [&str; 30] = [
    "allSettled",
    "any",
    "at",
    "difference",
    "drop",
    "escape",
    "findLast",
    "findLastIndex",
    "flatMap",
    "fromAsync",
    "fromBase64",
    "groupBy",
    "hasOwn",
    "intersection",
    "isDisjointFrom",
    "isSubsetOf",
    "isWellFormed",
    "replaceAll",
    "structuredClone",
    "sumPrecise",
    "symmetricDifference",
    "take",
    "toHex",
    "toReversed",
    "toSorted",
    "toSpliced",
    "transfer",
    "union",
    "with",
    "withResolvers",
];
/// Suffixes of browsers' error messages about a missing name.
const MISSING: [&str; 2] = [" is not a function", " is not defined"];

/// The facts about a worker's browser that can explain its errors.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct BrowserFacts {
    /// The worker opened its page over HTTPS.
    pub(super) is_secure: bool,
    /// Present if the browser only interprets.
    pub(super) no_jit: Option<Handicap>,
}

/// Appends a hint to an error.
pub(super) fn explain(result: &mut ShardResult, facts: BrowserFacts) {
    let details = result.details.as_mut();
    let Some(error) = details.and_then(|details| details.error.as_mut()) else {
        return;
    };
    let hint = match result.status {
        ResultStatus::Threw => hint_at_name(&error.message, facts.is_secure),
        ResultStatus::TimedOut => facts
            .no_jit
            .map(|it| format!("the device {}; {}", it.problem(), it.remedy())),
        ResultStatus::Returned | ResultStatus::ExecutorFailed => None,
    };
    if let Some(hint) = hint {
        error.message += &format!(" ({hint})");
    }
}

fn hint_at_name(message: &str, is_secure: bool) -> Option<String> {
    match missing(message)? {
        "randomUUID" if !is_secure => Some(
            "unavailable on this device, which opened the page over plain http; crypto.getRandomValues is available".into(),
        ),
        name if RECENT.contains(&name) => Some(format!(
            "only recent browsers have {name}; this device's browser may be older"
        )),
        _ => None,
    }
}

/// Extracts the missing name from an error message: `findLast` from `a.findLast is not a function`.
fn missing(message: &str) -> Option<&str> {
    let end = MISSING.iter().find_map(|mark| message.find(mark))?;
    let is_part = |c: char| c.is_alphanumeric() || c == '_' || c == '$';
    message[..end].rsplit(|c| !is_part(c)).next()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn explained(message: &str, is_secure: bool) -> String {
        let mut result = ShardResult::failed(ResultStatus::Threw, 1, message.into());
        let no_jit = Some(Handicap::NoJit);
        explain(&mut result, BrowserFacts { is_secure, no_jit });
        let message = result.error_message().unwrap();
        message.to_owned()
    }

    #[test]
    fn missing_browser_feature_gets_a_hint() {
        for (message, is_secure, hint) in [
            ("crypto.randomUUID is not a function", false, "plain http"),
            (
                "[1, 2].findLast is not a function",
                true,
                "recent browsers have findLast",
            ),
            (
                "a.toSorted is not a function. (In 'a.toSorted()', 'a.toSorted' is undefined)",
                true,
                "recent browsers have toSorted",
            ),
            ("structuredClone is not defined", true, "may be older"),
        ] {
            let explained = explained(message, is_secure);
            assert!(explained.starts_with(message), "{explained}");
            assert!(explained.contains(hint), "{explained}");
        }
    }

    #[test]
    fn ordinary_script_error_gets_no_hint() {
        for message in [
            "crypto.randomUUID is not a function",
            "args.compute is not a function",
            "hits is not defined",
            "out of luck",
            "",
        ] {
            assert_eq!(explained(message, true), message);
        }
    }
}
