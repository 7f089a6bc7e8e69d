//! Submission of programs, with the files and dataset that they reference.

use std::io::Read;

use axum::Json;
use axum::extract::State;
use axum::http::StatusCode;
use shared::api::{ControlState, JobCreated, Language};
use shared::ids::Digest32;
use shared::job::{Found, JobSpec, ProgramRequest, Source};
use store::random;

use super::checking;
use super::submit::accept;
use crate::api::extract::ApiClient;
use crate::api::idempotency::Submission;
use crate::api::packages;
use crate::app::App;
use crate::http::problem::ApiError;

/// Bytes of a program that is a stored file: the server holds it while the job runs, and so does each tab.
const MAX_PROGRAM_BYTES: u64 = 4 * 1024 * 1024;

/// `POST /api/jobs/run`
pub(crate) async fn submit_program(
    State(app): State<App>,
    Submission { body, origin }: Submission,
) -> Result<(StatusCode, Json<JobCreated>), ApiError> {
    let limits = app.jobs.limits();
    let request = ProgramRequest::read(&body, &limits)?;
    if request.language.needs_runtime() && app.pages.runtimes().of(request.language).is_none() {
        return Err(ApiError::BadRequest(
            "This server was built without Python; rebuild it on a machine with Node.js and npm."
                .into(),
        ));
    }
    let found = find(&app, &origin.client, &request).await?;
    let seed = u64::from_le_bytes(random::bytes());
    let mut program = request.understood(found, &limits, seed)?;
    let note = checking::of_program(&app, &body, &mut program);
    let execution_model = program.run.plan.into();
    let created = move |job_id, status| JobCreated {
        job_id,
        status,
        control_state: ControlState::Running,
        execution_model,
        note: note.map(str::to_owned),
    };
    accept(&app, origin, JobSpec::Program(Box::new(program)), created).await
}

/// Looks up what a request names.
async fn find(app: &App, client: &ApiClient, request: &ProgramRequest) -> Result<Found, ApiError> {
    let mut found = Found::default();
    let mut missing = Vec::new();
    for hash in request.hashes() {
        match app.storage.use_file(hash, client.owner()).await? {
            Some(bytes) => {
                found.files.insert(hash, bytes);
            }
            None => missing.push(hash),
        }
    }
    if !missing.is_empty() {
        return Err(ApiError::MissingFiles(missing));
    }
    for (name, hash) in packages::find(app, client, &request.packages).await? {
        let bytes = app.storage.use_file(hash, client.owner()).await?;
        found.files.insert(hash, bytes.unwrap_or_default());
        found.packages.insert(name, hash);
    }
    if let Some(dataset) = request.items {
        let view = app.storage.dataset(dataset).await?;
        let view = view.ok_or_else(|| {
            ApiError::BadRequest(format!(
                "Dataset {dataset} was not found; upload the data with POST /api/datasets first."
            ))
        })?;
        found.data = Some((view.items, view.bytes));
    }
    if let Source::File(hash) = request.source
        && request.language != Language::Wasm
    {
        found.code = Some(read_program(app, hash).await?);
    }
    Ok(found)
}

async fn read_program(app: &App, hash: Digest32) -> Result<String, ApiError> {
    let storage = app.storage.clone();
    let read = tokio::task::spawn_blocking(move || {
        let mut bytes = Vec::new();
        let file = storage.open_file(hash)?;
        file.take(MAX_PROGRAM_BYTES + 1).read_to_end(&mut bytes)?;
        std::io::Result::Ok(bytes)
    });
    let bytes = read.await.map_err(|_| ApiError::Internal)?;
    let bytes = bytes.map_err(|error| {
        tracing::error!(%hash, %error, "cannot read a stored program");
        ApiError::Internal
    })?;
    if bytes.len() as u64 > MAX_PROGRAM_BYTES {
        return Err(ApiError::BadRequest(format!(
            "The program exceeds {MAX_PROGRAM_BYTES} bytes; pass large data as 'files' instead."
        )));
    }
    let text = String::from_utf8(bytes).map_err(|_| {
        ApiError::BadRequest("The program is not valid UTF-8. Save it as UTF-8.".into())
    })?;
    let text = text.strip_prefix('\u{feff}').unwrap_or(&text);
    if text.trim().is_empty() {
        return Err(ApiError::BadRequest("The program is empty.".into()));
    }
    Ok(text.to_owned())
}
