//! Job submission.

use axum::Json;
use axum::extract::State;
use axum::http::StatusCode;
use http_api::validation::{parse_add, parse_run_js};
use http_api::{AddCreated, ControlState, JobCreated, JobStatus};
use serde::Serialize;
use shared::ids::{ClientSessionId, JobId};
use shared::job::{JobSpec, Program, advice, downgrade};
use shared::plan::Plan;
use store::blobs::ReadableFiles;
use store::{NewJob, ReusedResults, Reusing, random};

use super::{checking, misspelt};
use crate::api::idempotency::{Origin, Submission};
use crate::api::{groups, run_to_completion};
use crate::app::App;
use crate::dispatch::{JobPermit, ReadyJob};
use crate::http::problem::ApiError;

/// `POST /api/jobs`
pub(crate) async fn submit_add(
    State(app): State<App>,
    Submission { body, origin, .. }: Submission,
) -> Result<(StatusCode, Json<AddCreated>), ApiError> {
    groups::check_not_ignored(&app, &body).await?;
    let created = |job_id, status| AddCreated { job_id, status };
    let spec = parse_add(&body)?;
    accept(&app, origin, spec, &ReadableFiles::default(), None, created).await
}

/// `POST /api/jobs/run-js`
pub(crate) async fn submit_run_js(
    State(app): State<App>,
    Submission { body, origin, .. }: Submission,
) -> Result<(StatusCode, Json<JobCreated>), ApiError> {
    let limits = app.jobs.limits();
    let seed = u64::from_le_bytes(random::bytes());
    let mut spec = parse_run_js(&body, &limits, seed)?;
    groups::check_not_ignored(&app, &body).await?;
    let unchecked = checking::of_unchanged(&app, &spec).map(str::to_owned);
    let notes = [
        adjust(&app, &mut spec).await?,
        misspelt::note(&body),
        unchecked,
    ];
    let notes: Vec<String> = notes.into_iter().flatten().collect();
    let note = (!notes.is_empty()).then(|| notes.join(" "));
    let execution_model = spec.plan().into();
    let created = move |job_id, status| JobCreated {
        job_id,
        status,
        control_state: ControlState::Running,
        execution_model,
        note: note.clone(),
    };
    accept(&app, origin, spec, &ReadableFiles::default(), None, created).await
}

/// Adapts a script's sharding to the cluster's current capacity. Returns a note for the submitter, if any.
async fn adjust(app: &App, spec: &mut JobSpec) -> Result<Option<String>, ApiError> {
    let Some(run) = spec.script_mut() else {
        return Ok(None);
    };
    let capacity = app
        .node_client
        .with_capacity(app.dispatch.capacity().await?);
    Ok(downgrade(run, capacity).or_else(|| advice(run.sharding()?, capacity, app.jobs.fan_out())))
}

/// Stores a job and passes it to the dispatcher. `respond` builds the response from its id and status.
pub(super) async fn accept<T: Serialize + Send + 'static>(
    app: &App,
    origin: Origin,
    spec: JobSpec,
    files: &ReadableFiles,
    reused: Option<ReusedResults>,
    respond: impl Fn(JobId, JobStatus) -> T + Send + 'static,
) -> Result<(StatusCode, Json<T>), ApiError> {
    // Workers may fetch whatever a stored job needs, so no hash may enter one unchecked.
    for hash in spec.program().into_iter().flat_map(Program::needed_files) {
        files.get(hash)?;
    }
    groups::check_exists(app, spec.access()).await?;
    let claim = app.client_keys.claim_to_submit(origin.client.owner());
    app.storage.admit_job(&claim.key, &*app.client_keys).await?;
    let permit = app.dispatch.for_key(claim).reserve(&spec).await?;
    let app = app.clone();
    run_to_completion(async move {
        let (id, plan) = (new_id(&origin.client.owner(), &spec), spec.plan());
        let stored_status = JobStatus::unfinished(plan, false);
        let idempotency = origin.record(StatusCode::CREATED, &respond(id, stored_status));
        // A retry replays the stored response, so this one must report the same status rather than a later one.
        let replayed_status = idempotency.as_ref().map(|_| stored_status);
        let is_shared = app.store.may_be_shared();
        let high_water = match is_shared {
            // Claim at most one shard for each of this node's slots, and leave other nodes their shares.
            true => {
                let own = app.dispatch.capacity().await?;
                let all = app.node_client.with_capacity(own).slots.max(1);
                (plan.total_shards().min(all) * own.slots).div_ceil(all)
            }
            false => app.scheduler.first_high_water(plan.total_shards()),
        };
        let job = NewJob {
            job: id,
            owner: origin.client.owner(),
            idempotency,
            created_at: app.clock.wall(),
            high_water,
            is_acknowledged: origin.acknowledges,
            spec,
        };
        let status = match insert(&app, job, reused).await? {
            Some(job) => hand_over(&app, permit, job, plan).await,
            None => JobStatus::Done,
        };
        let response = respond(id, replayed_status.unwrap_or(status));
        Ok((StatusCode::CREATED, Json(response)))
    })
    .await
}

fn new_id(owner: &str, spec: &JobSpec) -> JobId {
    let id = JobId::from_random(random::bytes());
    let session = spec.program().and_then(|it| it.session.as_ref());
    session.map_or(id, |it| {
        id.in_script(ClientSessionId::of(owner, it).script())
    })
}

/// Stores a job. Returns `None` if it has ended already, because all its results were reused.
async fn insert(
    app: &App,
    job: NewJob,
    reused: Option<ReusedResults>,
) -> Result<Option<ReadyJob>, ApiError> {
    let Some(reused) = reused else {
        app.store.insert_job(job.clone()).await?;
        return Ok(Some(ReadyJob::submitted(job, app.store.may_be_shared())));
    };
    match app.store.insert_reusing(job, reused).await? {
        Reusing::Unfinished(job) => Ok(Some(ReadyJob::reopened(*job))),
        Reusing::Done => Ok(None),
        Reusing::EarlierChanged => Err(ApiError::Conflict(
            "The job to reuse was just deleted or retried; submit again.",
        )),
    }
}

/// Passes a stored job to the dispatcher and returns its status.
pub(super) async fn hand_over(
    app: &App,
    permit: JobPermit,
    job: ReadyJob,
    plan: Plan,
) -> JobStatus {
    // The dataset may have been uploaded to another node.
    app.storage.bring_items(job.spec()).await;
    let view = permit.submit(job).await;
    let is_started = view.is_some_and(|view| view.progress.started);
    JobStatus::unfinished(plan, is_started)
}
