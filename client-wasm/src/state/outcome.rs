//! The result of a finished job.
//!
//! A collected result can be a gigabyte. Only its first rows are parsed, from a response that may be cut anywhere.

use http_api::{ItemsResult, JobState, ReducedResult, RunEnvelope, ShardCounts, TaskView};
use serde::Deserializer;
use serde::de::{DeserializeSeed, Error, IgnoredAny, MapAccess, SeqAccess, Visitor};
use shared::job::OnShardError;

pub const MAX_ROWS: usize = 100;

#[derive(Debug)]
pub enum Outcome {
    /// The integer that an `add` job returned, as text.
    Sum(String),
    /// The result of a single run.
    Run(Box<RunEnvelope>),
    /// The aggregate of a sharded job.
    Reduced(ReducedResult),
    Collected(Collected),
    /// A job over a dataset, whose results are fetched separately.
    Items,
}

/// The first results of a job with the `collect` reducer.
#[derive(Debug)]
pub struct Collected {
    /// At most [`MAX_ROWS`] results, in shard order.
    pub rows: Vec<RunEnvelope>,
    /// The number of all results.
    pub total: u64,
    /// The number of failed shards that were left out.
    pub skipped: u64,
}

/// The response has no result of the kind that the job should have.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("the result cannot be shown here; download it instead")]
pub struct NotReadable;

impl Outcome {
    /// Parses the result of a finished job from the body of `GET /api/jobs/:id`. The body may be truncated only if the
    /// job collects results. O(n) in the body.
    pub fn read(state: &JobState, body: &[u8]) -> Result<Self, NotReadable> {
        let body = whole_characters(body);
        let done = serde_json::from_str::<JobState>(body).map_err(|_| NotReadable);
        if done.as_ref().is_ok_and(keeps_results_apart) {
            return Ok(Self::Items);
        }
        if let Some((total, skipped)) = collected_by(&state.task) {
            let rows = first_rows(body)?;
            return Ok(Self::Collected(Collected {
                rows,
                total,
                skipped,
            }));
        }
        let done = done?;
        let result = done.result.as_ref().ok_or(NotReadable)?.get();
        let result = match &done.task {
            TaskView::Add { .. } => Ok(Self::Sum(result.to_owned())),
            TaskView::RunJs(task) if task.shards.is_some() => {
                serde_json::from_str(result).map(Self::Reduced)
            }
            TaskView::RunJs(_) => serde_json::from_str(result).map(Self::Run),
        };
        result.map_err(|_| NotReadable)
    }
}

/// Whether the job's result only links to per-item results.
fn keeps_results_apart(done: &JobState) -> bool {
    let result = done.result.as_ref();
    result.is_some_and(|result| serde_json::from_str::<ItemsResult>(result.get()).is_ok())
}

/// Returns the numbers of results and of skipped shards, if the job has the `collect` reducer.
fn collected_by(task: &TaskView) -> Option<(u64, u64)> {
    match task {
        TaskView::RunJs(task) => {
            let reducer = task.reducer.as_ref();
            let shards = task
                .shards
                .filter(|_| reducer.is_some_and(|it| it.name == "collect"));
            let ShardCounts {
                completed, failed, ..
            } = shards?;
            let skips = task.on_shard_error == Some(OnShardError::Skip);
            let skipped = if skips { failed } else { 0 };
            Some((completed.saturating_sub(skipped), skipped))
        }
        TaskView::Add { .. } => None,
    }
}

/// Decodes UTF-8, dropping a character that truncation has split.
fn whole_characters(bytes: &[u8]) -> &str {
    let valid = bytes.utf8_chunks().next();
    valid.map_or("", |chunk| chunk.valid())
}

fn first_rows(body: &str) -> Result<Vec<RunEnvelope>, NotReadable> {
    let mut rows = Vec::new();
    let at_rows = At {
        path: &["result", "aggregate"],
        rows: &mut rows,
    };
    // serde_json reports a number that is cut after one of these as invalid, not as cut.
    let body = body.trim_end_matches(['-', '+', '.', 'e', 'E']);
    match at_rows.deserialize(&mut serde_json::Deserializer::from_str(body)) {
        Err(error) if !error.is_eof() => Err(NotReadable),
        Ok(()) | Err(_) => Ok(rows),
    }
}

/// A deserializer that reads the first rows of the array at `path`, and skips everything else.
struct At<'a> {
    path: &'static [&'static str],
    rows: &'a mut Vec<RunEnvelope>,
}

impl<'de> DeserializeSeed<'de> for At<'_> {
    type Value = ();

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<(), D::Error> {
        if self.path.is_empty() {
            deserializer.deserialize_seq(self)
        } else {
            deserializer.deserialize_map(self)
        }
    }
}

impl<'de> Visitor<'de> for At<'_> {
    type Value = ();

    fn expecting(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("collected results")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut fields: A) -> Result<(), A::Error> {
        let (name, rest) = self
            .path
            .split_first()
            .ok_or_else(|| A::Error::custom("a list was expected"))?;
        while let Some(field) = fields.next_key::<String>()? {
            if field == *name {
                let rows = &mut *self.rows;
                fields.next_value_seed(At { path: rest, rows })?;
            } else {
                fields.next_value::<IgnoredAny>()?;
            }
        }
        Ok(())
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut rows: A) -> Result<(), A::Error> {
        while self.rows.len() < MAX_ROWS
            && let Some(row) = rows.next_element()?
        {
            self.rows.push(row);
        }
        while rows.next_element::<IgnoredAny>()?.is_some() {}
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn envelope(value: u64) -> Value {
        json!({
            "ok": true, "exitCode": 0, "durationMs": 1, "returnType": "number",
            "returnValue": value, "argsType": "object", "logs": [],
            "output": {"text": "", "truncated": false, "bytes": 0},
            "error": null, "notes": [],
        })
    }

    fn done(reducer: Option<Value>, result: Value) -> Value {
        let mut task = json!({
            "op": "run_js", "executionModel": "single", "controlState": "running",
            "timeoutMs": 0, "codeBytes": 8, "hasArgs": true, "seed": "7", "random": "seeded",
        });
        if let Some(reducer) = reducer {
            task["reducer"] = reducer;
            task["shards"] = json!({"total": 1000, "completed": 1000, "failed": 0});
        }
        json!({
            "jobId": "0b1e0000-0000-4000-8000-000000000001", "status": "done",
            "controlState": "running", "executionModel": "single", "task": task,
            "result": result, "error": null,
        })
    }

    fn collected() -> Value {
        let rows: Vec<_> = (0..1000).map(envelope).collect();
        let result = json!({
            "reducer": {"type": "collect"}, "aggregate": rows,
            "completedShards": 1000, "totalShards": 1000,
        });
        done(Some(json!({"type": "collect"})), result)
    }

    fn read(body: &Value, length: usize) -> Result<Outcome, NotReadable> {
        let state = serde_json::from_value(body.clone()).unwrap();
        let text = body.to_string();
        Outcome::read(&state, &text.as_bytes()[..length.min(text.len())])
    }

    fn rows(length: usize) -> Collected {
        let Ok(Outcome::Collected(collected)) = read(&collected(), length) else {
            panic!("a collected result is read as one");
        };
        collected
    }

    #[test]
    fn add_single_and_reduced_results_are_parsed() {
        let mut sum = done(None, json!(-42));
        sum["task"] = json!({"op": "add", "a": -2, "b": -40});
        assert!(matches!(read(&sum, usize::MAX), Ok(Outcome::Sum(text)) if text == "-42"));
        let run = done(None, envelope(5));
        assert!(matches!(read(&run, usize::MAX), Ok(Outcome::Run(run)) if run.ok));
        let least = json!({"type": "min", "field": "x"});
        let reduced = json!({
            "reducer": least, "aggregate": {"value": 0.5},
            "completedShards": 1000, "totalShards": 1000,
        });
        let reduced = done(Some(least), reduced);
        assert!(matches!(
            read(&reduced, usize::MAX),
            Ok(Outcome::Reduced(result)) if result.aggregate.number("value") == Some(0.5)
        ));
    }

    #[test]
    fn item_results_are_distinguished_from_collected_results() {
        let result = json!({"items": 1000, "failed": 3, "results": "/api/jobs/x/results"});
        let done = done(Some(json!({"type": "collect"})), result);
        assert!(matches!(read(&done, usize::MAX), Ok(Outcome::Items)));
    }

    #[test]
    fn only_the_first_collected_results_are_kept() {
        let collected = rows(usize::MAX);
        assert_eq!((collected.rows.len(), collected.total), (MAX_ROWS, 1000));
        let last = collected.rows.last().unwrap().return_value.as_ref();
        assert_eq!(last.unwrap().get(), "99");
    }

    #[test]
    fn a_few_collected_results_are_all_kept() {
        let mut few = collected();
        few["result"]["aggregate"] = json!([envelope(3), envelope(4)]);
        let Ok(Outcome::Collected(collected)) = read(&few, usize::MAX) else {
            panic!("a collected result is read as one");
        };
        assert_eq!(collected.rows.len(), 2);
    }

    #[test]
    fn truncated_response_yields_its_complete_rows() {
        let whole = collected().to_string();
        let start = whole.find("\"aggregate\":[").unwrap() + "\"aggregate\":[".len();
        let row = envelope(0).to_string().len() + 1;
        assert_eq!(rows(start - 5).rows.len(), 0);
        assert_eq!(rows(start + row / 2).rows.len(), 0);
        assert_eq!(rows(start + row * 3 / 2).rows.len(), 1);
        assert_eq!(rows(start + row * 5).rows.len(), 5);
        assert_eq!(rows(whole.len() - 1).rows.len(), MAX_ROWS);
    }

    #[test]
    fn truncation_inside_any_token_keeps_earlier_rows() {
        let mut row = envelope(0);
        row["returnValue"] = json!([-1.5e-30, 1e30, true, null, "\u{1}\u{e9}\""]);
        let mut few = collected();
        few["result"]["aggregate"] = json!([envelope(3), row]);
        let whole = few.to_string();
        for length in whole.rfind("returnValue").unwrap()..whole.len() {
            let Ok(Outcome::Collected(collected)) = read(&few, length) else {
                panic!("unreadable when cut at byte {length} of {whole}");
            };
            assert!(!collected.rows.is_empty(), "{length}");
        }
    }

    #[test]
    fn a_result_of_another_shape_is_not_readable() {
        let mut odd = collected();
        odd["result"]["aggregate"] = json!({"value": 1});
        assert_eq!(read(&odd, usize::MAX).unwrap_err(), NotReadable);
        assert_eq!(
            read(&done(None, json!(null)), usize::MAX).unwrap_err(),
            NotReadable
        );
        assert_eq!(read(&done(None, envelope(1)), 40).unwrap_err(), NotReadable);
    }
}
