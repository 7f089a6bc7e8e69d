//! Signals for the form inputs. They outlive the forms, so the input survives another sign-in with the same key.

use std::sync::Arc;

use leptos::prelude::*;
use serde::{Deserialize, Serialize};

use crate::api::Submission;
use crate::form::{Draft, Field, LoadedRequest, Source};
use crate::route::Route;
use crate::table::Table;

/// The contents of the forms of one route.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Forms {
    /// The form that is shown.
    kind: Submission,
    drafts: [Draft; Submission::ALL.len()],
    /// The input of the form for items.
    pub(crate) source: Option<Source>,
}

impl Forms {
    /// Fills the matching form from a body of `POST /api/jobs/run`.
    pub(crate) fn of_request(request: &str) -> Option<Self> {
        let LoadedRequest { draft, source } = Draft::of_request(request)?;
        let mut forms = Self {
            kind: source
                .as_ref()
                .map_or(Submission::Script, |_| Submission::Items),
            source,
            ..Self::default()
        };
        *forms.draft_mut(forms.kind) = draft;
        Some(forms)
    }

    pub(crate) fn draft_mut(&mut self, form: Submission) -> &mut Draft {
        &mut self.drafts[form as usize]
    }
}

type Signals = [RwSignal<String>; Field::ALL.len()];

/// The fields of a job's forms, and which form is shown. Each form has fields of its own, except for the restrictions.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Inputs {
    /// The route whose contents the forms have; `None` until those have loaded.
    pub(crate) route: RwSignal<Option<Route>>,
    pub(crate) kind: RwSignal<Submission>,
    /// The chosen file's dataset, once it is uploaded.
    pub(crate) table: RwSignal<Option<Arc<Table>>>,
    /// The chosen file, which is sent again when its reading options change.
    pub(crate) file: RwSignal<Option<web_sys::File>, LocalStorage>,
    /// The upload's progress or error, shown while there is no table.
    pub(crate) upload_status: RwSignal<String>,
    /// The reason why the job that the address names for cloning could not be loaded.
    pub(crate) clone_error: RwSignal<Option<String>>,
    /// Says which inputs of that job are gone, until the user chooses another input.
    pub(crate) missing_inputs: RwSignal<Option<String>>,
    /// Generation counter of file selections. An upload that finishes for an older one is ignored.
    choices: RwSignal<u32>,
    /// The form whose fields this handle reads and writes.
    form: Submission,
    fields: StoredValue<[Signals; Submission::ALL.len()]>,
    /// The contents as they were opened, or last returned by [`Self::changes`].
    known: StoredValue<Forms>,
}

impl Default for Inputs {
    fn default() -> Self {
        let mut fields = Submission::ALL.map(|_| Field::ALL.map(|_| RwSignal::default()));
        // A user who has restricted a job must not lose that by choosing another tab.
        for field in Field::RESTRICTIONS {
            let shared = RwSignal::default();
            for signals in &mut fields {
                signals[field as usize] = shared;
            }
        }
        Self {
            route: RwSignal::new(None),
            kind: RwSignal::default(),
            table: RwSignal::new(None),
            file: RwSignal::new_local(None),
            upload_status: RwSignal::default(),
            clone_error: RwSignal::new(None),
            missing_inputs: RwSignal::new(None),
            choices: RwSignal::new(0),
            form: Submission::default(),
            fields: StoredValue::new(fields),
            known: StoredValue::new(Forms::default()),
        }
    }
}

impl Inputs {
    /// Returns the handle for the fields of `form`.
    pub(crate) const fn of(self, form: Submission) -> Self {
        Self { form, ..self }
    }

    pub(crate) fn field(self, field: Field) -> RwSignal<String> {
        self.fields
            .with_value(|it| it[self.form as usize][field as usize])
    }

    /// Returns all fields of the form, and subscribes the calling view to them.
    pub(crate) fn draft(self) -> Draft {
        Draft::of(|field| self.field(field).get())
    }

    /// Returns all fields of the form without subscribing to them.
    pub(crate) fn peek(self) -> Draft {
        untrack(|| self.draft())
    }

    /// Replaces the contents of all forms with those of `route`. `table` is the dataset of their source.
    pub(crate) fn open(self, route: Route, forms: &Forms, table: Option<Table>) {
        for (form, draft) in Submission::ALL.into_iter().zip(&forms.drafts) {
            self.of(form).fill(draft);
        }
        for field in Field::RESTRICTIONS {
            self.field(field)
                .set(forms.drafts[forms.kind as usize][field].clone());
        }
        self.kind.set(forms.kind);
        self.table.set(table.map(Arc::new));
        self.known.set_value(untrack(|| self.forms()));
        self.route.set(Some(route));
    }

    /// Detaches the forms from their route, so that its stored contents stay as they are.
    pub(crate) fn close(self) {
        self.route.set(None);
        self.clone_error.set(None);
        self.clear_input();
    }

    /// Returns the route and its contents if those have changed since the last call, and subscribes the caller to them.
    pub(crate) fn changes(self) -> Option<(Route, Forms)> {
        let (route, forms) = (self.route.get()?, self.forms());
        self.known.with_value(|it| *it != forms).then(|| {
            self.known.set_value(forms.clone());
            (route, forms)
        })
    }

    /// Shows a body of `POST /api/jobs/run` in the matching form. The other forms and the restrictions stay.
    pub(crate) fn load_example(self, request: &str) {
        let Some(Forms {
            kind, mut drafts, ..
        }) = Forms::of_request(request)
        else {
            return;
        };
        if kind == Submission::Items {
            // The current file was chosen for another program.
            self.clear_input();
        }
        drafts[kind as usize].mark_as_example();
        self.of(kind).fill(&drafts[kind as usize]);
        self.kind.set(kind);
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

    fn forms(self) -> Forms {
        Forms {
            kind: self.kind.get(),
            drafts: Submission::ALL.map(|form| self.of(form).draft()),
            source: self.table.get().map(|table| Source {
                dataset: table.id.clone(),
                file: table.name.clone(),
            }),
        }
    }

    /// Sets the fields that belong to this form alone.
    fn fill(self, draft: &Draft) {
        for field in Field::ALL {
            if !Field::RESTRICTIONS.contains(&field) {
                self.field(field).set(draft[field].clone());
            }
        }
    }
}
