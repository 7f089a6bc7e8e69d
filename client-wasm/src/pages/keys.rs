//! The "Keys" view: creating, listing and revoking API keys, with their storage quotas.

use leptos::prelude::*;
use leptos::task::spawn_local;
use serde::Deserialize;
use shared::api::{KeyList, KeyRequest, KeyRow, KeyStorage};

use crate::api;
use crate::browser;
use crate::components::elements::{Element, alert, button, el, labelled, option, table, titled};
use crate::components::field::{FormErrors, dynamic};
use crate::components::polled::{Polled, SLOWLY};
use crate::format;
use crate::lazy::confirmed;
use crate::store::Store;

const ROLES: [(&str, &str); 3] = [
    ("submit", "submit: runs jobs"),
    ("read", "read: only sees jobs"),
    ("admin", "admin: everything"),
];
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
        list: Polled::new("api/keys".into(), || SLOWLY),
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
        .child(alert(keys.list.error()))
        .child(dynamic(move || keys.table()))
        .child(el("p.hint.below").text(QUOTAS));
    el("main").child(section).view()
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
                el("code#new-key")
                    .set("translate", "no")
                    .text(self.secret.get()),
            );
        Some(notice.view())
    }

    fn table(self) -> Option<AnyView> {
        let list = self.list.get()?;
        let storage_of = |name| storage(list.storage.iter().find(|it| it.name.as_ref() == name));
        let cell = |text: &str| el("span").text(text);
        let mut rows = vec![vec![
            el("b").text("CLIENT_API_KEY"),
            cell("admin"),
            storage_of(None),
            cell("At setup"),
            cell(""),
        ]];
        for KeyRow {
            name,
            role,
            created_at,
        } in &list.keys
        {
            let revoked = name.clone();
            rows.push(vec![
                el("b").text(name),
                cell(&role.to_string()),
                storage_of(Some(name)),
                cell(&format!("{:.10}", created_at.to_string())),
                button("button", "Revoke", move || {
                    spawn_local(self.revoke(revoked.clone()))
                }),
            ]);
        }
        Some(table("keys", &["Key", "Role", "Storage", "Created", ""], rows).view())
    }

    async fn revoke(self, name: String) {
        let detail = "It stops working at once. Its jobs keep running, and their results stay.";
        if confirmed(&format!("Revoke the key {name}?"), detail, "Revoke").await
            && let Some(key) = self.store.key()
        {
            let error = api::delete(&key, &format!("api/keys/{name}")).await.err();
            if error.is_none() && self.created.try_get_untracked() == Some(name) {
                self.created.set(String::new());
            }
            self.errors
                .set_general(error.and_then(|it| self.store.failed(it)));
            self.list.refresh();
        }
    }
}

fn storage(storage: Option<&KeyStorage>) -> Element {
    let Some(&KeyStorage {
        used_bytes,
        quota_bytes,
        ..
    }) = storage
    else {
        return el("span").text("–");
    };
    let bar = el("progress")
        .set("aria-label", "Storage used")
        .set("max", quota_bytes.max(1).to_string())
        .set("value", used_bytes.to_string());
    let words = format!(
        "{} of {}",
        format::bytes(used_bytes),
        format::bytes(quota_bytes)
    );
    el("span").child(bar).child(el("span").text(words))
}
