//! The cluster side of a benchmark, which uses only the public API.

use std::time::Instant;

use http_api::{ReducerView, RunJsRequest};
use sdk::views::{JobWithResult, RunView, WorkerListView};
use sdk::{Client, JobAction, PollOptions};
use serde_json::Value;
use shared::plan::{Plan, Sharding};
use shared::reduce::Parameter;

use super::job::{Job, Outcome, Side};
use super::options::Options;
use crate::connection::secret_search::SecretSearch;
use crate::job::polling::{self, OnOutage};
use crate::terminal::failure::Failure;
use crate::terminal::output;
use crate::terminal::progress::Progress;

/// A server with its connected workers.
#[derive(Debug)]
pub(super) struct Cluster {
    client: Client,
    devices: u64,
    slots: u64,
    is_sharded: bool,
    poll: PollOptions,
}

impl Cluster {
    /// Counts the connected workers and their slots. Fails if there are none.
    pub(super) fn open(client: Client, options: &Options) -> Result<Self, Failure> {
        let workers = workers(&client)?;
        let (devices, slots) = (workers.count, workers.total_slots);
        if workers.workers.iter().any(|it| it.in_flight_count > 0) {
            output::err("Note: the cluster works on other jobs, too, which makes it look slower");
        }
        let is_sharded = options.is_sharded && slots > 1;
        if options.is_sharded && !is_sharded {
            output::err("Note: the cluster has one slot, so jobs run as a whole, here and there");
        }
        Ok(Self {
            client,
            devices,
            slots,
            is_sharded,
            poll: PollOptions {
                limit: options.limit,
                pause: options.poll,
                listens_from: None,
            },
        })
    }

    pub(super) fn is_sharded(&self) -> bool {
        self.is_sharded
    }

    fn request(&self, job: &Job<'_>) -> Result<RunJsRequest, Failure> {
        let mut args = job.args();
        let mut request = RunJsRequest::new(job.code);
        request.timeout_ms = u64::try_from(self.poll.limit.as_millis()).ok();
        if self.is_sharded {
            let sharding = Sharding::new(job.size.units, job.size.units_per_shard);
            let sharding = sharding.map_err(|error| Failure::message(error.to_string()))?;
            request.plan = Some(Plan::Sharded(sharding));
            // If workers leave, a downgrade to a single run would measure a different job.
            request.allow_downgrade = Some(false);
            let fields = Parameter::Texts(job.preset.sum_fields.clone());
            request.reducer = Some(ReducerView::new("sum").with("fields", fields));
        } else {
            args.insert("units".into(), job.size.units.into());
            args.insert("offset".into(), 0.into());
            request.plan = Some(Plan::Single);
        }
        request.args = Some(Value::Object(args).into());
        Ok(request)
    }

    /// Waits until the job has succeeded or failed, and returns its final state.
    fn ended(&self, id: &str, name: &str, progress: &Progress) -> Result<JobWithResult, Failure> {
        let mut waiting = String::new();
        let on_state = |state: &JobWithResult| {
            let state = &state.parsed;
            let blocked = state.waiting.as_ref();
            waiting = blocked.map_or_else(String::new, |what| format!(", waiting: {what}"));
            let status = match state.task.shards {
                Some(shards) => format!("{} of {} shards", shards.completed, shards.total),
                None => output::api_name(state.status),
            };
            progress.say(&format!("cluster {name}: {status}{waiting}"));
        };
        let options = (self.poll, OnOutage::Report);
        let ended = polling::until_ended(&self.client, id, options, progress, on_state)?;
        ended.ok_or_else(|| {
            let limit = self.poll.limit.as_millis();
            let waiting = output::one_line(&waiting);
            Failure::message(format!(
                "Timed out after {limit} ms waiting for {name} in the cluster{waiting}"
            ))
        })
    }

    /// Returns the job's duration by the server's clock, which excludes polling delay.
    fn seconds(&self, id: &str) -> Option<f64> {
        let jobs = self.client.job_metrics().ok()?.parsed.runtime.jobs;
        let job = jobs.iter().find(|job| job.job_id == id)?;
        Some(job.updated_at?.0.since(job.created_at.0) as f64 / 1000.0)
    }
}

/// Returns the worker list. Fails if no worker is connected.
fn workers(client: &Client) -> Result<WorkerListView, Failure> {
    let workers = client.workers()?.parsed;
    if workers.count > 0 {
        return Ok(workers);
    }
    Err(Failure::message(format!(
        "No device is connected to {host}. With an admin key, `cluster invite --host {host} --qr` makes a link for devices to \
         join by; --mode local measures this machine alone.",
        host = client.host()
    )))
}

impl Side for Cluster {
    fn name(&self) -> &'static str {
        "cluster"
    }

    fn about(&self) -> String {
        let (host, devices, slots) = (self.client.host(), self.devices, self.slots);
        let devices = match devices {
            1 => "one device".to_owned(),
            devices => format!("{devices} devices"),
        };
        let how = match self.is_sharded {
            true => format!("with {slots} slots"),
            false => "of which one runs a job as a whole".to_owned(),
        };
        format!("{host}, {devices} {how}")
    }

    fn slots(&self) -> u64 {
        if self.is_sharded { self.slots } else { 1 }
    }

    fn run(&mut self, job: &Job<'_>, progress: &Progress) -> Result<Outcome, Failure> {
        let name = &job.preset.name;
        let failed = |why: &str| {
            let why = output::one_line(why);
            Failure::message(format!("{name} in the cluster: {why}"))
        };
        let request = self.request(job)?;
        SecretSearch::new(Some(self.client.key())).check_request(&request)?;
        let started = Instant::now();
        let created = self.client.run_js(&request);
        let created = created.map_err(|error| failed(&error.to_string()))?;
        let id = &created.job_id;
        let state = self.ended(id, name, progress).inspect_err(|_| {
            // Cancel the abandoned job to free the workers.
            let _ = self.client.control_job(id, JobAction::Cancel);
        })?;
        let watched = started.elapsed().as_secs_f64();
        if let Some(error) = &state.parsed.error {
            return Err(failed(error));
        }
        let run = RunView::of(state.result());
        if let Some(run) = run.as_ref().filter(|run| !run.ok) {
            return Err(failed(
                run.error.as_ref().map_or("it failed", |it| &it.message),
            ));
        }
        let returned = run.map_or_default(|run| run.return_value);
        let numbers = state.aggregate().unwrap_or(&returned);
        let numbers: Value =
            serde_json::from_str(numbers.get()).map_err(|error| failed(&error.to_string()))?;
        Ok(Outcome {
            seconds: self.seconds(id).unwrap_or(watched),
            sums: job.sums(&numbers)?,
        })
    }

    fn recover(&mut self) -> Result<(), Failure> {
        workers(&self.client).map(drop)
    }
}
