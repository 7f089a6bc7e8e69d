//! The card of the latest invite: its QR code, links and phrase.

use http_api::{InviteCreated, self_signed};
use leptos::prelude::*;
use shared::group::{GroupName, LOCAL_GROUP};

use crate::browser;
use crate::components::copy::copy_button;
use crate::components::elements::{Element, el, labelled, link, option};
use crate::components::field::{dynamic, text};
use crate::invite::{FOR_OTHER_DEVICES, LatestInvite, Links};
use crate::route::Route;
use crate::store::Store;

const LOCAL_ONLY: &str = "The group “local” is for the browsers of the server's own computer. For other devices, choose \
    another name.";
const WILL_WARN: &str =
    "The browser will warn once that the connection is not private. To continue, press:";
const WHICH_HOST: &str = "Address of this computer (try another if a device cannot open the link)";

pub(super) fn card(store: Store, invite: LatestInvite) -> Element {
    if let Some(reason) = invite.closed_reason() {
        return el("p#invite-closed.hint")
            .set("role", "status")
            .text(format!("{reason} Create a new one to add devices."));
    }
    let (all, created) = (invite.links(), invite.created.clone());
    let host = RwSignal::new(all[0].host().to_owned());
    let hosts = el("select")
        .children(all.iter().map(|it| option(it.host(), it.host())).collect())
        .on("change", move |_| {
            host.set(browser::value_of("invite-host"))
        });
    let title = match invite.label.as_str() {
        "" => "Open this on another device".into(),
        label => format!("Invite for {label}"),
    };
    let certificate = certificate_notice(&invite, &all[0]);
    let shown = invite.clone();
    let has_hosts = all.len() > 1;
    let group = created.group.clone();
    let room = text(move || {
        let host = if has_hosts { host.get() } else { String::new() };
        let group = group.as_ref().map_or("", GroupName::as_str);
        Some(browser::address(Route::Room) + &browser::query(&[("group", group), ("host", &host)]))
    });
    el("div#invite.card")
        .set("role", "group")
        .set("aria-labelledby", "invite-title")
        .child(
            el("div.heading")
                .child(el("h3#invite-title").text(title))
                .child(
                    el("a#show-room.button")
                        .leading_to(room)
                        .text("Show to a room"),
                ),
        )
        .child(
            el("p#invite-left.hint")
                .set("role", "timer")
                .live_text(text(move || Some(invite.countdown(store.now())))),
        )
        .optional(created.group.as_ref().map(group_notice))
        .optional(has_hosts.then(|| labelled("invite-host", WHICH_HOST, hosts)))
        .child(dynamic(move || {
            Some(ways(all.iter().find(|it| it.host() == host.get())?, &shown).view())
        }))
        .optional(certificate)
}

pub(super) fn group_notice(group: &GroupName) -> Element {
    el("p#invite-grants")
        .child(el("span").text("Whoever opens this joins the group "))
        .child(el("b").text(group.as_str()))
        .child(el("span").text(" and gets its private jobs."))
}

/// Prepares volunteers for their browser's warning.
pub(super) fn certificate_notice(invite: &LatestInvite, links: &Links) -> Option<Element> {
    let steps = self_signed::STEPS.map(|(browser, steps)| {
        el("li")
            .child(el("b").text(format!("{browser}: ")))
            .child(el("span").text(steps))
    });
    (invite.is_self_signed && links.page().starts_with("https:")).then(|| {
        el("div#certificate-notice")
            .child(el("p").text(WILL_WARN))
            .child(el("ul").children(steps.into()))
            .child(el("p").text(self_signed::MEANING))
    })
}

pub(super) fn loopback_warning(links: &Links, created: &InviteCreated) -> Option<Element> {
    let warning = match created.group.as_ref().map(GroupName::as_str) {
        Some(LOCAL_GROUP) => LOCAL_ONLY.into(),
        _ => format!("Only this computer can open this link. {FOR_OTHER_DEVICES}"),
    };
    links
        .is_loopback()
        .then(|| el("p#only-here.error").text(warning))
}

fn ways(links: &Links, invite: &LatestInvite) -> Element {
    let created = &invite.created;
    let phrase = created.phrase_code.as_deref();
    let code = links.0.invite_qr_data_url.as_ref().map(|url| {
        el("div")
            .child(
                el("img#invite-qr.qr")
                    .set("src", url)
                    .set("alt", "QR code of the link"),
            )
            .child(
                el("p").child(
                    link("a#download-qr.button", url.clone())
                        .set("download", "invite.png")
                        .text("Download QR code"),
                ),
            )
    });
    let page = el("p#typed-at.hint")
        .child(el("span").text("Volunteers type these words at "))
        .child(el("b").text(links.page()));
    let full = &links.0.invite_url;
    let texts = el("div")
        .child(copyable(
            "invite-link",
            "Link",
            &invite.pinned(links.best()),
        ))
        .optional(phrase.map(|it| copyable("invite-words", "Words to say aloud", it).child(page)))
        .optional(
            links
                .0
                .short_invite_url
                .as_ref()
                .map(|it| copyable("invite-short", "Short link to type", it)),
        )
        .optional(
            (links.best() != full)
                .then(|| copyable("invite-full", "Full link", &invite.pinned(full))),
        );
    el("div")
        .optional(loopback_warning(links, created))
        .child(el("div.ways").optional(code).child(texts))
}

fn copyable(id: &'static str, label: &str, value: &str) -> Element {
    let field = el("textarea")
        .set("id", id)
        .set("readonly", "")
        .set("rows", "1")
        .set("spellcheck", "false")
        .on("focus", move |_| browser::invoke(id, "select"))
        .text(value);
    el("div")
        .child(el("label").set("for", id).text(label))
        .child(el("div.copy").child(field).child(copy_button(id, label)))
}
