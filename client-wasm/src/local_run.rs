//! Trial runs of a program in this tab's sandbox.

use http_api::{RunEnvelope, time_zone};
use serde::Serialize;
use shared::ids::JobId;
use shared::stack_trace::without_sandbox_frames;
use wasm_bindgen::JsValue;

use crate::api::{self, CallError};
use crate::format::capitalized;
use crate::json;
use crate::lazy::call_lazy;
use crate::state::Key;

/// The exit code of a trial that could not start.
const NOT_RUN: u8 = 69;

const MAX_VALUE_CHARS: usize = 64 * 1024;
const NO_SANDBOX: &str = "The trial cannot run in this browser. You can still submit the job.";

/// Runs the program of `request`, a body of `POST /api/jobs/run`, for one shard and its JSON item. Fails if the run
/// could not start. If `request` is a string, the result is remembered for [`with_known`].
pub(crate) async fn run_shard(
    request: JsValue,
    shard: u64,
    item: Option<&str>,
    key: &Key,
) -> Result<RunEnvelope, String> {
    #[derive(Serialize)]
    struct Options<'a> {
        shard: u64,
        item: Option<&'a str>,
        key: &'a str,
    }
    let arguments = serde_wasm_bindgen::to_value(&Options {
        shard,
        item,
        key: &key.0,
    })
    .map_err(|_| NO_SANDBOX)?;
    check_time_zone(&request).await?;
    let run = run("runShard", &[request, arguments]).await;
    let mut run = run.ok_or(NO_SANDBOX)?;
    if let Some(error) = &mut run.error {
        let own = error.stack.as_deref().map(without_sandbox_frames);
        error.stack = own.filter(|it| !it.is_empty());
    }
    match &run.error {
        Some(error) if run.exit_code == NOT_RUN => Err(error.message.clone()),
        Some(_) | None => Ok(run),
    }
}

/// Runs a shard of a submitted job, and describes its console output and its result or error.
pub(crate) async fn repeat_shard(key: &Key, id: JobId, shard: u64) -> Result<String, CallError> {
    let request = api::job_request(key, id).await?;
    let mut item = None;
    if let Some(dataset) = serde_json::from_str::<json::Object>(&request)
        .ok()
        .and_then(|it| json::string(it.get("items")?))
    {
        item = api::items(key, &dataset, id, shard, 1).await?.items.pop();
    }
    let request = js_sys::JSON::parse(&request).map_err(|_| CallError::InvalidResponse)?;
    let run = match run_shard(request, shard, item.as_ref().map(|it| it.get()), key).await {
        Ok(run) => run,
        Err(reason) => return Ok(reason),
    };
    let outcome = match run.error {
        Some(error) => format!(
            "It fails here, too:\n{}",
            error.stack.unwrap_or(error.message)
        ),
        None => format!(
            "Here it returned\n{}",
            json::pretty(run.return_value.unwrap_or_default().get(), MAX_VALUE_CHARS).0
        ),
    };
    Ok(format!("{}\n\n{outcome}", run.output.text)
        .trim_start()
        .into())
}

/// Returns the syntax error in `code`, if this browser finds one.
pub(crate) async fn compile_error(code: &str) -> Option<String> {
    let run = run("checkCode", &[code.into()]).await?;
    Some(run.error?.to_string())
}

/// Adds the results of a trial run of the same body, if any, as known results against which devices are checked.
pub(crate) async fn with_known(body: String) -> String {
    let known = call_lazy("withKnown", &[body.as_str().into()]).await;
    known.and_then(|it| it.as_string()).unwrap_or(body)
}

/// Adds this browser's time zone and locale to a job's body, unless it names its own.
pub(crate) async fn with_local_settings(body: String) -> String {
    let completed = call_lazy("withLocalSettings", &[body.as_str().into()]).await;
    completed.and_then(|it| it.as_string()).unwrap_or(body)
}

/// Fails if a job's body, as a text or an object, names a time zone that this browser does not know.
pub(crate) async fn check_time_zone(request: &JsValue) -> Result<(), String> {
    let unknown = call_lazy("unknownTimeZone", std::slice::from_ref(request)).await;
    let Some(lines) = unknown.and_then(|it| it.as_string()) else {
        return Ok(());
    };
    let mut lines = lines.split('\n');
    let typed = lines.next().unwrap_or_default();
    let advice = time_zone::advice(typed, lines);
    Err(format!(
        "The earlier job's time zone \"{typed}\" does not exist. {}",
        capitalized(&advice)
    ))
}

/// Adds the server's packages that a Python program imports to its job's body.
pub(crate) async fn with_packages(body: String, key: &Key) -> String {
    let arguments = [body.as_str().into(), (&*key.0).into()];
    let completed = call_lazy("withPackages", &arguments).await;
    completed.and_then(|it| it.as_string()).unwrap_or(body)
}

async fn run(name: &str, arguments: &[JsValue]) -> Option<RunEnvelope> {
    serde_json::from_str(&call_lazy(name, arguments).await?.as_string()?).ok()
}
