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
    /// The file that was chosen last, once it was sent.
    pub(crate) table: RwSignal<Option<Arc<Table>>>,
    /// What became of it until then.
    pub(crate) told: RwSignal<String>,
    /// Whether the forms have received the job that the address names for cloning.
    pub(crate) is_cloned: RwSignal<bool>,
    /// Counts the choices of an input, so that the upload of an earlier one is ignored.
    choices: RwSignal<u32>,
    fields: [RwSignal<String>; Field::ALL.len()],
}

impl Default for Inputs {
    /// What was being written when the page was loaded anew, or else an example.
    fn default() -> Self {
        let draft = storage::load_draft().unwrap_or_default();
        Self {
            kind: RwSignal::default(),
            table: RwSignal::new(None),
            told: RwSignal::default(),
            is_cloned: RwSignal::new(false),
            choices: RwSignal::new(0),
            fields: Field::ALL.map(|field| RwSignal::new(draft[field].clone())),
        }
    }
}

impl Inputs {
    pub(crate) fn field(self, field: Field) -> RwSignal<String> {
        self.fields[field as usize]
    }

    /// All of it, which a view that reads it is told of.
    pub(crate) fn draft(self) -> Draft {
        Draft::of(|field| self.field(field).get())
    }

    /// All of it, as it is at the moment.
    pub(crate) fn peek(self) -> Draft {
        untrack(|| self.draft())
    }

    /// Puts `request`, a body of `POST /api/jobs/run`, into the form that asks for it. The data set that it runs
    /// over comes back.
    pub(crate) fn load_request(self, request: &str) -> Option<Source> {
        let LoadedRequest { draft, source } = Draft::of_request(request)?;
        self.kind.set(if source.is_some() {
            // What was chosen for another script is not what this one is for.
            self.clear_input();
            Submission::Items
        } else {
            Submission::Script
        });
        storage::save_draft(&draft);
        self.take(&draft);
        source.filter(|it| !it.dataset.is_empty())
    }

    /// Forgets it.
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
        self.told.set(String::new());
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
