//! The JOB argument: an id, the start of one, a name, or `last`.

use sdk::Client;
use sdk::views::JobView;
use shared::ids::{ClientSessionId, JobId};

use super::settings::ServerArgs;
use crate::terminal::failure::Failure;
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

/// The handling of a name that several jobs have.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Namesakes {
    /// Take the newest. The key's own jobs come first, so that another key cannot take a name over.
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
    if namesakes == Namesakes::Newest {
        for mine in ["1", "0"] {
            if let Some(job) = find(client, &[("q", typed), ("mine", mine)], 1, has_name)?.pop() {
                return Ok(job.job_id);
            }
        }
    }
    let prefix = typed.to_lowercase();
    let matches = |job: &JobView| {
        has_name(job) || (prefix.len() >= MIN_PREFIX_CHARS && job.job_id.starts_with(&prefix))
    };
    let shown = output::one_line(typed);
    match find(client, &[("q", typed)], MAX_MATCHES, matches)?.as_slice() {
        [job] => Ok(job.job_id.clone()),
        [] => Err(Failure::message(format!(
            "'{shown}' is neither the name of a job nor four or more characters of its id; `cluster jobs` lists them"
        ))),
        jobs => {
            let lines = jobs.iter().map(|job| {
                let since = job.created_at.map(String::from).unwrap_or_default();
                output::one_line(&format!(
                    "{}  since {since}  {}",
                    job.job_id,
                    job.status.word(job.control_state)
                ))
            });
            Err(Failure::message(format!(
                "'{shown}' matches several jobs; give one of their ids:\n{}",
                Vec::from_iter(lines).join("\n")
            )))
        }
    }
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
