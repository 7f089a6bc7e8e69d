//! The JOB argument: an id, the start of one, a name, or `last`.

use sdk::Client;
use sdk::views::JobView;
use shared::ids::{ClientSessionId, JobId};

use super::settings::ServerArgs;
use crate::terminal::failure::Failure;
use crate::terminal::key_column::KeyColumn;
use crate::terminal::output;

const LAST: &str = "last";
const MIN_PREFIX_CHARS: usize = 4;
/// The most matches that an error lists.
const MAX_MATCHES: usize = 20;

#[derive(Debug, clap::Args)]
pub(crate) struct JobArgs {
    /// Job id or its start, job name, or last for this key's newest job (required)
    pub(crate) job: Option<String>,
    #[command(flatten)]
    pub(crate) server: ServerArgs,
}

/// The handling of a name that several jobs have. The jobs of other keys count only if the caller's key has no job of
/// that name, so that another key can neither take a name over nor make it ambiguous.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Namesakes {
    /// Take the newest.
    Newest,
    /// Fail, because the command cannot be undone.
    Refuse,
}

impl JobArgs {
    /// Connects to the server, and returns the id of the job or script.
    pub(crate) fn resolve(&self, namesakes: Namesakes) -> Result<(Client, String), Failure> {
        let typed = self.job.as_deref().filter(|it| !it.is_empty());
        let typed = typed.ok_or_else(|| {
            Failure::usage("Missing JOB, the id of a job; `cluster jobs` lists them")
        })?;
        let client = self.server.client()?;
        let id = match typed.parse::<JobId>().is_ok() || typed.parse::<ClientSessionId>().is_ok() {
            true => typed.to_owned(),
            false => look_up(&client, typed, namesakes)?,
        };
        Ok((client, id))
    }
}

fn look_up(client: &Client, typed: &str, namesakes: Namesakes) -> Result<String, Failure> {
    if typed == LAST {
        let newest = find(client, &[("mine", "1")], 1, |_| true)?.pop();
        return newest
            .map(|it| it.job_id)
            .ok_or_else(|| Failure::message("This key has no jobs"));
    }
    let has_name = |job: &JobView| job.task.name.as_deref() == Some(typed);
    let named = |mine, most| find(client, &[("q", typed), ("mine", mine)], most, has_name);
    let mut jobs = match namesakes {
        Namesakes::Newest => named("1", 1)?,
        Namesakes::Refuse => named("1", MAX_MATCHES)?,
    };
    if jobs.is_empty() && namesakes == Namesakes::Newest {
        jobs = named("0", 1)?;
    }
    if jobs.is_empty() {
        let prefix = typed.to_lowercase();
        let matches = |job: &JobView| {
            has_name(job) || (prefix.len() >= MIN_PREFIX_CHARS && job.job_id.starts_with(&prefix))
        };
        jobs = find(client, &[("q", typed)], MAX_MATCHES, matches)?;
    }
    let shown = output::one_line(typed);
    match jobs.as_slice() {
        [job] => Ok(job.job_id.clone()),
        [] => Err(Failure::message(format!(
            "'{shown}' is neither the name of a job nor four or more characters of its id; `cluster jobs` lists those that the server still keeps (RESULT_RETENTION_DAYS)"
        ))),
        jobs => Err(Failure::message(format!(
            "'{shown}' matches several jobs; give one of their ids:\n{}",
            describe(jobs)
        ))),
    }
}

/// Returns a line for each job, with what tells it from the others.
fn describe(jobs: &[JobView]) -> String {
    let keys = KeyColumn::of(jobs.iter().map(|it| &it.key), &[]);
    let lines = jobs.iter().map(|job| {
        let since = job.created_at.map_or_default(String::from);
        let status = job.word();
        let key = keys.labelled_cell(job.key.as_deref());
        let line = format!("{}  since {since}  {status}  {key}", job.job_id);
        output::one_line(line.trim_end())
    });
    Vec::from_iter(lines).join("\n")
}

/// Returns the newest `most` jobs that pass both the server's `filters` and `matches`.
fn find(
    client: &Client,
    filters: &[(&str, &str)],
    most: usize,
    matches: impl Fn(&JobView) -> bool,
) -> Result<Vec<JobView>, Failure> {
    let (mut found, mut after) = (Vec::new(), None::<String>);
    loop {
        let cursor = after.as_deref().map(|it| ("after", it));
        let page = client.jobs(&[filters, cursor.as_slice()].concat())?.parsed;
        let missing = most - found.len();
        found.extend(page.jobs.into_iter().filter(&matches).take(missing));
        after = page.next;
        if after.is_none() || found.len() == most {
            return Ok(found);
        }
    }
}
