//! Item names, fetched from the job's dataset page by page.

use sdk::Client;
use serde_json::Value;
use shared::api::{DatasetItems, JobState, TaskView};

use crate::failure::Failure;

/// Items that are read at a time.
const PAGE: u64 = 1000;

/// Asks the server for a page of items where it needs one.
pub(super) struct Names<'c> {
    client: &'c Client,
    dataset: Option<String>,
    first: u64,
    page: Vec<Option<String>>,
}

impl<'c> Names<'c> {
    pub(super) fn of(client: &'c Client, job: &str) -> Result<Self, Failure> {
        let state: JobState = client.job(job)?;
        Ok(Self {
            client,
            dataset: match state.task {
                TaskView::RunJs(task) => task.items,
                TaskView::Add { .. } => None,
            },
            first: 0,
            page: Vec::new(),
        })
    }

    /// The member `name` of an item, else its number.
    pub(super) fn get(&mut self, index: u64) -> Result<String, Failure> {
        Ok(self.name(index)?.unwrap_or_else(|| index.to_string()))
    }

    /// The member `name` of an item.
    pub(super) fn name(&mut self, index: u64) -> Result<Option<String>, Failure> {
        if self.in_page(index).is_none()
            && let Some(dataset) = &self.dataset
        {
            let items: DatasetItems = self.client.dataset_items(dataset, index, PAGE)?;
            self.page = items.items.iter().map(|item| name_of(item.get())).collect();
            self.first = index;
        }
        Ok(self.in_page(index).cloned().flatten())
    }

    fn in_page(&self, index: u64) -> Option<&Option<String>> {
        let destination = index.checked_sub(self.first)?;
        self.page.get(usize::try_from(destination).ok()?)
    }
}

fn name_of(item: &str) -> Option<String> {
    let item: Value = serde_json::from_str(item).ok()?;
    Some(item.get("name")?.as_str()?.to_owned())
}
