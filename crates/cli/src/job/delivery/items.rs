//! A job's items, fetched from its dataset page by page.

use http_api::TaskView;
use sdk::{CallError, Client};
use serde_json::value::RawValue;

use crate::terminal::failure::Failure;
use crate::terminal::output;

/// Items per request.
const PAGE: u64 = 1000;

pub(crate) struct Items<'c> {
    client: &'c Client,
    job: String,
    dataset: Option<String>,
    first: u64,
    page: Vec<Box<RawValue>>,
    /// The server's explanation, if the job's dataset no longer exists.
    gone: Option<String>,
}

impl<'c> Items<'c> {
    /// Fetches the first item, which shows whether the dataset still exists.
    pub(crate) fn of(client: &'c Client, job: &str) -> Result<Self, Failure> {
        let mut items = Self {
            client,
            job: job.to_owned(),
            dataset: dataset_of(client, job)?,
            first: 0,
            page: Vec::new(),
            gone: None,
        };
        if let Some(dataset) = &items.dataset {
            match client.job_items(job, dataset, 0, 1) {
                Err(error @ CallError::Rejected { status, .. })
                    if status == 404 && !error.is_wrong_base_path() =>
                {
                    (items.dataset, items.gone) = (None, Some(error.to_string()));
                }
                page => items.page = page?.items,
            }
        }
        Ok(items)
    }

    pub(crate) const fn are_gone(&self) -> bool {
        self.gone.is_some()
    }

    /// Says why the results have only their indexes, if that is so.
    pub(crate) fn note_if_gone(&self) {
        if let Some(reason) = &self.gone {
            output::err(&output::one_line(&format!(
                "Note: the job's input is gone, so each result has only its item's index. {reason}"
            )));
        }
    }

    /// Returns the JSON text of the item at `index`; `null` if the job has no dataset, or that is gone.
    pub(crate) fn get(&mut self, index: u64) -> Result<&str, Failure> {
        if self.in_page(index).is_none()
            && let Some(dataset) = &self.dataset
        {
            let page = self.client.job_items(&self.job, dataset, index, PAGE)?;
            self.page = page.items;
            self.first = index;
        }
        Ok(self.in_page(index).map_or("null", RawValue::get))
    }

    fn in_page(&self, index: u64) -> Option<&RawValue> {
        let position = index.checked_sub(self.first)?;
        self.page
            .get(usize::try_from(position).ok()?)
            .map(Box::as_ref)
    }
}

/// Returns the id of a job's dataset, if it has one.
pub(crate) fn dataset_of(client: &Client, job: &str) -> Result<Option<String>, Failure> {
    Ok(match client.job(job)?.task {
        TaskView::RunJs(task) => task.items,
        TaskView::Add { .. } => None,
    })
}
