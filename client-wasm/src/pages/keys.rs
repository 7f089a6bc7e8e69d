//! The "Keys" view: creating, listing and revoking API keys, with their slots and storage quotas.

use http_api::{Connection, KeyList, KeyRequest, KeyRow};
use leptos::prelude::*;
use leptos::task::spawn_local;
use serde::Deserialize;

use crate::api;
use crate::browser;
use crate::components::copy::copy_button;
use crate::components::elements::{
    Element, alert, button, el, keyed, labelled, option, table_row, table_with_body, titled,
};
use crate::components::field::{FormErrors, dynamic, text};
use crate::components::polled::{Polled, REGULARLY, SLOWLY};
use crate::format;
use crate::invite::{FOR_OTHER_DEVICES, is_loopback};
use crate::lazy::confirmed;
use crate::store::Store;

const ROLES: [(&str, &str); 3] = [
    ("submit", "submit: runs jobs"),
    ("read", "read: only sees jobs"),
    ("admin", "admin: everything"),
];
const HEADS: [&str; 6] = ["Key", "Role", "Slots now", "Storage", "Created", ""];
const QUOTAS: &str = "Keys share the server's storage (STORAGE_MAX_BYTES): each may use seven eighths of what the others leave free. \
    Compute time has no quota, since keys take turns on the devices.";

#[derive(Deserialize)]
struct Created {
    key: String,
}

#[derive(Clone, Copy)]
struct Keys {
    store: Store,
    list: Polled<KeyList>,
    errors: FormErrors,
    /// The name of the key that was created last.
    created: RwSignal<String>,
    secret: RwSignal<String>,
}

pub(super) fn page() -> AnyView {
    let keys = Keys {
        store: expect_context(),
        list: Polled::new("api/keys".into(), || REGULARLY),
        errors: FormErrors::default(),
        created: RwSignal::default(),
        secret: RwSignal::default(),
    };
    let section = titled("Keys")
        .child(keys.form())
        .child(alert(keys.errors.text()))
        .child(
            el("div")
                .set("role", "status")
                .child(dynamic(move || keys.new_key())),
        )
        .child(how_to_sign_in())
        .child(alert(keys.list.error()))
        .child(keys.table())
        .child(
            el("p#revoked-slots.notice").live_text(text(move || revoked_slots(&*keys.list.get()?))),
        )
        .child(
            el("p#revoked-storage.notice")
                .live_text(text(move || revoked_storage(&*keys.list.get()?))),
        )
        .child(el("p.hint.below").text(QUOTAS));
    el("main").child(section).view()
}

/// Tells the holders of keys where to use them. This page's own address may open only on this computer.
fn how_to_sign_in() -> Element {
    let connection = Polled::<Connection>::new("api/connection".into(), || SLOWLY);
    el("p#key-address.hint").live_text(text(move || {
        let connection = connection.get()?;
        let url = connection.address_for_keys();
        let dashboard = http_api::self_signed::dashboard_of(url);
        let how =
            format!("Holders of keys sign in at {dashboard}, or run “cluster login --host {url}”.");
        Some(match is_loopback(url) {
            true => format!("{how} Only this computer can open that address. {FOR_OTHER_DEVICES}"),
            false => how,
        })
    }))
}

impl Keys {
    fn form(self) -> Element {
        let name = el("input")
            .set("required", "")
            .set("autocomplete", "off")
            .set("autocapitalize", "off");
        let roles = ROLES.map(|(role, words)| option(role, words));
        el("form.row")
            .child(labelled("key-name", "Name of a user or team", name))
            .child(labelled(
                "key-role",
                "Role",
                el("select").children(roles.into()),
            ))
            .child(el("div").child(el("button#make-key.primary").text("Create key")))
            .on("submit", move |event| {
                event.prevent_default();
                spawn_local(self.create());
            })
    }

    async fn create(self) {
        let Some(key) = self.store.key() else { return };
        let request = KeyRequest {
            name: browser::value_of("key-name").trim().to_owned(),
            role: browser::value_of("key-role").parse().ok(),
        };
        let body = serde_json::to_string(&request).expect("strings always serialize");
        self.errors.clear();
        match api::post(&key, "api/keys", &body).await {
            Ok(Created { key }) => {
                self.created.try_set(request.name);
                self.secret.try_set(key);
            }
            Err(error) => self.errors.set_general(self.store.failed(error)),
        }
        self.list.refresh();
    }

    fn new_key(self) -> Option<AnyView> {
        let name = Some(self.created.get()).filter(|it| !it.is_empty())?;
        let notice = el("div.notice")
            .child(el("p").text(format!(
                "Copy the key of {name} now. It is not shown again."
            )))
            .child(
                el("div.copy")
                    .child(
                        el("code#new-key")
                            .set("translate", "no")
                            .text(self.secret.get()),
                    )
                    .child(copy_button("new-key", "the key")),
            );
        Some(notice.view())
    }

    /// The rows stay while their numbers change, so that a button keeps the focus. The empty name stands for
    /// `CLIENT_API_KEY`.
    fn table(self) -> Element {
        let names = move || {
            let mut names = vec![String::new()];
            names.extend(self.list.get()?.keys.iter().map(|it| it.name.clone()));
            Some(names)
        };
        let rows = keyed(names, move |name| {
            Some(self.row(Some(name).filter(|it| !it.is_empty())).view())
        });
        table_with_body("keys", &HEADS, el("tbody").child(rows))
            .shown_if(move || self.list.get().is_some())
    }

    fn row(self, name: Option<String>) -> Element {
        let live = |read: fn(&KeyList, Option<&str>) -> Option<String>| {
            let name = name.clone();
            text(move || read(&*self.list.get()?, name.as_deref()))
        };
        let bar = el("progress")
            .set("aria-label", "Storage used")
            .live(
                "max",
                live(|list, name| Some(storage(list, name)?.1.max(1).to_string())),
            )
            .live(
                "value",
                live(|list, name| Some(storage(list, name)?.0.to_string())),
            )
            .live(
                "hidden",
                live(|list, name| storage(list, name).is_none().then(String::new)),
            );
        let revoke = match name.clone() {
            Some(name) => button("button", "Revoke", move || {
                spawn_local(self.revoke(name.clone()))
            }),
            None => el("span"),
        };
        let cells = [
            el("b").text(name.as_deref().unwrap_or("CLIENT_API_KEY")),
            el("span").live_text(live(role)),
            el("span").live_text(live(|list, name| {
                Some(format::grouped(list.slots_of(name)))
            })),
            el("span")
                .child(bar)
                .child(el("span").live_text(live(storage_words))),
            el("span").live_text(live(creation_date)),
            revoke,
        ];
        table_row(&HEADS, cells.map(Element::view).into())
    }

    async fn revoke(self, name: String) {
        let detail = "It stops working at once. Its jobs keep running, and their results stay.";
        if confirmed(&format!("Revoke the key {name}?"), detail, "Revoke").await
            && let Some(key) = self.store.key()
        {
            let error = api::delete(&key, &format!("api/keys/{}", browser::encoded(&name)))
                .await
                .err();
            if error.is_none() && self.created.try_get_untracked() == Some(name) {
                self.created.set(String::new());
            }
            self.errors
                .set_general(error.and_then(|it| self.store.failed(it)));
            self.list.refresh();
        }
    }
}

fn named<'a>(list: &'a KeyList, name: &str) -> Option<&'a KeyRow> {
    list.keys.iter().find(|it| it.name == name)
}

fn role(list: &KeyList, name: Option<&str>) -> Option<String> {
    match name {
        Some(name) => Some(named(list, name)?.role.to_string()),
        None => Some("admin".into()),
    }
}

fn creation_date(list: &KeyList, name: Option<&str>) -> Option<String> {
    match name {
        Some(name) => Some(format!("{:.10}", named(list, name)?.created_at.to_string())),
        None => Some("At setup".into()),
    }
}

/// Returns a key's used bytes and its quota; `None` for a key that may not submit.
fn storage(list: &KeyList, name: Option<&str>) -> Option<(u64, u64)> {
    let storage = list
        .storage
        .iter()
        .find(|it| !it.revoked && it.name.as_deref() == name)?;
    Some((storage.used_bytes, storage.quota_bytes))
}

fn storage_words(list: &KeyList, name: Option<&str>) -> Option<String> {
    Some(match storage(list, name) {
        Some((used, quota)) => format!("{} of {}", format::bytes(used), format::bytes(quota)),
        None => "–".into(),
    })
}

/// Describes the slots of revoked keys, which have no row.
fn revoked_slots(list: &KeyList) -> Option<String> {
    let mut words = String::new();
    for key in list.slots.iter().filter(|it| it.revoked) {
        let (name, slots) = (key.name.as_ref()?, format::counted(key.held, "slot"));
        words += &format!("The revoked key {name} still holds {slots}. ");
    }
    (!words.is_empty()).then(|| words + "You can cancel such jobs under “Jobs”.")
}

/// Describes the storage of revoked keys, which counts against the quota of the others.
fn revoked_storage(list: &KeyList) -> Option<String> {
    let revoked = list.storage.iter().filter(|it| it.revoked);
    let sizes = revoked.filter_map(|key| {
        Some(format!(
            "{} ({})",
            key.name.as_ref()?,
            format::bytes(key.used_bytes)
        ))
    });
    let sizes = Vec::from_iter(sizes).join(", ");
    (!sizes.is_empty()).then(|| {
        format!(
            "Revoked keys still take storage: {sizes}. To free it, delete their jobs under “Jobs”."
        )
    })
}
