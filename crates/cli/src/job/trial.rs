//! `--try`: runs one shard or item locally before the job is submitted.
//!
//! The dashboard runs it in a headless browser, in the same sandbox as on a worker. The result is submitted with the
//! job, as a known result that devices must reproduce.

use std::time::Duration;

use http_api::{DatasetItems, KnownRow, RunEnvelope, RunRequest};
use sdk::Client;
use serde::Deserialize;
use serde_json::{Value, json};

use crate::connection::settings::ServerArgs;
use crate::job::outcome;
use crate::job::program::Program;
use crate::local::engine::{Engine, InspectorError};
use crate::terminal::failure::{Failure, Reason};
use crate::terminal::{interrupt, output};

/// Time limits of a trial: the lower bound, and the limit for a program that has none.
const MIN_RUN_TIME: Duration = Duration::from_secs(10);
const MAX_RUN_TIME: Duration = Duration::from_secs(600);
/// Extra time to load the page, the Python runtime and the program's files.
const MAX_START_TIME: Duration = Duration::from_secs(180);

/// JavaScript that waits up to ten seconds for the dashboard to load, and then runs one shard in it.
const TRY: &str = "async ({ request, more }) => {
    for (let looks = 0; typeof late !== 'function'; looks += 1) {
        if (looks === 200) throw 'its dashboard cannot run programs';
        await new Promise((next) => setTimeout(next, 50));
    }
    const run = await late('runShard', request, more);
    return { run, request: await late('withKnown', request) };
}";

/// The result of [`TRY`]. Both fields are JSON text.
#[derive(Deserialize)]
struct Tried {
    run: String,
    /// The request, with the run's result added as a known result.
    request: String,
}

/// The fields that the trial adds to the request.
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
    if program.request.requires.as_ref().is_some_and(|it| it.gpu) {
        return Err(Failure::usage(
            "--try does not support --gpu; omit it, or try the program on a few items first",
        ));
    }
    let item = match &program.request.items {
        None => None,
        Some(dataset) => match first_item(client, dataset)? {
            None => return Ok(()),
            item => item,
        },
    };
    program.send_files(client)?;
    let longest = match program.request.timeout_ms {
        None | Some(0) => MAX_RUN_TIME,
        // The lower bound leaves time for the sandbox to start.
        Some(limit) => Duration::from_millis(limit).max(MIN_RUN_TIME),
    };
    let mut page = TrialPage::open(server, client)?;
    let (run, request) = page.run(client, &program.request, item.as_deref(), longest)?;
    drop(page);
    let value = outcome::returned(&run, &outcome::console_of(&run), "")?;
    let what = if item.is_some() { "item" } else { "shard" };
    output::err(&format!(
        "The first {what}, run on this machine in {} ms, returned {}",
        run.duration_ms,
        described(value.get())
    ));
    let known: Known = serde_json::from_str(&request).map_err(|error| unread(client, &error))?;
    program.request.seed = known.seed.or(program.request.seed.take());
    program.request.known_results = known.known_results;
    Ok(())
}

/// Formats a result's JSON on one line, with byte arrays replaced by their size.
fn described(json: &str) -> String {
    fn sizes(value: &mut Value) {
        if let Some(base64) = value["$bytes"].as_str() {
            let bytes = base64.trim_end_matches('=').len() * 3 / 4;
            *value = output::counted(bytes as u64, "byte").into();
        } else if let Value::Array(all) = value {
            all.iter_mut().for_each(sizes);
        } else if let Value::Object(all) = value {
            all.values_mut().for_each(sizes);
        }
    }
    let mut value = match serde_json::from_str(json) {
        Ok(value) if json.contains("{\"$bytes\"") => value,
        Ok(_) | Err(_) => return output::one_line(json),
    };
    sizes(&mut value);
    let text = value.as_str().map(str::to_owned);
    output::one_line(&text.unwrap_or_else(|| value.to_string()))
}

/// The JSON text of a dataset's first item.
pub(crate) fn first_item(client: &Client, dataset: &str) -> Result<Option<String>, Failure> {
    item(client, dataset, 0)
}

pub(crate) fn item(client: &Client, dataset: &str, index: u64) -> Result<Option<String>, Failure> {
    let page: DatasetItems = client.dataset_items(dataset, index, 1)?;
    Ok(page.items.first().map(|item| item.get().to_owned()))
}

/// The dashboard in a local browser.
pub(crate) struct TrialPage {
    browser: Engine,
    key: Option<String>,
}

impl TrialPage {
    pub(crate) fn open(server: &ServerArgs, client: &Client) -> Result<Self, Failure> {
        let key = server.key()?;
        let mut browser = Engine::browser(None)?;
        let opened = browser.open(&format!("{}/client", client.host().with_login()));
        interrupt::check()?;
        opened.map_err(|error| trial_failure(client, &error))?;
        Ok(Self { browser, key })
    }

    /// Runs the first shard, or `item`. Returns the run, and the request's JSON with that result as a known one.
    pub(crate) fn run(
        &mut self,
        client: &Client,
        request: &RunRequest,
        item: Option<&str>,
        longest: Duration,
    ) -> Result<(RunEnvelope, String), Failure> {
        let argument = json!({
            "request": serde_json::to_string(request).expect("a request is JSON"),
            "more": {
                "item": item,
                "key": self.key,
                "allowsGpu": true,
                "longestMs": u64::try_from(longest.as_millis()).unwrap_or(u64::MAX),
            },
        });
        let tried = self.browser.call(TRY, &argument, MAX_START_TIME + longest);
        interrupt::check()?;
        let tried = tried.map_err(|error| trial_failure(client, &error))?;
        let unread = |error| unread(client, &error);
        let Tried { run, request } = serde_json::from_value(tried).map_err(unread)?;
        Ok((serde_json::from_str(&run).map_err(unread)?, request))
    }
}

fn unread(client: &Client, error: &serde_json::Error) -> Failure {
    trial_failure(
        client,
        &InspectorError::Rejected(format!("it answers {error}")),
    )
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

#[cfg(test)]
mod tests {
    use super::described;

    #[test]
    fn bytes_are_described_by_their_size() {
        assert_eq!(described(r#"{"$bytes":"AQIDBA=="}"#), "4 bytes");
        assert_eq!(
            described(r#"{"a":[{"$bytes":"AQ=="}],"n":1}"#),
            r#"{"a":["1 byte"],"n":1}"#
        );
        assert_eq!(
            described("12345678901234567890123"),
            "12345678901234567890123"
        );
    }
}
