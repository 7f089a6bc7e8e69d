//! The "Devices" view: connected workers, absent devices, and nodes.

mod admin;
mod table;

use std::sync::Arc;

use http_api::{ClusterMetrics, IsoTime, NodeList, WorkerList};
use leptos::prelude::*;

use crate::browser;
use crate::components::elements::{Element, alert, el, link};
use crate::components::field::{flag, text};
use crate::components::polled::{OFTEN, Polled, REGULARLY};
use crate::devices::{Row, absent, nodes, workers};
use crate::format::counted;
use crate::route::Route;
use admin::Admin;
use table::Table;

pub(crate) fn sections() -> Element {
    let metrics = Polled::<ClusterMetrics>::new("api/metrics/cluster?limit=500".into(), || OFTEN);
    let list = Polled::<WorkerList>::new("api/workers?all=1".into(), || REGULARLY);
    let node_list = Polled::<NodeList>::new("api/nodes".into(), || REGULARLY);
    let admin = Admin::of_signed_in_key(list);
    let absent = |id, heads, rows: fn(&WorkerList, IsoTime) -> Vec<Row>| {
        let rows = move || Some(rows(&*list.get()?, metrics.get()?.now));
        Table::new(id, heads, admin, Box::new(rows))
    };
    let node_rows = move || Some(nodes::rows(&*node_list.get()?, metrics.get()?.now));
    let errors = [metrics.error(), list.error()];
    el("div#part-devices.part")
        .live("data-stale", text(move || errors.iter().find_map(Get::get)))
        .child(connected(metrics, list, admin))
        .child(
            absent("refusals", absent::REFUSAL_HEADS, absent::refusals)
                .section("Refused in the last seven days"),
        )
        .child(
            absent("away", absent::AWAY_HEADS, absent::away)
                .dense()
                .section("Members that are away"),
        )
        .child(
            absent("dismissed", absent::AWAY_HEADS, absent::dismissed)
                .dense()
                .section("Dismissed devices"),
        )
        .child(absent("banned", absent::BAN_HEADS, absent::bans).section("Banned devices"))
        .child(Table::new("servers", nodes::HEADS, None, Box::new(node_rows)).section("Servers"))
}

fn connected(
    metrics: Polled<ClusterMetrics>,
    list: Polled<WorkerList>,
    admin: Option<Admin>,
) -> Element {
    let totals = move || Some(metrics.get()?.workers.totals);
    let summary = text(move || {
        let totals = totals()?;
        let devices = counted(totals.workers_connected as u64, "device");
        Some(format!("{devices}, {}", counted(totals.slots, "slot")))
    });
    let to_invites = |selector, label| {
        admin.map(|_| link(selector, browser::address(Route::Invites)).text(label))
    };
    let heading = el("div.heading")
        .child(el("h2#view-title").set("tabindex", "-1").text("Devices"))
        .child(el("span#summary.hint").live_text(summary))
        .children(Vec::from_iter(to_invites(
            "a.button.primary",
            "Add devices",
        )));
    let first_step = to_invites("a", "Create an invite");
    let none =
        el("p#no-workers.hint")
            .live(
                "hidden",
                flag(move || totals().is_none_or(|it| it.workers_connected > 0)),
            )
            .child(el("span").text("No device is connected. "))
            .child(first_step.unwrap_or_else(|| el("span").text("Ask an admin for an invite")))
            .child(el("span").text(
                ", then open its link on any device with a browser: a laptop, a phone, a TV.",
            ));

    let shows_departed = RwSignal::new(false);
    let checkbox = el("input#show-gone")
        .set("type", "checkbox")
        .on("change", move |event| {
            shows_departed.set(event_target_checked(&event))
        });
    let rows = move || {
        // The list needs the database, whose outage must not hide the workers.
        let list = list.get().unwrap_or_else(|| Arc::new(Vec::new().into()));
        Some(workers::rows(&*metrics.get()?, &list, shows_departed.get()))
    };
    let footer = el("div.row-end")
        .child(
            el("label.check")
                .child(checkbox)
                .child(el("span").text("Show devices that have left")),
        )
        .children(Vec::from_iter(admin.map(Admin::pause_controls)));
    el("section#devices")
        .set("aria-labelledby", "view-title")
        .child(heading)
        .children(Vec::from_iter(admin.map(|it| alert(it.error()))))
        .child(none)
        .child(
            el("p#handicaps").live_text(text(move || Some(workers::handicap_notes(&*list.get()?)))),
        )
        .child(
            Table::new("workers", workers::HEADS, admin, Box::new(rows))
                .dense()
                .scrollable("List of devices"),
        )
        .child(footer)
}
