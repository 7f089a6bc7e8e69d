//! A table that is updated in place, so that an open menu, the focus and selected text stay with their device.

use leptos::prelude::*;
use leptos::task::spawn_local;
use wasm_bindgen::JsCast;
use web_sys::{Event, FocusEvent, KeyboardEvent};

use super::admin::Admin;
use crate::browser;
use crate::components::elements::{
    Element, button, el, expandable_row, keyed, link, scrolling, table_row, table_with_body,
};
use crate::components::field::{Text, dynamic, flag, text};
use crate::devices::{Action, Piece, Row};
use crate::route::Route;

#[derive(Clone, Copy)]
pub(super) struct Table {
    id: &'static str,
    /// An empty heading marks the column of actions.
    heads: &'static [&'static str],
    admin: Option<Admin>,
    rows: Memo<Vec<Row>>,
    is_empty: Text,
    is_dense: bool,
}

impl Table {
    /// `rows` returns `None` until its responses have arrived.
    pub(super) fn new(
        id: &'static str,
        heads: &'static [&'static str],
        admin: Option<Admin>,
        rows: Box<dyn Fn() -> Option<Vec<Row>> + Send + Sync>,
    ) -> Self {
        let rows = Memo::new(move |_| rows().unwrap_or_default());
        let is_empty = flag(move || rows.with(Vec::is_empty));
        Self {
            id,
            heads,
            admin,
            rows,
            is_empty,
            is_dense: false,
        }
    }

    /// Gives each row one line until it is expanded, for lists that may hold a whole class.
    pub(super) const fn dense(mut self) -> Self {
        self.is_dense = true;
        self
    }

    /// Renders the table as a section, which is hidden while there are no rows.
    pub(super) fn section(self, title: &str) -> Element {
        el("section")
            .live("hidden", self.is_empty)
            .child(el("h2").text(title))
            .child(self.scrollable(title))
    }

    pub(super) fn scrollable(self, label: &str) -> Element {
        let keys = move || {
            Some(
                self.rows
                    .with(|rows| Vec::from_iter(rows.iter().map(|it| it.key.clone()))),
            )
        };
        let rows = keyed(keys, move |key| Some(self.row(key)));
        let body = el("tbody").child(rows);
        let table = match self.is_dense {
            true => {
                table_with_body(self.id, &[self.heads, &[""]].concat(), body).set("data-dense", "")
            }
            false => table_with_body(self.id, self.heads, body),
        };
        scrolling("div.scroll", label)
            .live("hidden", self.is_empty)
            .child(table)
    }

    fn row(self, key: String) -> AnyView {
        let row = Memo::new(move |_| {
            let own = self
                .rows
                .with(|rows| rows.iter().find(|it| it.key == key).cloned());
            own.unwrap_or_default()
        });
        let cell = |(column, head): (usize, &&str)| {
            if head.is_empty() {
                let actions = Memo::new(move |_| row.with(|it| it.actions.clone()));
                return dynamic(move || controls(self.admin?, row, &actions.get()));
            }
            let pieces = Memo::new(move |_| row.with(|it| it.cells.get(column).cloned()));
            dynamic(move || Some(Vec::from_iter(pieces.get()?.into_iter().map(piece)).into_any()))
        };
        let cells = table_row(
            self.heads,
            self.heads.iter().enumerate().map(cell).collect(),
        );
        match self.is_dense {
            true => expandable_row(cells, text(move || Some(row.with(|it| it.title().into())))),
            false => cells,
        }
        .view()
    }
}

fn piece(
    Piece {
        selector,
        text,
        job,
    }: Piece,
) -> AnyView {
    let element = match job {
        Some(job) => link(selector, browser::address(Route::Job(job))).set("dir", "auto"),
        None => el(selector),
    };
    element.text(text).view()
}

/// Renders one action as a button, and several as a menu.
fn controls(admin: Admin, row: Memo<Row>, actions: &[Action]) -> Option<AnyView> {
    let mut buttons = Vec::from_iter(actions.iter().map(|&action| {
        button("button", action.label(), move || {
            spawn_local(admin.act(action, row.get_untracked()))
        })
    }));
    if buttons.len() < 2 {
        return buttons.pop().map(Element::view);
    }
    let label = row.with_untracked(|it| format!("Actions for {}", it.key));
    let menu = el("details.menu")
        .child(el("summary").set("aria-label", label).text("⋯"))
        .child(
            el("div")
                .children(buttons)
                .on("click", |event| close_menu(&event, None)),
        )
        .on("keydown", |event| {
            if event.unchecked_ref::<KeyboardEvent>().key() == "Escape" {
                close_menu(&event, None);
            }
        })
        .on("focusout", |event| {
            let focused = event.unchecked_ref::<FocusEvent>().related_target();
            close_menu(&event, focused.as_ref().and_then(JsCast::dyn_ref));
        });
    Some(menu.view())
}

/// Closes the menu in which an event happened, unless it contains `focused`.
fn close_menu(event: &Event, focused: Option<&web_sys::Node>) {
    if let Ok(Some(menu)) = event_target::<web_sys::Element>(event).closest("details")
        && !menu.contains(focused)
    {
        // This fails only for an invalid attribute name.
        let _ = menu.remove_attribute("open");
    }
}
