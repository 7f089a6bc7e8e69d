//! Route that returns a job's original request, for inspection or resubmission.

use std::collections::HashMap;

use axum::Json;
use axum::extract::rejection::PathRejection;
use axum::extract::{Path, Query, State};
use http_api::{Args, ReducerView, RedundancyName, Requires, RunRequest};
use shared::job::{CheckRule, JobSpec, PROGRAM_FILE, Program, Redundancy, RunJs, WHEELS};
use shared::language::Language;

use super::results::flag;
use super::{lookup, missing_inputs};
use crate::api::extract::ApiClient;
use crate::app::App;
use crate::http::problem::ApiError;

/// `GET /api/jobs/<id>/request`. With `?check=1`, it fails if the request names an input that is gone.
pub(crate) async fn request(
    State(app): State<App>,
    client: ApiClient,
    job: Result<Path<String>, PathRejection>,
    Query(query): Query<HashMap<String, String>>,
) -> Result<Json<RunRequest>, ApiError> {
    let job = lookup::visible_job(&app, &client, job).await?;
    let stored = app.store.job(job).await?.ok_or(ApiError::UnknownJob)?;
    if flag(&query, "check")? && !stored.spec.is_calls() {
        missing_inputs::check_job(&app, &stored).await?;
    }
    match &stored.spec {
        JobSpec::Add(_) => Err(ApiError::BadRequest(
            "An add job has no program; its operands are in the job's state.".into(),
        )),
        spec if spec.is_calls() => Err(ApiError::BadRequest(
            "This job holds function calls from a client program; run that program again instead."
                .into(),
        )),
        JobSpec::RunJs(run) => Ok(Json(of_script(run))),
        JobSpec::Program(program) => Ok(Json(of_program(program))),
    }
}

fn of_script(run: &RunJs) -> RunRequest {
    let sharding = run.sharding();
    let (random, deterministic) = run.random.api_form();
    RunRequest {
        language: Some(Language::Javascript),
        code: Some(run.code.as_str().to_owned()),
        args: Args::from_text(&run.args).ok(),
        units: sharding.map(|it| it.total_units()),
        units_per_shard: sharding.map(|it| it.units_per_shard()),
        timeout_ms: Some(run.timeout_ms),
        reducer: run.reducer.as_ref().map(ReducerView::from),
        seed: Some(run.seed.to_string()),
        random: Some(random),
        deterministic: deterministic.then_some(true),
        seed_by_item: run.random.is_by_item().then_some(true),
        priority: Some(run.policy.priority),
        on_shard_error: Some(run.policy.on_shard_error),
        speculation: Some(run.policy.speculation),
        max_failures: run.policy.max_failures,
        requires: run.access.group.clone().map(|group| Requires {
            group: Some(group),
            ..Requires::default()
        }),
        verify_on: run.access.verify_on.clone(),
        private: run.access.is_private.then_some(true),
        purpose: run.purpose.clone(),
        ..RunRequest::default()
    }
}

fn of_program(program: &Program) -> RunRequest {
    let mut request = with_checks(of_script(&program.run), program.redundancy);
    for (name, file) in &program.files {
        let hash = file.hash.to_string();
        if name == PROGRAM_FILE {
            request.code = None;
            request.command = http_api::validation::command_in(program.run.code.as_str());
            request.program = Some(hash);
        } else if name.starts_with(WHEELS) {
            request.packages.push(hash);
        } else {
            request.files.insert(name.clone(), hash);
        }
    }
    if let Some(data) = program.data {
        request.items = Some(data.dataset.to_string());
        (request.units, request.units_per_shard) = (None, None);
    }
    RunRequest {
        time_zone: program.time_zone.clone(),
        locale: program.locale.clone(),
        language: Some(program.language),
        name: Some(program.name.clone()),
        requires: Some(Requires {
            memory_mb: program.memory_mb,
            gpu: program.features.has_gpu(),
            features: program.features.wasm().collect(),
            other_machine: program.features.is_other_machine(),
            group: program.run.access.group.clone(),
        })
        .filter(|it| *it != Requires::default()),
        ..request
    }
}

fn with_checks(request: RunRequest, asked: Redundancy) -> RunRequest {
    let (redundancy, quorum, check_rate) = match asked.rule {
        CheckRule::None => return request,
        CheckRule::Quorum(count) => (RedundancyName::Quorum, Some(count), None),
        CheckRule::Adaptive(of_ten_thousand) => {
            let rate = f64::from(of_ten_thousand) / 10_000.0;
            (RedundancyName::Adaptive, None, Some(rate))
        }
    };
    RunRequest {
        redundancy: Some(redundancy),
        quorum,
        check_rate,
        tolerance: (asked.digits > 0).then(|| 10_f64.powi(-i32::from(asked.digits))),
        ..request
    }
}
