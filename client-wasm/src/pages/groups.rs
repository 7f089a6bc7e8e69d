//! The "Groups" view: each device group, with its connected devices.

use http_api::{GroupList, GroupRow};
use leptos::prelude::*;
use serde::Deserialize;
use shared::group::GroupName;

use crate::browser;
use crate::components::elements::{Element, alert, el, link, table, titled};
use crate::components::field::dynamic;
use crate::components::polled::{Polled, SLOWLY};
use crate::format;
use crate::route::Route;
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
        actions(&group.name),
    ]
}

fn actions(group: &GroupName) -> Element {
    let store = expect_context::<Store>();
    let links = [(Route::Invites, "Add devices"), (Route::New, "New job")]
        .into_iter()
        .filter(|(route, _)| store.peek(|state| state.may(route.needs())))
        .map(|(route, label)| {
            link("a.button", browser::group_address(route, Some(group))).text(label)
        });
    el("span.row-actions").children(links.collect())
}
