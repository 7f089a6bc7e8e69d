//! The "Show to a room" view: an invite's QR code and phrase in large type, and the devices that join.

use std::collections::BTreeMap;
use std::sync::Arc;

use http_api::{DeviceContribution, WorkerList};
use leptos::prelude::*;
use shared::group::GroupName;

use super::card;
use super::requests::{self, Renews};
use crate::api::{self, CallError};
use crate::browser;
use crate::components::elements::{Element, alert, button, el, keyed, link};
use crate::components::field::{FormErrors, dynamic, text};
use crate::components::polled::{OFTEN, Polled};
use crate::format::{counted, duration};
use crate::invite::{LatestInvite, Links, time_left};
use crate::route::Route;
use crate::state::Key;
use crate::store::Store;

const MAX_SHOWN: usize = 60;

/// The devices of the invite's group.
#[derive(Clone, Default)]
struct Attendance {
    /// The id and name of each connected worker, the latest arrival first.
    present: Vec<(String, String)>,
    /// The totals of each device that this view has seen, so that their sum stays when one leaves.
    totals: BTreeMap<String, DeviceContribution>,
}

pub(crate) fn page() -> Element {
    let store = expect_context::<Store>();
    let list = requests::poll(store, Renews::Replaced);
    let group = browser::named_group();
    let back = browser::group_address(Route::Invites, group.as_ref());
    let attendance = Polled::with(
        move |key, earlier| attendance(key, group.clone(), earlier),
        || 2 * OFTEN,
    );
    let is_open = move || {
        store
            .invite()
            .is_some_and(|it| it.closed_reason().is_none())
    };
    let joined = text(move || {
        Some(
            match requests::row_of(&store.invite()?, &*list.get()?).map_or(0, |it| it.uses) {
                0 => "Nobody has joined with this invite yet".into(),
                uses => counted(uses, "device") + " joined with this invite",
            },
        )
    });
    let left = text(move || {
        let invite = store.invite()?;
        Some(invite.closed_reason().map_or(
            format!("Invite: {}", time_left(invite.ends_at.since(store.now()))),
            String::from,
        ))
    });
    let full_screen = button("button#whole-screen", "Full screen", || {
        browser::invoke("part-room", "requestFullscreen")
    });
    let (errors, is_renewing) = (FormErrors::default(), RwSignal::new(false));
    let renew = button("button#renew-invite", "Show a valid invite", move || {
        let request = store
            .invite()
            .map_or(requests::valid(browser::named_group()), |it| {
                requests::valid_like(&it)
            });
        errors.attempt(store, is_renewing, requests::show(store, request));
    });
    let actions = el("div.actions")
        .child(renew.shown_if(move || !is_open()))
        .optional(document().fullscreen_enabled().then_some(full_screen))
        .child(link("a#leave-room.button", back).text("Back"));
    let code = dynamic(move || {
        let links = chosen_links(&store.invite()?);
        let image = el("img#room-qr")
            .set("src", links.0.invite_qr_data_url.as_ref()?)
            .set("alt", format!("QR code of {}", links.best()));
        Some(image.view())
    });
    let how_to_join = dynamic(move || {
        let invite = store.invite()?;
        Some(
            steps(&invite, &chosen_links(&invite))
                .shown_if(is_open)
                .view(),
        )
    });
    let way = el("div.way")
        .child(
            el("h2#room-title")
                .set("tabindex", "-1")
                .text("Lend your device"),
        )
        .child(how_to_join)
        .child(
            el("p#joined-count.joined")
                .set("role", "status")
                .live_text(joined),
        )
        .child(el("p#together").live_text(text(move || together(&*attendance.get()?))))
        .child(names(attendance))
        .child(el("p.hint").live_text(left))
        .child(alert(errors.text()))
        .child(actions);
    el("div#part-room.part")
        .live("data-stale", attendance.error())
        .child(el("div.code").child(code).shown_if(is_open))
        .child(way)
}

/// Returns the links for the network that was chosen on the invite's card.
fn chosen_links(invite: &LatestInvite) -> Links {
    let (mut all, host) = (
        invite.links(),
        browser::parameter(&browser::fragment(), "host"),
    );
    all.swap_remove(all.iter().position(|it| it.host() == host).unwrap_or(0))
}

fn steps(invite: &LatestInvite, links: &Links) -> Element {
    let phrase = invite.created.phrase_code.as_ref();
    el("div")
        .optional(card::loopback_warning(links, &invite.created))
        .optional(invite.created.group.as_ref().map(card::group_notice))
        .child(el("p").text("Scan the code, or open"))
        .child(el("p#room-address.address").text(links.page_to_type()))
        .optional(phrase.map(|_| el("p").text("and type")))
        .optional(phrase.map(|it| {
            el("p#room-words.phrase")
                .children(it.split(' ').map(|word| el("span").text(word)).collect())
        }))
        .optional(card::certificate_notice(invite, links))
}

fn names(attendance: Polled<Attendance>) -> Element {
    let ids = move || {
        Some(
            attendance
                .get()?
                .present
                .iter()
                .take(MAX_SHOWN)
                .map(|it| it.0.clone())
                .collect(),
        )
    };
    el("ul#joined")
        .set("aria-label", "Connected devices")
        .child(keyed(ids, move |id| {
            let name = text(move || {
                Some(
                    attendance
                        .get()?
                        .present
                        .iter()
                        .find(|it| it.0 == id)?
                        .1
                        .clone(),
                )
            });
            Some(el("li").set("dir", "auto").live_text(name).view())
        }))
}

async fn attendance(
    key: Key,
    group: Option<GroupName>,
    earlier: Option<Arc<Attendance>>,
) -> Result<Attendance, CallError> {
    let list: WorkerList = api::get(&key, "api/workers").await?;
    let Attendance {
        mut present,
        mut totals,
    } = earlier.map_or_default(Arc::unwrap_or_clone);
    present.retain(|(id, _)| list.workers.iter().any(|it| it.worker_id.as_str() == id));
    for worker in list
        .workers
        .into_iter()
        .filter(|it| it.condition.group == group)
    {
        let id = worker.worker_id.to_string();
        let name = worker
            .device
            .device_name
            .map_or(id.clone(), |it| it.as_str().into());
        totals.extend(worker.device.device_id.zip(worker.device.contribution));
        match present.iter_mut().find(|it| it.0 == id) {
            Some(known) => known.1 = name,
            None => present.insert(0, (id, name)),
        }
    }
    Ok(Attendance { present, totals })
}

fn together(attendance: &Attendance) -> Option<String> {
    let shards = attendance.totals.values().map(|it| it.shards).sum();
    let seconds: f64 = attendance
        .totals
        .values()
        .map(|it| it.compute_seconds.0)
        .sum();
    (shards > 0).then(|| {
        format!(
            "Together: {} of computing, {} done",
            duration((1000.0 * seconds) as u64),
            counted(shards, "piece")
        )
    })
}
