//! The "Jobs" view: a paginated list of jobs and scripts, with filters, search, and actions on the selected ones.

use http_api::KeyRole;
use leptos::prelude::*;
use leptos::task::spawn_local;
use serde::de::IgnoredAny;

use crate::api;
use crate::browser;
use crate::components::elements::{Element, alert, button, el, expandable_row, link, scrolling};
use crate::components::field::{FormErrors, after_typing, text};
use crate::components::job_row::{self, LiveRow};
use crate::components::polled::{OFTEN, Polled, SLOWLY};
use crate::format::{ago, counted, duration, grouped};
use crate::jobs::{Action, Page, Row};
use crate::lazy::confirmed;
use crate::route::Route;
use crate::store::Store;

const PAGE_ROWS: usize = 25;
const HEADS: [&str; 7] = [
    "Job",
    "Key",
    "State",
    "Progress",
    "Devices",
    "Submitted",
    "Elapsed",
];
const FILTERS: [(&str, &str); 6] = [
    ("", "All"),
    ("unfinished", "Active"),
    ("paused", "Paused"),
    ("done", "Done"),
    ("failed", "Failed"),
    ("cancelled", "Cancelled"),
];

#[derive(Clone, Copy)]
struct Jobs {
    store: Store,
    /// The URL fragment, whose query has the filter, the search and the page.
    fragment: RwSignal<String>,
    page: Polled<Page>,
    /// The paths of the rows that the user has ticked. Only those that are shown count as selected.
    ticked: RwSignal<Vec<String>>,
    errors: FormErrors,
}

pub(super) fn page() -> Element {
    let fragment = RwSignal::new(browser::fragment());
    let listener = window_event_listener_untyped("hashchange", move |_| {
        drop(fragment.try_set(browser::fragment()))
    });
    on_cleanup(|| listener.remove());
    let is_filtered = move || {
        ["q", "status"]
            .iter()
            .any(|it| !browser::parameter(&fragment.get(), it).is_empty())
    };
    let page = Polled::with(
        move |key, _| api::job_page(key, PAGE_ROWS, fragment.get()),
        // The server scans many jobs for a filtered list.
        move || if is_filtered() { SLOWLY } else { 2 * OFTEN },
    );
    let page = page.following(text(move || Some(fragment.get())));
    let jobs = Jobs {
        store: expect_context(),
        fragment,
        page,
        ticked: RwSignal::default(),
        errors: FormErrors::default(),
    };
    let is_empty = move || page.get().is_some_and(|it| it.rows.is_empty());
    let none = text(move || {
        is_empty().then(|| {
            if is_filtered() {
                "No job matches."
            } else {
                "No job yet."
            }
            .into()
        })
    });
    let heading = el("div.heading")
        .child(el("h2#jobs-title").set("tabindex", "-1").text("Jobs"))
        .optional(
            jobs.may_submit()
                .then(|| link("a.button.primary", browser::address(Route::New)).text("New job")),
        );
    let section = el("section")
        .set("aria-labelledby", "jobs-title")
        .child(heading)
        .child(jobs.filters())
        .child(alert(jobs.errors.text()))
        .child(jobs.action_bar())
        .child(el("p#no-jobs.hint").live_text(none).shown_if(is_empty))
        .child(
            scrolling("div.scroll", "Jobs")
                .child(jobs.table())
                .shown_if(move || !is_empty()),
        )
        .child(jobs.paging());
    el("div#part-jobs.part")
        .live("data-stale", page.error())
        .child(section)
}

impl Jobs {
    fn may_submit(self) -> bool {
        self.store.peek(|state| state.may(KeyRole::Submit))
    }

    fn shows_keys(self) -> bool {
        job_row::shows_keys(self.store, self.page)
    }

    fn parameter(self, name: &str) -> String {
        browser::parameter(&self.fragment.get(), name)
    }

    /// Returns the list's address with one parameter changed. Another filter or search starts at the first page.
    fn address_with(self, changed: &str, value: &str) -> String {
        let (status, search) = (self.parameter("status"), self.parameter("q"));
        let parameters = [("status", &*status), ("q", &search), ("after", "")];
        browser::address(Route::Jobs)
            + &browser::query(&parameters.map(|it| {
                if it.0 == changed {
                    (changed, value)
                } else {
                    it
                }
            }))
    }

    fn filters(self) -> Element {
        let chips = FILTERS.map(|(status, label)| {
            el("a.chip")
                .set("data-status", status)
                .live(
                    "href",
                    text(move || Some(self.address_with("status", status))),
                )
                .live(
                    "aria-current",
                    text(move || (self.parameter("status") == status).then(|| "true".into())),
                )
                .text(label)
        });
        let typed = RwSignal::new(self.parameter("q"));
        after_typing(typed, move || {
            let search = typed.get();
            if search != self.parameter("q") {
                browser::replace_url(&self.address_with("q", &search));
                self.fragment.set(browser::fragment());
            }
        });
        let search = el("input#search")
            .set("type", "search")
            .set("aria-label", "Search")
            .set("placeholder", "Name, id or key")
            .set("autocomplete", "off")
            .set("spellcheck", "false")
            .live_property("value", text(move || Some(self.parameter("q"))))
            .on("input", move |_| typed.set(browser::value_of("search")));
        el("div.filters")
            .child(
                el("nav.chips")
                    .set("aria-label", "Which jobs")
                    .children(chips.into()),
            )
            .child(search)
    }

    fn paging(self) -> Element {
        let newest = text(move || {
            (!self.parameter("after").is_empty()).then(|| self.address_with("after", ""))
        });
        let older = text(move || Some(self.address_with("after", self.page.get()?.next.as_ref()?)));
        el("nav.actions")
            .set("aria-label", "Pages")
            .child(el("a.button").leading_to(newest).text("Newest"))
            .child(el("a#older.button").leading_to(older).text("Older"))
    }

    fn table(self) -> Element {
        let has_all =
            move || self.has_selection() && self.shown().iter().all(|it| self.is_selected(it));
        let all = self
            .checkbox(has_all, move |is_on| {
                self.shown()
                    .into_iter()
                    .for_each(|it| self.select(it, is_on))
            })
            .set("aria-label", "Select all on this page")
            .live_switch("indeterminate", move || self.has_selection() && !has_all());
        let head = |name| {
            let head = el("th").set("scope", "col").text(name);
            head.shown_if(move || name != "Key" || self.shows_keys())
        };
        let heads = el("tr")
            .child(el("td").child(all))
            .children(HEADS.map(head).into())
            .child(el("td"));
        el("table#jobs.list")
            .set("data-dense", "")
            .child(el("thead").child(heads))
            .child(el("tbody").child(job_row::rows(self.page, move |it| self.row(it))))
    }

    fn row(self, row: LiveRow) -> Element {
        let checkbox = self
            .checkbox(
                move || self.is_selected(&row.peek()),
                move |is_on| self.select(row.peek(), is_on),
            )
            .live("aria-label", row.text(|it| format!("Choose {}", it.name)));
        let hint = |part| el("span.hint").live_text(row.text(part));
        let counts = el("span")
            .live(
                "class",
                row.text(|it| if it.has_failures { "error" } else { "" }.into()),
            )
            .live_text(row.text(|it| {
                if it.counts.is_empty() {
                    "–"
                } else {
                    &it.counts
                }
                .into()
            }));
        let cell = |label: &str| el("td").set("data-label", label);
        let cells = el("tr").children(vec![
            el("td.choice").child(checkbox),
            el("td.subject")
                .child(row.name())
                .child(hint(|it| it.details.clone())),
            cell("Key")
                .shown_if(move || self.shows_keys())
                .live_text(row.key()),
            el("td.standing").child(row.state()),
            cell("Progress")
                .child(row.progress())
                .child(counts)
                .child(hint(|it| it.outlook.clone())),
            cell("Devices").live_text(row.text(|it| it.devices.map_or("–".into(), grouped))),
            cell("Submitted").live_text(row.text(|it| ago(it.age_ms))),
            cell("Elapsed").live_text(row.text(|it| duration(it.took_ms))),
        ]);
        expandable_row(cells, row.text(|it| it.name.clone()))
    }

    fn checkbox(
        self,
        is_on: impl Fn() -> bool + Send + Sync + 'static,
        set: impl Fn(bool) + 'static,
    ) -> Element {
        el("input")
            .set("type", "checkbox")
            .shown_if(move || self.may_submit())
            .live_switch("checked", is_on)
            .on("change", move |event| set(event_target_checked(&event)))
    }

    fn shown(self) -> Vec<Row> {
        self.page.get().map_or_default(|it| it.rows.clone())
    }

    /// An action must not reach a job that the filter, the search or the page hides.
    fn selection(self) -> Vec<Row> {
        let mut rows = self.shown();
        rows.retain(|it| self.is_selected(it));
        rows
    }

    fn has_selection(self) -> bool {
        !self.selection().is_empty()
    }

    fn is_selected(self, row: &Row) -> bool {
        self.ticked.with(|paths| paths.contains(&row.path))
    }

    fn select(self, row: Row, is_on: bool) {
        self.ticked.try_update(|paths| {
            paths.retain(|it| *it != row.path);
            paths.extend(is_on.then_some(row.path));
        });
    }

    /// Returns the selected rows to which the key may apply `action`.
    fn targets(self, action: Action) -> Vec<Row> {
        let mut rows = self.selection();
        rows.retain(|row| {
            row.actions.contains(&action)
                && self
                    .store
                    .peek(|state| state.may_control(row.owner.as_ref()))
        });
        rows
    }

    fn action_bar(self) -> Element {
        let buttons = Action::ALL.map(|action| {
            let [name, label] = action.names();
            button(&format!("button#{name}-chosen"), label, move || {
                spawn_local(self.act(action, self.targets(action)))
            })
            .shown_if(move || !self.targets(action).is_empty())
        });
        let copy = text(move || match &self.selection()[..] {
            [only] => only.copy.map(browser::address),
            _ => None,
        });
        let count = text(move || Some(counted(self.selection().len() as u64, "job") + " chosen"));
        el("div.chosen")
            .shown_if(move || self.has_selection())
            .child(el("p").set("role", "status").live_text(count))
            .child(
                el("div.actions")
                    .child(
                        el("a#change-chosen.button")
                            .leading_to(copy)
                            .text("Change and run"),
                    )
                    .children(buttons.into()),
            )
    }

    async fn act(self, action: Action, rows: Vec<Row>) {
        let [name, label] = action.names();
        let subject = match &rows[..] {
            [only] => only.name.clone(),
            _ => counted(rows.len() as u64, "job"),
        };
        if let Some(warning) = action.warning(&rows)
            && !confirmed(&format!("{label} {subject}?"), &warning, label).await
        {
            return;
        }
        self.errors.clear();
        for row in rows {
            let Some(key) = self.store.key() else { return };
            let response = match action == Action::Delete {
                true => api::delete(&key, &row.path).await,
                false => api::post::<IgnoredAny>(&key, &format!("{}/{name}", row.path), "{}")
                    .await
                    .map(drop),
            };
            match response {
                Ok(()) => self.select(row, false),
                Err(error) => self.errors.set_general(self.store.failed(error)),
            }
        }
        self.page.refresh();
    }
}
