//! Submission of programs, with the files and dataset that they reference.

use std::collections::HashMap;

use axum::Json;
use axum::extract::{Query, State};
use axum::http::StatusCode;
use http_api::validation::{Found, ProgramRequest, Source};
use http_api::{ControlState, JobCreated, shared_generator};
use serde_json::Value;
use shared::job::JobSpec;
use shared::language::Language;
use shared::limits::MAX_PROGRAM_BYTES;
use store::blobs::{ReadableFile, ReadableFiles, Reader};
use store::random;

use super::results::flag;
use super::submit::accept;
use super::{
    absent_columns, checking, data_limits, doubts, long_integers, missing_inputs, reuse,
    stored_file, typed_names,
};
use crate::api::extract::ApiClient;
use crate::api::idempotency::{Origin, Submission};
use crate::api::{packages, retention};
use crate::app::App;
use crate::http::problem::ApiError;

/// `POST /api/jobs/run`
pub(crate) async fn submit_program(
    State(app): State<App>,
    Query(query): Query<HashMap<String, String>>,
    Submission {
        body,
        bytes,
        mut origin,
    }: Submission,
) -> Result<(StatusCode, Json<JobCreated>), ApiError> {
    long_integers::check_submission(&bytes)?;
    let request = ProgramRequest::read(&body, &app.jobs.limits())?;
    origin.acknowledges = flag(&query, "acknowledge")?;
    // Results are acknowledged by their order of arrival, which only collected results that devices have sent have.
    if origin.acknowledges
        && (request.items.is_none() || request.reuse.is_some() || !body["reducer"].is_null())
    {
        return Err(ApiError::BadRequest(
            "acknowledge=1 needs items, and takes neither reducer nor reuse.".into(),
        ));
    }
    submit(&app, origin, &body, request).await
}

/// Stores and starts a program. `request` must have been parsed from `body`.
pub(super) async fn submit(
    app: &App,
    origin: Origin,
    body: &Value,
    request: ProgramRequest,
) -> Result<(StatusCode, Json<JobCreated>), ApiError> {
    if request.language.needs_runtime() && app.pages.runtimes().of(request.language).is_none() {
        return Err(ApiError::BadRequest(
            "This server's pages lack Python; build them with `cargo xtask wasm`.".into(),
        ));
    }
    let (found, files) = find(app, &origin.client, body, &request).await?;
    let file_bytes: u64 = found.files.values().sum();
    let seed = u64::from_le_bytes(random::bytes());
    let earlier = request.reuse.clone();
    let mut program = request.into_program(found, &app.jobs.limits(), seed)?;
    let (wheels, others) = program.file_bytes();
    let notes = [
        checking::of_program(app, body, &mut program).map(str::to_owned),
        data_limits::note(app, &program, file_bytes.saturating_sub(wheels + others)).await?,
    ];
    // After `checking`, which may require checks that the request does not ask for.
    let (reused, reuse_note) = match earlier {
        Some((jobs, ranges)) => {
            let earlier = (&jobs[..], files.get(ranges)?);
            let (reused, note) =
                reuse::plan(app, &origin.client.owner(), earlier, &program).await?;
            (reused, Some(note))
        }
        None => (None, None),
    };
    let note = [reuse_note]
        .into_iter()
        .chain(notes)
        .flatten()
        .reduce(|all, note| format!("{all} {note}"));
    let execution_model = program.run.plan.into();
    let created = move |job_id, status| JobCreated {
        job_id,
        status,
        control_state: ControlState::Running,
        execution_model,
        note: note.clone(),
    };
    let spec = JobSpec::Program(Box::new(program));
    accept(app, origin, spec, &files, reused, created).await
}

/// Looks up the files, packages and dataset that a request references.
async fn find(
    app: &App,
    client: &ApiClient,
    body: &Value,
    request: &ProgramRequest,
) -> Result<(Found, ReadableFiles), ApiError> {
    let reader = Reader::NewJob(client.owner());
    let files = app.storage.require_files(request.hashes(), &reader).await;
    let mut files =
        files.map_err(|error| missing_inputs::name_files(app, error, &request.files))?;
    let mut found = Found::default();
    packages::find(app, client, &request.packages, &mut found, &mut files).await?;
    found.files = files.sizes();
    if let Source::File(hash) = request.source
        && request.language != Language::Wasm
    {
        found.code = Some(read_program(files.get(hash)?, request.language).await?);
    }
    let code = match &request.source {
        Source::Code(code) => code,
        Source::File(_) => found.code.as_deref().unwrap_or_default(),
    };
    typed_names::check_arguments(body, request.language, code)?;
    if request.language == Language::Javascript
        && (request.items.is_some() || !body["units"].is_null())
        && let Some(refusal) = shared_generator::refusal(code)
    {
        return Err(ApiError::BadRequest(format!("{refusal}.")));
    }
    if let Some(dataset) = request.items {
        let view = app.storage.dataset(dataset, client.viewer()).await?;
        let view = view.ok_or_else(|| {
            ApiError::BadRequest(format!(
                "Dataset {dataset} was not found; upload the data with POST /api/datasets first. {}",
                retention::of_uploads(app)
            ))
        })?;
        missing_inputs::check_items(app, dataset).await?;
        doubts::check(&view, body, request.language, code)?;
        typed_names::check_grid(&view, body, request.language, code)?;
        absent_columns::check(&view, request.language, code)?;
        found.data = Some((view.items, view.bytes));
    }
    Ok((found, files))
}

async fn read_program(file: &ReadableFile, language: Language) -> Result<String, ApiError> {
    let bytes = stored_file::read(file, MAX_PROGRAM_BYTES).await?;
    let bytes = bytes.ok_or_else(|| {
        ApiError::BadRequest(format!(
            "The program exceeds {MAX_PROGRAM_BYTES} bytes; pass large data as 'files' instead."
        ))
    })?;
    let text = match language {
        Language::Python => http_api::encoding::python_source(&bytes),
        Language::Javascript | Language::Wasm => http_api::encoding::text(&bytes),
    };
    let text =
        text.map_err(|error| ApiError::BadRequest(format!("Cannot read the program: {error}.")))?;
    if text.trim().is_empty() {
        return Err(ApiError::BadRequest("The program is empty.".into()));
    }
    Ok(text)
}
