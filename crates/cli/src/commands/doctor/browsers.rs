//! The connected workers by kind of browser, and the finding for their outcomes in one job.
//!
//! The server does not know a browser's name. Workers are of one kind if they have the same platform and WebAssembly
//! features, which differ between engines and their versions.

use std::collections::BTreeMap;

use sdk::views::WorkerView;

use super::finding::Finding;
use crate::terminal::output;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Outcome {
    Passed,
    Failed,
    /// Disconnected without a result, as after a crash of its tab.
    Left,
    /// Still connected, without a result.
    Silent,
}

/// Outcomes by worker id.
type Outcomes = BTreeMap<String, Outcome>;

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Kind {
    platform: String,
    features: String,
}

#[derive(Debug, Default)]
pub(super) struct Browsers {
    /// The ids of the workers of each kind.
    kinds: BTreeMap<Kind, Vec<String>>,
    engines: BTreeMap<String, String>,
}

impl Browsers {
    /// Replaces the workers. `platforms` has the platform of each worker id, if it is known.
    pub(super) fn set(&mut self, workers: &[WorkerView], mut platforms: BTreeMap<String, String>) {
        self.kinds.clear();
        for worker in workers {
            let id = worker.worker_id.to_string();
            let kind = Kind {
                platform: platforms.remove(&id).unwrap_or("an unknown system".into()),
                features: worker.features.join(" "),
            };
            if !worker.condition.draining {
                self.kinds.entry(kind).or_default().push(id);
            }
        }
    }

    pub(super) fn set_engine(&mut self, worker: &str, engine: &str) {
        let entry = self.engines.entry(worker.to_owned());
        entry.or_insert_with(|| format!("{engine:.20}"));
    }

    pub(super) fn is_empty(&self) -> bool {
        self.kinds.is_empty()
    }

    pub(super) fn ids(&self) -> impl Iterator<Item = &str> {
        self.kinds.values().flatten().map(String::as_str)
    }

    /// Returns whether a worker of each kind has an outcome.
    pub(super) fn has_each_kind(&self, outcomes: &Outcomes) -> bool {
        let has_one = |ids: &Vec<String>| ids.iter().any(|id| outcomes[id] != Outcome::Silent);
        self.kinds.values().all(has_one)
    }

    /// `error` is the job's error, which the server has only if no other worker succeeded with the same shard.
    /// `waiting` is the reason why the job is blocked.
    pub(super) fn finding(
        &self,
        outcomes: &Outcomes,
        error: Option<&str>,
        waiting: Option<&str>,
    ) -> Finding {
        let (mut failed, mut silent, mut passed) = (Vec::new(), Vec::new(), Vec::new());
        for (kind, ids) in &self.kinds {
            let with = |outcome| Vec::from_iter(ids.iter().filter(|id| outcomes[*id] == outcome));
            let engine = ids.iter().find_map(|id| self.engines.get(id));
            let name = format!(
                "{} on {}",
                engine.map_or("a browser", String::as_str),
                kind.platform
            );
            let described = |verb: &str, some: &[&String]| {
                let (count, all) = (some.len(), output::counted(ids.len() as u64, "worker"));
                let features = Some(&*kind.features).filter(|it| !it.is_empty());
                let (example, features) = (some[0], features.unwrap_or("none"));
                format!(
                    "{verb} {name} ({count} of {all}, such as {example}; WebAssembly features: {features})"
                )
            };
            let [good, bad, left, quiet] = [
                Outcome::Passed,
                Outcome::Failed,
                Outcome::Left,
                Outcome::Silent,
            ]
            .map(with);
            if !bad.is_empty() {
                failed.push(described("fails in", &bad));
            } else if !good.is_empty() {
                let count = output::counted(good.len() as u64, "worker");
                passed.push(format!("works in {name} ({count})"));
                silent.extend((!left.is_empty()).then(|| described("lost the tab of", &left)));
            } else if !left.is_empty() {
                failed.push(described("lost the tab of", &left));
            } else {
                silent.push(described("no result from", &quiet));
            }
        }
        let (has_failed, has_passed) = (!failed.is_empty(), !passed.is_empty());
        let reasons = [("error", error), ("the job waits for", waiting)];
        let reasons = reasons.map(|(label, text)| Some(format!("{label}: {:.300}", text?)));
        let is_complete = !has_failed && silent.is_empty();
        let reasons = reasons.into_iter().flatten().filter(|_| !is_complete);
        let seen = [failed, silent, passed, reasons.collect()]
            .concat()
            .join("; ");
        let wake = "keep those tabs in view, not paused and within their data limit, and run the check again";
        match error {
            _ if is_complete => Finding::ok(seen),
            Some(_) if has_failed => Finding::fail(
                seen,
                "update that browser; if it is a supported one, report this line as a bug",
            ),
            None if has_failed => Finding::fail(
                seen,
                "run the check with only that browser connected to see its error; if it is a supported one, report that as a bug",
            ),
            _ if has_passed => Finding::warn(seen, wake),
            _ => Finding::fail(seen, wake),
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::Outcome::{Failed, Left, Passed, Silent};
    use super::*;

    #[test]
    fn each_kind_of_browser_gets_its_own_verdict() {
        let platforms = [("a", "Linux"), ("b", "iPhone"), ("c", "iPhone")];
        let workers = platforms.map(|(id, _)| {
            let row = json!({
                "workerId": id, "state": "idle", "inFlightCount": 0, "maxSlots": 1, "features": ["simd"],
            });
            serde_json::from_value::<WorkerView>(row).unwrap()
        });
        let platforms = platforms.map(|(id, platform)| (id.to_owned(), platform.to_owned()));
        let mut browsers = Browsers::default();
        browsers.set(&workers, platforms.into());
        browsers.set_engine("a", "Chromium");
        browsers.set_engine("c", "WebKit");
        let finding = |outcomes: [Outcome; 3]| {
            let outcomes = browsers.ids().map(str::to_owned).zip(outcomes).collect();
            format!("{:?}", browsers.finding(&outcomes, None, None))
        };
        for (outcomes, start) in [
            (
                [Passed, Left, Passed],
                "Warn { seen: \"lost the tab of WebKit on iPhone (1 of 2 workers",
            ),
            (
                [Passed, Silent, Passed],
                "Ok(\"works in Chromium on Linux (1 worker); works in WebKit on iPhone (1 worker)\")",
            ),
            (
                [Passed, Passed, Failed],
                "Fail { seen: \"fails in WebKit on iPhone (1 of 2 workers, such as c; WebAssembly features: simd); works in Chromium",
            ),
            (
                [Passed, Left, Silent],
                "Fail { seen: \"lost the tab of WebKit",
            ),
            (
                [Passed, Silent, Silent],
                "Warn { seen: \"no result from WebKit",
            ),
            (
                [Silent, Silent, Silent],
                "Fail { seen: \"no result from Chromium",
            ),
        ] {
            assert!(
                finding(outcomes).starts_with(start),
                "{}",
                finding(outcomes)
            );
        }
    }
}
