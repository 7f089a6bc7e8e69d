//! A job's items, fetched from its dataset page by page.

use sdk::Client;
use serde_json::Value;
use shared::api::{DatasetItems, JobState, TaskView};

use crate::terminal::failure::Failure;

/// Items per request.
const PAGE: u64 = 1000;

pub(super) struct Items<'c> {
    client: &'c Client,
    dataset: Option<String>,
    first: u64,
    page: Vec<Value>,
}

impl<'c> Items<'c> {
    pub(super) fn of(client: &'c Client, job: &str) -> Result<Self, Failure> {
        Ok(Self {
            client,
            dataset: dataset_of(client, job)?,
            first: 0,
            page: Vec::new(),
        })
    }

    /// Returns the item at `index`; `Null` if the job has no dataset.
    pub(super) fn get(&mut self, index: u64) -> Result<&Value, Failure> {
        if self.in_page(index).is_none()
            && let Some(dataset) = &self.dataset
        {
            let page: DatasetItems = self.client.dataset_items(dataset, index, PAGE)?;
            let items = page.items.iter().map(|it| serde_json::from_str(it.get()));
            self.page = items.map(Result::unwrap_or_default).collect();
            self.first = index;
        }
        Ok(self.in_page(index).unwrap_or(&Value::Null))
    }

    fn in_page(&self, index: u64) -> Option<&Value> {
        let position = index.checked_sub(self.first)?;
        self.page.get(usize::try_from(position).ok()?)
    }
}

/// Returns the id of a job's dataset, if it has one.
pub(crate) fn dataset_of(client: &Client, job: &str) -> Result<Option<String>, Failure> {
    Ok(match client.job::<JobState>(job)?.task {
        TaskView::RunJs(task) => task.items,
        TaskView::Add { .. } => None,
    })
}
