//! The admin actions of the Devices view: their dialogs and requests.

use http_api::{DeviceNaming, DeviceSelection, GroupList, KeyRole, WorkerList};
use leptos::prelude::*;
use leptos::task::spawn_local;
use serde::Serialize;
use serde::de::IgnoredAny;
use shared::caption::DeviceName;

use crate::api;
use crate::browser;
use crate::components::elements::{Element, button, el};
use crate::components::field::{FormErrors, Text, dynamic, flag};
use crate::components::polled::{Polled, SLOWLY};
use crate::devices::{Action, Row};
use crate::lazy::{confirmed, prompted};
use crate::store::Store;

const DRAIN: &str = "The device finishes its running shards and gets no new ones.";
const DISCONNECT: &str =
    "Its running shards go to other devices. It can join again with an invite.";
const BAN: &str = "The device is disconnected and cannot join again, even with an invite.";
const RENAME: &str = "Your name for the device replaces the one that its volunteer chose. Leave it empty to use theirs.";
const PAUSE: &str = "They finish their running shards, and get no new ones until you resume them. This includes members that are away.";

#[derive(Clone, Copy)]
pub(super) struct Admin {
    store: Store,
    list: Polled<WorkerList>,
    errors: FormErrors,
}

impl Admin {
    /// Returns `None` unless the key has the role `admin`. `list` is fetched again after each action.
    pub(super) fn of_signed_in_key(list: Polled<WorkerList>) -> Option<Self> {
        let (store, errors) = (expect_context::<Store>(), FormErrors::default());
        let is_admin = store.peek(|state| state.may(KeyRole::Admin));
        is_admin.then_some(Self {
            store,
            list,
            errors,
        })
    }

    /// Returns the error of the latest action.
    pub(super) fn error(self) -> Text {
        self.errors.text()
    }

    pub(super) async fn act(self, action: Action, row: Row) {
        if let Some((path, body)) = request(action, &row).await {
            self.post(&path, &body).await;
        }
    }

    /// Renders the controls that pause and resume all devices, or those of a group.
    pub(super) fn pause_controls(self) -> Element {
        let groups = Polled::<GroupList>::new("api/groups".into(), || SLOWLY);
        let options = dynamic(move || {
            let list = groups.get()?;
            let options = list.groups.iter().map(|group| {
                let name = group.name.as_str();
                el("option")
                    .set("value", name)
                    .text(format!("Group {name}"))
                    .view()
            });
            Some(Vec::from_iter(options).into_any())
        });
        let select = el("select#paused-group")
            .set("aria-label", "Devices to pause or resume")
            .child(el("option").set("value", "").text("All devices"))
            .child(options);
        let has_members =
            |list: &WorkerList| list.count > 0 || list.away.iter().flatten().next().is_some();
        el("div#pause-controls")
            .live(
                "hidden",
                flag(move || !self.list.get().is_some_and(|it| has_members(&it))),
            )
            .child(select)
            .child(button("button#pause-devices", "Pause", move || {
                spawn_local(self.set_pause(true))
            }))
            .child(button("button#resume-devices", "Resume", move || {
                spawn_local(self.set_pause(false))
            }))
    }

    async fn set_pause(self, is_paused: bool) {
        let (question, selection) = match browser::value_of("paused-group").parse() {
            Ok(group) => (
                format!("Pause the devices of the group {group}?"),
                DeviceSelection::Group(group),
            ),
            Err(_) => ("Pause all devices?".into(), DeviceSelection::All(true)),
        };
        if !is_paused || confirmed(&question, PAUSE, "Pause").await {
            self.post(
                if is_paused { "pause" } else { "resume" },
                &json(&selection),
            )
            .await;
        }
    }

    async fn post(self, path: &str, body: &str) {
        let Some(key) = self.store.key() else { return };
        let response = api::post::<IgnoredAny>(&key, &format!("api/workers/{path}"), body).await;
        self.errors
            .set_general(response.err().and_then(|it| self.store.failed(it)));
        self.list.refresh();
    }
}

/// Returns the path below `api/workers/` and the body of an action; `None` if the admin cancels its dialog.
async fn request(
    action: Action,
    Row {
        key: worker, name, ..
    }: &Row,
) -> Option<(String, String)> {
    let label = action.label();
    let question = match name.as_str() {
        "" => format!("{label} {worker}?"),
        _ => format!("{label} {name} ({worker})?"),
    };
    let of_worker = |route| format!("{}/{route}", browser::encoded(worker));
    let selection = json(&DeviceSelection::Workers(vec![worker.parse().ok()?]));
    let (route, warning) = match action {
        Action::Drain => ("drain", DRAIN),
        Action::Disconnect => ("disconnect", DISCONNECT),
        Action::Ban => ("ban", BAN),
        Action::Unban => return Some((of_worker("unban"), "{}".into())),
        Action::Pause => return Some(("pause".into(), selection)),
        Action::Resume => return Some(("resume".into(), selection)),
        Action::Rename => return Some((of_worker("name"), json(&naming(&question, name).await?))),
    };
    confirmed(&question, warning, label)
        .await
        .then(|| (of_worker(route), "{}".into()))
}

async fn naming(question: &str, name: &str) -> Option<DeviceNaming> {
    let field = browser::new_input(&[
        ("id", "device-name"),
        ("aria-label", "Name"),
        ("maxlength", "40"),
        ("dir", "auto"),
        ("value", name),
    ])?;
    let typed = prompted(question, RENAME, Action::Rename.label(), &field).await?;
    Some(DeviceNaming {
        device_name: Some(DeviceName::truncated(typed)),
    })
}

fn json(body: &impl Serialize) -> String {
    serde_json::to_string(body).expect("strings always serialize")
}
