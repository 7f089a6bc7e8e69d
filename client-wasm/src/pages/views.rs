//! The view for each route.

use leptos::prelude::*;

use crate::components::elements::{Element, alert, el, titled, when};
use crate::components::field::{flag, text};
use crate::components::new_job::NewJob;

use crate::inputs::Inputs;
use crate::pages::{devices, groups, home, invites, job, jobs, keys, script};
use crate::route::Route;
use crate::state::State;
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
        Route::New => view! { <main><NewJob/></main> }.into_any(),
        Route::CloneJob(_) => {
            // The job replaces all fields, so they appear only once it has arrived.
            let Inputs {
                is_cloned,
                clone_error,
                missing_inputs,
                ..
            } = expect_context();
            let is_cloned = flag(move || is_cloned.get());
            let content = move || match is_cloned.get() {
                Some(_) => match clone_error.get_untracked() {
                    Some(why) => unavailable(route, why),
                    None => view! { <NewJob/> }.into_any(),
                },
                None => view! { <p class="hint center" prop:textContent="Loading the job …"></p> }
                    .into_any(),
            };
            let note = el("p#input-note.notice").live_text(text(move || missing_inputs.get()));
            view! { <main>{note.view()}{content}</main> }.into_any()
        }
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
