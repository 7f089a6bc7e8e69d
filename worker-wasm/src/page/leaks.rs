//! The explanation of a failed self-test, grouped by what the probes could reach.

use crate::page::language::{fill, tr};

/// Whether any probe got through. If none did, the test itself failed.
pub(super) fn are_found(open: &[String]) -> bool {
    open.iter().any(|probe| reach(probe).is_some())
}

/// Builds the message for the volunteer, which ends with the raw probe names for a bug report.
pub(super) fn explain(open: &[String]) -> String {
    let mut reached: Vec<&str> = Vec::new();
    for what in open.iter().filter_map(|probe| reach(probe)) {
        if !reached.contains(&what) {
            reached.push(what);
        }
    }
    let meaning = match reached.is_empty() {
        true => tr("The sandbox could not be tested in this browser").to_owned(),
        false => fill(
            tr("In this browser a program could reach {}"),
            &[&reached.join(", ")],
        ),
    };
    fill(
        tr("{}, so nothing will run here. Try another browser. For a report: {}."),
        &[&meaning, &open.join(", ")],
    )
}

/// Returns the kind of leak that a probe found; `None` if the entry is an error of the test itself, or names a
/// deleted global.
fn reach(probe: &str) -> Option<&'static str> {
    let probe = probe.trim_prefix("frame ");
    let name = probe.trim_suffix(": open");
    if name.contains(' ') {
        return None;
    }
    // The probes of `sandbox/broker.js` and `sandbox/trampoline/`. All others are those of `self-check.js`.
    Some(match name {
        "fetch" | "xhr" | "webSocket" | "eventSource" | "import" | "nestedImport" => {
            tr("the network")
        }
        "indexedDB" | "caches" | "files" | "storage" | "cookie" => tr("stored data and files"),
        "origin" | "parent" => tr("this page and other tabs"),
        "importScripts" | "blobWorker" => tr("other programs"),
        _ => tr("parts of the browser that should be closed"),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    const REST: &str = "parts of the browser that should be closed";

    fn of(open: &[&str]) -> String {
        let open: Vec<String> = open.iter().map(|&it| it.to_owned()).collect();
        explain(&open)
    }

    #[test]
    fn leak_message_explains_and_lists_the_probes() {
        let message = of(&["fetch: open", "frame storage", "WebSocket", "USB"]);
        for words in ["reach ", "the network", "stored data", REST] {
            assert!(message.contains(words), "{message}");
        }
        assert!(message.contains("fetch: open, frame storage, WebSocket, USB"));
        assert!(!of(&["fetch: open"]).contains(REST));
    }

    #[test]
    fn unfinished_self_test_is_not_reported_as_a_leak() {
        for failure in [
            "no answer",
            "fetch: no answer",
            "the executor did not probe",
        ] {
            let message = of(&[failure]);
            assert!(message.contains("could not be tested"), "{message}");
            assert!(message.contains(failure));
        }
    }

    #[test]
    fn every_sandbox_probe_has_a_leak_category() {
        let broker = include_str!("../../sandbox/broker.js");
        let trampoline = include_str!("../../sandbox/trampoline/boundary/self-test.js");
        let tables = trampoline.split("_PROBES = {").skip(1);
        let probes = tables.flat_map(|it| it.lines().take_while(|line| *line != "};"));
        let leaks = broker.split("const doors = {").nth(1);
        let leaks = leaks.and_then(|it| it.split("};").next()).unwrap();
        let lines = probes.chain(leaks.lines());
        let names: Vec<&str> = lines
            .filter_map(|line| {
                let (name, probe) = line.split_once(": ")?;
                let probe = probe.trim_prefix("async ");
                probe.starts_with('(').then(|| name.trim())
            })
            .collect();
        assert!(names.len() >= 15, "{names:?}");
        for name in names {
            assert_ne!(reach(name), Some(REST), "{name}");
        }
    }
}
