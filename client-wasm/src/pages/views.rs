//! The view for each route.

use leptos::prelude::*;
use leptos::task::spawn_local;

use crate::components::elements::{Element, alert, button, el, titled, when};
use crate::components::field::{dynamic, flag, text};
use crate::components::new_job::NewJob;
use crate::drafts;
use crate::inputs::Inputs;
use crate::pages::{devices, groups, home, invites, job, jobs, keys, script};
use crate::route::Route;
use crate::state::State;
use crate::storage;
use crate::store::Store;

pub(crate) fn shown(route: Route) -> AnyView {
    let store = expect_context::<Store>();
    if !store.peek(|state| state.may(route.needs())) {
        let (needed, own) = (route.needs(), store.peek(State::role));
        let why = format!(
            "This view needs a key with the role {needed}, and yours has the role {own}. Ask an admin for one."
        );
        return el("main").child(unavailable(route, why)).view();
    }
    match route {
        Route::Home => alone(home::page),
        Route::New | Route::CloneJob(_) => when(|| true, move || forms(store, route)),
        Route::Jobs => alone(jobs::page),
        Route::Job(id) => job::page(id),
        Route::Script(id) => script::page(id),
        Route::Devices => alone(devices::sections),
        Route::Groups => groups::page(),
        Route::Keys => keys::page(),
        Route::Invites => alone(invites::page),
        Route::Room => alone(invites::room::page),
    }
}

/// Renders the forms once their contents have loaded, because those replace all fields.
fn forms(store: Store, route: Route) -> Element {
    let typed = expect_context::<Inputs>();
    let is_open = flag(move || typed.route.get() == Some(route));
    let is_loading =
        move || is_open.with(Option::is_none) && typed.clone_error.with(Option::is_none);
    let has_earlier_changes = move || {
        is_open.with(Option::is_some)
            && route.copied_job().is_some()
            && storage::load_forms(route).is_some()
    };
    let earlier_changes = move || {
        let start_again = button(
            "button#start-again",
            "Start again from the job",
            move || spawn_local(drafts::start_again(store, typed, route)),
        );
        el("div#earlier-changes.notice.row-end")
            .child(el("span").text("This copy has your earlier changes."))
            .child(start_again)
    };
    el("main")
        .child(el("p#input-note.notice").live_text(text(move || typed.missing_inputs.get())))
        .child(when(has_earlier_changes, earlier_changes))
        .child(when(is_loading, || el("p.hint.center").text("Loading …")))
        .child(dynamic(move || {
            Some(unavailable(route, typed.clone_error.get()?))
        }))
        .child(dynamic(move || {
            is_open.get().map(|_| view! { <NewJob/> }.into_any())
        }))
}

/// Renders the content of the metrics page.
pub(crate) fn metrics(store: Store) -> AnyView {
    let rejection = store.select(|state| {
        state
            .key()
            .is_none()
            .then(|| "This key is no longer accepted. Reload the page.".to_owned())
    });
    el("div.part")
        .child(alert(rejection))
        .child(home::page())
        .child(devices::sections())
        .view()
}

/// Renders a page with elements of its own. Leptos would otherwise reuse those of the previous page, with their state.
fn alone(page: fn() -> Element) -> AnyView {
    el("main").child(when(|| true, page)).view()
}

fn unavailable(route: Route, why: String) -> AnyView {
    titled(route.name())
        .child(el("p#unavailable").text(why))
        .view()
}
