//! Signals for the form inputs. They outlive the forms, so the input survives another sign-in.

use std::sync::Arc;

use leptos::prelude::*;

use crate::api::Submission;
use crate::form::{Draft, Field, LoadedRequest, Source};
use crate::storage;
use crate::table::Table;

/// The fields of a job's forms, and which form is shown.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Inputs {
    pub(crate) kind: RwSignal<Submission>,
    /// The chosen file's dataset, once it is uploaded.
    pub(crate) table: RwSignal<Option<Arc<Table>>>,
    /// The chosen file, which is sent again when its reading options change.
    pub(crate) file: RwSignal<Option<web_sys::File>, LocalStorage>,
    /// The upload's progress or error, shown while there is no table.
    pub(crate) upload_status: RwSignal<String>,
    /// Whether the forms have received the job that the address names for cloning.
    pub(crate) is_cloned: RwSignal<bool>,
    /// The reason why that job could not be loaded.
    pub(crate) clone_error: RwSignal<Option<String>>,
    /// Says which inputs of that job are gone, until the user chooses another input.
    pub(crate) missing_inputs: RwSignal<Option<String>>,
    /// Generation counter of file selections. An upload that finishes for an older one is ignored.
    choices: RwSignal<u32>,
    fields: [RwSignal<String>; Field::ALL.len()],
}

impl Default for Inputs {
    /// Restores the draft from before a reload, or else starts with the example.
    fn default() -> Self {
        let draft = storage::load_draft().unwrap_or_default();
        Self {
            kind: RwSignal::default(),
            table: RwSignal::new(None),
            file: RwSignal::new_local(None),
            upload_status: RwSignal::default(),
            is_cloned: RwSignal::new(false),
            clone_error: RwSignal::new(None),
            missing_inputs: RwSignal::new(None),
            choices: RwSignal::new(0),
            fields: Field::ALL.map(|field| RwSignal::new(draft[field].clone())),
        }
    }
}

impl Inputs {
    pub(crate) fn field(self, field: Field) -> RwSignal<String> {
        self.fields[field as usize]
    }

    /// Returns all fields, and subscribes the calling view to them.
    pub(crate) fn draft(self) -> Draft {
        Draft::of(|field| self.field(field).get())
    }

    /// Returns all fields without subscribing to them.
    pub(crate) fn peek(self) -> Draft {
        untrack(|| self.draft())
    }

    /// Fills the matching form from a body of `POST /api/jobs/run`. Returns the dataset that it runs over, if any.
    pub(crate) fn load_request(self, request: &str) -> Option<Source> {
        let LoadedRequest { draft, source } = Draft::of_request(request)?;
        self.kind.set(if source.is_some() {
            // The current file was chosen for another program.
            self.clear_input();
            Submission::Items
        } else {
            Submission::Script
        });
        storage::save_draft(&draft);
        self.take(&draft);
        source.filter(|it| !it.dataset.is_empty())
    }

    /// Resets all forms to their defaults.
    pub(crate) fn forget(self) {
        self.kind.set(Submission::default());
        self.is_cloned.set(false);
        self.clear_input();
        self.take(&Draft::default());
    }

    /// Drops the chosen file or directory, also one that is still being uploaded.
    pub(crate) fn clear_input(self) {
        self.choices.update(|count| *count += 1);
        self.table.set(None);
        self.missing_inputs.set(None);
        self.file.set(None);
        self.upload_status.set(String::new());
    }

    /// Identifies the current input.
    pub(crate) fn choice(self) -> u32 {
        self.choices.get_untracked()
    }

    fn take(self, draft: &Draft) {
        for field in Field::ALL {
            self.field(field).set(draft[field].clone());
        }
    }
}
