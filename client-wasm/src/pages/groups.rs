//! The "Groups" view: each device group, with its connected devices.

use leptos::prelude::*;
use serde::Deserialize;
use shared::api::{GroupList, GroupRow, KeyRole};

use crate::browser;
use crate::components::elements::{Element, alert, button, el, link, table, titled};
use crate::components::field::dynamic;
use crate::components::polled::{Polled, SLOWLY};
use crate::form::Field;
use crate::format;
use crate::inputs::Inputs;
use crate::route::Route;
use crate::storage;
use crate::store::Store;

const MAX_NAMES: usize = 12;
const ABOUT: &str = "A job for a group runs only on that group's devices, and other devices get none of its code or data. \
    An admin creates a group by naming it in an invite, and ends it by revoking its invites.";

#[derive(Deserialize)]
struct Workers {
    workers: Vec<Worker>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Worker {
    worker_id: String,
    device_name: Option<String>,
    group: Option<String>,
    max_slots: u64,
}

pub(super) fn page() -> AnyView {
    let groups = Polled::<GroupList>::new("api/groups".into(), || SLOWLY);
    let workers = Polled::<Workers>::new("api/workers".into(), || SLOWLY);
    let list = dynamic(move || {
        let (list, workers) = groups.get().zip(workers.get())?;
        if list.groups.is_empty() {
            return Some(el("p#no-groups").text("There is no group yet.").view());
        }
        let rows = list.groups.iter().map(|it| row(it, &workers.workers));
        Some(
            table(
                "groups",
                &["Group", "Connected", "Devices", ""],
                rows.collect(),
            )
            .view(),
        )
    });
    let section = titled("Groups")
        .child(el("p.hint").text(ABOUT))
        .child(alert(groups.error()))
        .child(list);
    el("main").child(section).view()
}

fn row(group: &GroupRow, workers: &[Worker]) -> Vec<Element> {
    let name = group.name.as_str();
    let members = Vec::from_iter(
        workers
            .iter()
            .filter(|it| it.group.as_deref() == Some(name)),
    );
    let slots = format::counted(members.iter().map(|it| it.max_slots).sum(), "slot");
    let mut names = el("span.names");
    for member in members.iter().take(MAX_NAMES) {
        names =
            names.child(el("bdi").text(member.device_name.as_ref().unwrap_or(&member.worker_id)));
    }
    if members.len() > MAX_NAMES {
        names =
            names.child(el("span.hint").text(format!("and {} more", members.len() - MAX_NAMES)));
    }
    let connected = match members.len() {
        0 => "None: its jobs wait".to_owned(),
        count => format!("{}, {slots}", format::counted(count as u64, "device")),
    };
    vec![
        el("b").text(name),
        el("span").text(connected),
        names,
        actions(name.to_owned()),
    ]
}

fn actions(group: String) -> Element {
    let (store, typed) = (expect_context::<Store>(), expect_context::<Inputs>());
    let mut actions = el("span.row-actions");
    if store.peek(|state| state.may(KeyRole::Admin)) {
        let address = format!("{}?group={group}", browser::address(Route::Invites));
        actions = actions.child(link("a.button", address).text("Add devices"));
    }
    if store.peek(|state| state.may(KeyRole::Submit)) {
        actions = actions.child(button("button", "New job", move || {
            typed.field(Field::Group).set(group.clone());
            storage::save_draft(&typed.peek());
            browser::go(Route::New);
        }));
    }
    actions
}
