//! The "Invites" view: creating, listing and revoking invites.

mod card;
mod requests;
pub(super) mod room;

use http_api::{InviteList, InviteRequest, InviteRow, InviteState};
use leptos::prelude::*;
use leptos::task::spawn_local;
use shared::group::GroupName;

use requests::Renews;
pub(super) use requests::join_here;

use crate::api;
use crate::browser;
use crate::components::busy::busy_button;
use crate::components::elements::{
    Element, alert, button, el, keyed, labelled, option, scrolling, table_row, table_with_body,
};
use crate::components::field::{FormErrors, dynamic, error_message, text};
use crate::components::polled::Polled;
use crate::format::{ago, grouped, joined};
use crate::invite::{DAY_SEC, lifetime, time_left};
use crate::lazy::confirmed;
use crate::route::Route;
use crate::store::Store;

/// Older invites are listed only while they are open or have members.
const RECENT_ROWS: usize = 50;
const HEADS: &[&str] = &["Invite", "State", "Devices", "Created", ""];

#[derive(Clone, Copy)]
struct Invites {
    store: Store,
    list: Polled<InviteList>,
    is_creating: RwSignal<bool>,
}

pub(super) fn page() -> Element {
    let invites = Invites::new();
    let creation = el("section")
        .set("aria-labelledby", "invites-heading")
        .child(
            el("h2#invites-heading")
                .set("tabindex", "-1")
                .text("Add devices"),
        )
        .child(invites.latest())
        .child(
            el("h3#new-invite")
                .text("Create another invite")
                .shown_if(move || invites.shows_valid()),
        )
        .child(invites.form());
    el("div#part-invites.part")
        .live("data-stale", invites.list.error())
        .child(creation)
        .child(invites.table())
}

/// Shows the valid invite without a click, and creates one if there is none.
pub(super) fn automatic() -> Element {
    let invites = Invites::new();
    if invites.store.invite().is_none() {
        requests::show_unasked(invites.store, None);
    }
    el("div")
        .child(invites.form().shown_if(move || !invites.shows_valid()))
        .child(invites.latest())
}

impl Invites {
    fn new() -> Self {
        let store: Store = expect_context();
        Self {
            store,
            list: requests::poll(store, Renews::Any),
            is_creating: RwSignal::new(false),
        }
    }

    fn shows_valid(self) -> bool {
        self.store
            .invite()
            .is_some_and(|it| it.closed_reason().is_none())
    }

    fn latest(self) -> AnyView {
        dynamic(move || Some(card::card(self.store, self.store.invite()?).view()))
    }

    fn form(self) -> Element {
        let errors = FormErrors::default();
        let line = || {
            el("input")
                .set("maxlength", "64")
                .set("autocomplete", "off")
        };
        let group = line()
            .set("autocapitalize", "none")
            .set("spellcheck", "false")
            .set("value", browser::parameter(&browser::fragment(), "group"));
        let default = text(move || {
            Some(self.list.get().map_or("Server default".into(), |it| {
                lifetime(it.default_ttl_sec) + " (default)"
            }))
        });
        let seconds = [900, 3_600, 28_800]
            .into_iter()
            .chain([1, 7, 30, 90, 365].map(|days| days * DAY_SEC));
        let lifetimes = el("select")
            .child(option("", "").live_text(default))
            .children(
                seconds
                    .map(|it| option(&it.to_string(), &lifetime(it)))
                    .collect(),
            );
        let uses = el("input")
            .set("type", "number")
            .set("min", "1")
            .set("max", "10000")
            .set("placeholder", "any number");
        let row = el("div.row")
            .child(labelled("invite-label", "Label (optional)", line()))
            .child(labelled("invite-group", "Group (optional)", group))
            .child(labelled("invite-ttl", "Valid for", lifetimes))
            .child(labelled("invite-uses", "Device limit (optional)", uses))
            .child(el("div").child(busy_button(
                "make-invite",
                "Create invite",
                self.is_creating,
            )));
        el("form")
            .child(row)
            .child(error_message("invite-error", errors.text()))
            .on("submit", move |event| {
                event.prevent_default();
                match typed_request() {
                    Ok(request) => self.create(request, errors),
                    Err(error) => errors.set_general(Some(error)),
                }
            })
    }

    fn create(self, request: InviteRequest, errors: FormErrors) {
        if self.store.peek(|state| state.route == Route::Invites) {
            browser::replace_url(&browser::group_address(
                Route::Invites,
                request.group.as_ref(),
            ));
        }
        errors.attempt(
            self.store,
            self.is_creating,
            requests::show(self.store, request),
        );
    }

    fn table(self) -> Element {
        let errors = FormErrors::default();
        let ids = move || {
            let is_listed = |(at, it): &(usize, &InviteRow)| {
                *at < RECENT_ROWS || it.state == InviteState::Open || (it.uses > 0 && !it.revoked)
            };
            Some(
                self.list
                    .get()?
                    .invites
                    .iter()
                    .enumerate()
                    .filter(is_listed)
                    .map(|(_, it)| it.jti.clone())
                    .collect(),
            )
        };
        let rows = keyed(ids, move |id| Some(self.row(id, errors).view()));
        el("section")
            .set("aria-labelledby", "invites-title")
            .shown_if(move || self.list.get().is_some_and(|it| !it.invites.is_empty()))
            .child(el("h2#invites-title").text("All invites"))
            .child(alert(errors.text()))
            .child(scrolling("div.scroll", "Invites").child(table_with_body(
                "invites",
                HEADS,
                el("tbody").child(rows),
            )))
    }

    fn row(self, id: String, errors: FormErrors) -> Element {
        let invite = Memo::new(move |_| {
            self.list
                .get()?
                .invites
                .iter()
                .find(|it| it.jti == id)
                .cloned()
        });
        let cell = |column| {
            el("span")
                .live_text(text(move || {
                    cells(&invite.get()?, self.store).into_iter().nth(column)
                }))
                .view()
        };
        let revoke = button("button", "Revoke", move || {
            if let Some(invite) = invite.get() {
                spawn_local(self.revoke(invite, errors));
            }
        });
        // Devices can come back, and stay in their group, after their invite has expired.
        let revoke = revoke.shown_if(move || invite.get().is_some_and(|it| !it.revoked));
        let show = button("button", "Show", move || {
            if let Some(invite) = invite.get() {
                self.create(requests::valid(invite.group), errors);
                browser::scroll_up();
                browser::focus("invites-heading");
            }
        });
        let show = show.shown_if(move || invite.get().is_some_and(|it| self.can_switch_to(&it)));
        table_row(
            HEADS,
            (0..HEADS.len() - 1)
                .map(cell)
                .chain([el("span.row-actions").child(revoke).child(show).view()])
                .collect(),
        )
    }

    /// Whether the server would return this invite for its group, and the tab shows another.
    fn can_switch_to(self, invite: &InviteRow) -> bool {
        self.list.get().is_some_and(|list| {
            let shown = self
                .store
                .invite()
                .and_then(|it| requests::row_of(&it, &list));
            list.reusable(invite.group.as_ref()) == Some(invite) && shown != Some(invite)
        })
    }

    async fn revoke(self, invite: InviteRow, errors: FormErrors) {
        let question = invite.label.map_or("Revoke the invite?".into(), |it| {
            format!("Revoke the invite for {it}?")
        });
        let detail = "Devices that joined with it are disconnected, and its links stop working.";
        if confirmed(&question, detail, "Revoke").await
            && let Some(key) = self.store.key()
        {
            let response = api::delete(
                &key,
                &format!("api/invites/{}", browser::encoded(&invite.jti)),
            )
            .await;
            errors.set_general(response.err().and_then(|it| self.store.failed(it)));
            self.list.refresh();
        }
    }
}

fn typed_request() -> Result<InviteRequest, String> {
    let typed = |id| Some(browser::value_of(id).trim().to_owned()).filter(|it| !it.is_empty());
    // A number field also accepts `1e2` and `5.0`.
    let number = |id| typed(id).map(|it| js_sys::parse_float(&it) as u64);
    let seconds = number("invite-ttl");
    let group = typed("invite-group").map(|it| it.parse::<GroupName>());
    Ok(InviteRequest {
        worker_label: typed("invite-label"),
        group: group.transpose().map_err(|error| {
            browser::focus("invite-group");
            format!("The name of a group {error}, such as my-lab.")
        })?,
        ttl_sec: seconds.filter(|it| *it <= DAY_SEC),
        valid_days: seconds
            .filter(|it| *it > DAY_SEC)
            .map(|it| (it / DAY_SEC) as u16),
        max_uses: number("invite-uses").map(|it| it as u32),
        ..InviteRequest::default()
    })
}

fn cells(invite: &InviteRow, store: Store) -> [String; 4] {
    let now = api::server_time(store.now());
    let group = invite.group.as_ref().map(|it| format!("group {it}"));
    let name = joined(&[
        invite.label.as_deref().unwrap_or_default(),
        &group.unwrap_or_default(),
    ]);
    let state = match invite.state {
        InviteState::Open => &time_left(invite.expires_at.0.since(now)),
        InviteState::UsedUp => "used up",
        InviteState::Replaced => "replaced",
        InviteState::Expired => "expired",
        InviteState::Revoked => "revoked",
    };
    let limit = invite
        .max_uses
        .map(|it| format!(" of {}", grouped(it.into())));
    [
        if name.is_empty() {
            "No label".into()
        } else {
            name
        },
        state.into(),
        grouped(invite.uses) + &limit.unwrap_or_default(),
        ago(now.since(invite.issued_at.0)),
    ]
}
