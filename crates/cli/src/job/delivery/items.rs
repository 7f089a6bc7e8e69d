//! A job's items, fetched from its dataset page by page.

use sdk::Client;
use serde_json::value::RawValue;
use shared::api::TaskView;

use crate::terminal::failure::Failure;

/// Items per request.
const PAGE: u64 = 1000;

pub(super) struct Items<'c> {
    client: &'c Client,
    job: String,
    dataset: Option<String>,
    first: u64,
    page: Vec<Box<RawValue>>,
}

impl<'c> Items<'c> {
    pub(super) fn of(client: &'c Client, job: &str) -> Result<Self, Failure> {
        Ok(Self {
            client,
            job: job.to_owned(),
            dataset: dataset_of(client, job)?,
            first: 0,
            page: Vec::new(),
        })
    }

    /// Returns the JSON text of the item at `index`; `null` if the job has no dataset.
    pub(super) fn get(&mut self, index: u64) -> Result<&str, Failure> {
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
