//! Searches in all of a server's jobs and scripts.
//!
//! One request examines a bounded number of them. It returns a cursor even if it has found nothing, so a search goes on
//! until its page is full or the list ends.

use http_api::SessionList;
use sdk::views::{JobListView, WithJson};
use sdk::{CallError, Client};

/// The server's default page size.
const PAGE_ROWS: usize = 50;

type Filters<'f> = [(&'f str, &'f str)];

/// Returns the newest page of the jobs that pass `filters`, as if one response had them all.
pub(crate) fn jobs(
    client: &Client,
    filters: &Filters<'_>,
) -> Result<WithJson<JobListView>, CallError> {
    let mut all = client.jobs(filters)?;
    while let Some(rest) = Rest::of(all.parsed.jobs.len(), all.parsed.next.as_ref()) {
        let mut page = client.jobs(&rest.query(filters))?;
        all.parsed.jobs.append(&mut page.parsed.jobs);
        all.parsed.next = page.parsed.next;
        all.json["next"] = page.json["next"].take();
        if let Some((jobs, more)) = all.json["jobs"]
            .as_array_mut()
            .zip(page.json["jobs"].as_array_mut())
        {
            jobs.append(more);
        }
    }
    Ok(all)
}

/// The same for scripts.
pub(crate) fn scripts(client: &Client, filters: &Filters<'_>) -> Result<SessionList, CallError> {
    let mut all = client.sessions(filters)?;
    while let Some(rest) = Rest::of(all.sessions.len(), all.next.as_ref()) {
        let mut page = client.sessions(&rest.query(filters))?;
        all.sessions.append(&mut page.sessions);
        all.next = page.next;
    }
    Ok(all)
}

/// The request for the rows that a page still lacks.
struct Rest {
    limit: String,
    after: String,
}

impl Rest {
    fn of(found: usize, next: Option<&String>) -> Option<Self> {
        next.filter(|_| found < PAGE_ROWS).map(|next| Self {
            limit: (PAGE_ROWS - found).to_string(),
            after: next.clone(),
        })
    }

    fn query<'q>(&'q self, filters: &Filters<'q>) -> Vec<(&'q str, &'q str)> {
        [filters, &[("limit", &self.limit), ("after", &self.after)]].concat()
    }
}
