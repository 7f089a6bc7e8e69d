//! The view for each route.

use leptos::prelude::*;

use crate::components::field::flag;
use crate::components::job_panel::JobPanel;
use crate::components::new_job::NewJob;
use crate::components::part::part;
use crate::inputs::Inputs;
use crate::route::Route;
use crate::store::Store;

pub(crate) fn shown(route: Route) -> AnyView {
    let store = expect_context::<Store>();
    match route {
        Route::Home => alone("home"),
        Route::New => view! { <main><NewJob/></main> }.into_any(),
        Route::CloneJob(_) => {
            // The job replaces all fields, so they appear only once it has arrived.
            let is_cloned = expect_context::<Inputs>().is_cloned;
            let is_cloned = flag(move || is_cloned.get());
            let content = move || match is_cloned.get() {
                Some(_) => view! { <NewJob/> }.into_any(),
                None => view! { <p class="hint center" prop:textContent="Loading the job …"></p> }
                    .into_any(),
            };
            view! { <main>{content}</main> }.into_any()
        }
        Route::Jobs => alone("jobs"),
        Route::Job(id) => {
            let shards = store.select(|state| Some(state.job.as_ref()?.shards()?.total));
            let has_shards = flag(move || shards.with(Option::is_some));
            view! {
                <main id="job">
                    <JobPanel/>
                    {move || has_shards.get().map(|_| part("shards", id.to_string()))}
                </main>
            }
            .into_any()
        }
        Route::Devices => alone("devices"),
        Route::Invites => alone("invites"),
        Route::Room => alone("room"),
    }
}

/// Renders a page that consists of one JavaScript view.
fn alone(name: &'static str) -> AnyView {
    view! { <main>{part(name, String::new())}</main> }.into_any()
}
