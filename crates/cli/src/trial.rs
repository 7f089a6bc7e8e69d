//! `--try`: runs one shard or item locally before the job is submitted.
//!
//! The dashboard runs it in a headless browser, in the same sandbox as on a worker. The result is submitted with the
//! job, as a known result that devices must reproduce.

use std::time::Duration;

use sdk::Client;
use serde::Deserialize;
use serde_json::json;
use serde_json::value::RawValue;
use shared::api::{DatasetItems, KnownRow, RunEnvelope};

use crate::engine::{Engine, InspectorError};
use crate::failure::{Failure, Reason};
use crate::program::Program;
use crate::settings::ServerArgs;
use crate::{interrupt, outcome, output};

/// For programs with a short time limit, and for those without one.
const MIN_RUN_TIME: Duration = Duration::from_secs(10);
const MAX_RUN_TIME: Duration = Duration::from_secs(600);
/// For the page, for what runs Python, and for the files of the program.
const MAX_START_TIME: Duration = Duration::from_secs(180);

/// Has the client page run a shard once it is there, for ten seconds at most.
const TRY: &str = "async ({ request, more }) => {
    for (let looks = 0; typeof late !== 'function'; looks += 1) {
        if (looks === 200) throw 'its dashboard cannot run programs';
        await new Promise((next) => setTimeout(next, 50));
    }
    const run = await late('runShard', request, more);
    return { run, request: await late('withKnown', request) };
}";

/// What the page answers, each a JSON text.
#[derive(Deserialize)]
struct Tried {
    run: String,
    /// The same one, with what was computed for it.
    request: String,
}

/// What a request has gained.
#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct Known {
    seed: Option<String>,
    known_results: Vec<KnownRow>,
}

/// Runs the first shard or item locally, and records its result in the request.
pub(crate) fn run_first(
    server: &ServerArgs,
    program: &mut Program,
    client: &Client,
) -> Result<(), Failure> {
    if !program.request.packages.is_empty() {
        return Err(Failure::usage(
            "--try does not support packages; omit it, or try the program on a few items first",
        ));
    }
    let item = match &program.request.items {
        None => None,
        Some(dataset) => {
            let first: DatasetItems = client.dataset_items(dataset, 0, 1)?;
            let Some(item) = first.items.into_iter().next() else {
                return Ok(());
            };
            Some(item)
        }
    };
    program.send_files(client)?;
    let longest = match program.request.timeout_ms {
        None | Some(0) => MAX_RUN_TIME,
        // The start of its page counts.
        Some(limit) => Duration::from_millis(limit).max(MIN_RUN_TIME),
    };
    let request = serde_json::to_string(&program.request).expect("a request is JSON");
    let asked = json!({
        "request": request,
        "more": {
            "item": item.as_deref().map(RawValue::get),
            "key": server.key()?,
            "longestMs": u64::try_from(longest.as_millis()).unwrap_or(u64::MAX),
        },
    });
    let page = format!("{}/client", client.host().with_login());
    let tried = Engine::browser(None).and_then(|mut browser| {
        let opened = browser.open(&page);
        let tried = opened.and_then(|()| browser.call(TRY, &asked, MAX_START_TIME + longest));
        interrupt::check()?;
        tried.map_err(|error| trial_failure(client, &error))
    })?;
    let unread = |error| {
        trial_failure(
            client,
            &InspectorError::Refused(format!("it answers {error}")),
        )
    };
    let Tried { run, request } = serde_json::from_value(tried).map_err(unread)?;
    let run: RunEnvelope = serde_json::from_str(&run).map_err(unread)?;
    let value = outcome::returned(&run)?;
    let what = if item.is_some() { "item" } else { "shard" };
    output::err(&format!(
        "The first {what}, run on this machine in {} ms, returned {}",
        run.duration_ms,
        output::one_line(value.get())
    ));
    let known: Known = serde_json::from_str(&request).map_err(unread)?;
    program.request.seed = known.seed.or(program.request.seed.take());
    program.request.known_results = known.known_results;
    Ok(())
}

fn trial_failure(client: &Client, why: &InspectorError) -> Failure {
    let host = client.host();
    Failure::WithReason(
        Reason::Unreachable,
        output::one_line(&format!(
            "Cannot try it here with the page of {host}: {why}. Omit --try to submit the job directly"
        )),
    )
}
