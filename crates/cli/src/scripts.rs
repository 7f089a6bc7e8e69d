//! The scripts of the Python and JavaScript clients, for the commands that list, cancel or explain jobs.

use http_api::{CallCounts, ScriptReport, SessionView};
use sdk::{CallError, Client};
use shared::ids::ClientSessionId;

use crate::listing::{aligned, time_left_cell};
use crate::terminal::key_column::KeyColumn;
use crate::terminal::output;

pub(crate) const COUNT_HEADERS: [&str; 5] = ["CALLS", "RUNNING", "DONE", "RAISED", "CANCELLED"];

/// Returns `None` if `id` is not that of a script. It may then be a job's.
pub(crate) fn find(client: &Client, id: &str) -> Result<Option<SessionView>, CallError> {
    id.parse::<ClientSessionId>()
        .map_or(Ok(None), |id| client.session(id))
}

pub(crate) fn have_job(scripts: &[ScriptReport], job: &str) -> bool {
    job.parse()
        .is_ok_and(|id| scripts.iter().any(|it| it.has_job(id)))
}

pub(crate) fn count_cells(calls: CallCounts) -> Vec<String> {
    [
        calls.submitted,
        calls.running,
        calls.done,
        calls.raised,
        calls.cancelled,
    ]
    .map(|it| it.to_string())
    .into()
}

/// Returns no lines if there are no scripts.
pub(crate) fn table(scripts: &[ScriptReport], keys: KeyColumn) -> Vec<String> {
    let header = ["SCRIPT", "NAME", "STATE"].into_iter().chain(COUNT_HEADERS);
    let header = header.chain(keys.header());
    let header = scripts.first().map(|_| header.map(str::to_owned).collect());
    let rows = scripts.iter().map(|it| {
        let mut cells = vec![
            it.id.to_string(),
            output::one_line(&it.name),
            output::api_name(it.status),
        ];
        cells.extend(count_cells(it.calls));
        cells.extend(keys.cell(it.key.as_deref()));
        cells.push(time_left_cell(it.time_left_ms));
        cells.push(it.condition.remarks().join("; "));
        cells
    });
    aligned(&header.into_iter().chain(rows).collect::<Vec<_>>())
}
