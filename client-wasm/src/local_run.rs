//! Trial runs of a program in this tab's sandbox.

use serde::Serialize;
use shared::api::RunEnvelope;
use wasm_bindgen::JsValue;

use crate::lazy::call_lazy;
use crate::state::Key;

/// The exit code of a trial that could not start.
const NOT_RUN: u8 = 69;

const NO_SANDBOX: &str = "The trial cannot run in this browser. You can still submit the job.";

/// Runs the program of `request`, a body of `POST /api/jobs/run`, on one JSON item in this tab's sandbox. Fails if the
/// run could not start.
pub(crate) async fn run_item(request: &str, item: &str, key: &Key) -> Result<RunEnvelope, String> {
    #[derive(Serialize)]
    struct Options<'a> {
        item: &'a str,
        key: &'a str,
    }
    let arguments =
        serde_wasm_bindgen::to_value(&Options { item, key: &key.0 }).map_err(|_| NO_SANDBOX)?;
    let run = run("runShard", &[request.into(), arguments]).await;
    let run = run.ok_or(NO_SANDBOX)?;
    match &run.error {
        Some(error) if run.exit_code == NOT_RUN => Err(error.message.clone()),
        Some(_) | None => Ok(run),
    }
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

pub(crate) async fn with_time_zone(body: String) -> String {
    let zoned = call_lazy("withTimeZone", &[body.as_str().into()]).await;
    zoned.and_then(|it| it.as_string()).unwrap_or(body)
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
