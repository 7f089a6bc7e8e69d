//! The dashboard's state. It changes only in `apply`, which is pure and tested natively.

mod job;
mod outcome;

use std::fmt;

use http_api::KeyRole;
use shared::ids::JobId;
use shared::time::UnixMillis;

use crate::route::Route;

pub use job::{Awaited, FollowedJob, JobAction, JobEvent, Link, state_of};
pub use outcome::{Collected, MAX_ROWS, NotReadable, Outcome};

/// The client key as it was typed.
#[derive(Clone, PartialEq, Eq)]
pub struct Key(pub String);

impl fmt::Debug for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Key([redacted])")
    }
}

/// Everything that the views show.
#[derive(Debug, Clone, Default)]
pub struct State {
    pub access: Access,
    /// The name and role of a named key; `None` for `CLIENT_API_KEY`.
    pub holder: Option<(String, KeyRole)>,
    pub job: Option<FollowedJob>,
    pub route: Route,
    /// The error of a background request, which means that the views may be out of date.
    pub background_error: Option<String>,
}

/// The sign-in state.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Access {
    /// Signed out, with the error message if a sign-in failed.
    Out(Option<String>),
    /// A saved key, or the key in a link, is being checked.
    Returning,
    /// Signed in with a key that the server has accepted.
    In(Key),
}

impl Default for Access {
    fn default() -> Self {
        Self::Out(None)
    }
}

#[derive(Debug, Clone)]
pub enum Event {
    /// A saved key, or the key in a link, is being checked.
    Returned,
    /// The server named the holder of the key that is signing in.
    Identified(Option<(String, KeyRole)>),
    SignedIn(Key),
    /// A sign-in failed, or the current key is no longer accepted.
    SignInRejected(String),
    SignedOut,
    /// The server accepted a job, which is followed from now on.
    JobSubmitted {
        id: JobId,
        /// The server's note about the job's plan.
        note: Option<String>,
        at: UnixMillis,
    },
    /// The user opened a job that was submitted earlier.
    JobReopened(JobId),
    /// The user navigated to another view.
    Navigated(Route),
    /// An update of a job. It is ignored unless that job is being followed.
    Job {
        id: JobId,
        at: UnixMillis,
        event: JobEvent,
    },
    /// A background request failed.
    BackgroundFailed(String),
    /// A background request succeeded.
    Recovered,
}

impl State {
    pub fn apply(&mut self, event: Event) {
        match event {
            Event::Returned => self.access = Access::Returning,
            Event::Identified(holder) => self.holder = holder,
            Event::SignedIn(key) => self.access = Access::In(key),
            Event::SignInRejected(why) => {
                self.access = Access::Out(Some(why));
                self.background_error = None;
            }
            Event::SignedOut => {
                *self = Self {
                    route: self.route,
                    ..Self::default()
                };
            }
            Event::JobSubmitted { id, note, at } => {
                self.job = Some(FollowedJob::submitted(id, note, at));
            }
            Event::JobReopened(id) => self.job = Some(FollowedJob::found(id)),
            Event::Navigated(route) => self.route = route,
            Event::Job { id, at, event } => self.job_event(id, at, event),
            Event::BackgroundFailed(why) => self.background_error = Some(why),
            Event::Recovered => self.background_error = None,
        }
    }

    fn job_event(&mut self, id: JobId, at: UnixMillis, event: JobEvent) {
        if let Some(job) = self.job.as_mut().filter(|job| job.id == id) {
            job.apply(at, event);
        }
    }

    /// Returns the key while the user is signed in.
    pub const fn key(&self) -> Option<&Key> {
        match &self.access {
            Access::In(key) => Some(key),
            Access::Out(_) | Access::Returning => None,
        }
    }

    pub fn role(&self) -> KeyRole {
        self.holder.as_ref().map_or(KeyRole::Admin, |it| it.1)
    }

    /// Whether the key is another one than the operator's `CLIENT_API_KEY`, which has no name.
    pub fn has_named_key(&self) -> bool {
        self.holder.as_ref().is_some_and(|it| !it.0.is_empty())
    }

    /// Whether the key has at least the role `needed`.
    pub fn may(&self, needed: KeyRole) -> bool {
        needed == KeyRole::Read || [needed, KeyRole::Admin].contains(&self.role())
    }

    /// Whether the key may pause, cancel or retry the work of the key named `owner`.
    pub fn may_control(&self, owner: Option<&String>) -> bool {
        let is_own = self.holder.as_ref().map(|it| &it.0) == owner;
        self.may(if is_own {
            KeyRole::Submit
        } else {
            KeyRole::Admin
        })
    }

    /// Returns what remains to be fetched for job `id`; `None` if nothing does, or another job is being followed.
    pub fn awaited(&self, id: JobId) -> Option<Awaited> {
        self.job.as_ref().filter(|job| job.id == id)?.awaited()
    }
}

#[cfg(test)]
mod tests {
    use http_api::Members;
    use serde_json::json;

    use super::*;

    const A: &str = "0b1e0000-0000-4000-8000-00000000000a";
    const B: &str = "0b1e0000-0000-4000-8000-00000000000b";

    fn id(text: &str) -> JobId {
        text.parse().unwrap()
    }

    fn after(events: impl IntoIterator<Item = Event>) -> State {
        let mut state = State::default();
        events.into_iter().for_each(|event| state.apply(event));
        state
    }

    fn submitted(job: &str) -> Event {
        Event::JobSubmitted {
            id: id(job),
            note: Some("a note".into()),
            at: UnixMillis(0),
        }
    }

    fn signed_in() -> Event {
        Event::SignedIn(Key("secret".into()))
    }

    #[test]
    fn events_of_another_job_are_ignored() {
        let done = Members::of(&json!({
            "jobId": A, "status": "done", "controlState": "running", "executionModel": "single",
            "task": {"op": "add", "a": 1, "b": 2}, "result": null, "error": null,
        }));
        let stale_event = Event::Job {
            id: id(A),
            at: UnixMillis(0),
            event: JobEvent::Snapshot(done),
        };
        let state = after([submitted(A), submitted(B), stale_event]);
        assert_eq!(state.awaited(id(A)), None);
        assert_eq!(state.awaited(id(B)), Some(Awaited::Changes));
    }

    #[test]
    fn rejected_key_signs_out_but_keeps_the_job() {
        let state = after([
            signed_in(),
            submitted(A),
            Event::SignInRejected("No.".into()),
        ]);
        assert_eq!(state.access, Access::Out(Some("No.".into())));
        assert!(state.key().is_none() && state.job.is_some());
    }

    #[test]
    fn rejected_key_clears_the_connection_error() {
        let background_error = || Event::BackgroundFailed("The server cannot be reached.".into());
        let state = after([
            signed_in(),
            background_error(),
            Event::SignInRejected("No.".into()),
        ]);
        assert_eq!(state.background_error, None);
        assert_eq!(
            after([signed_in(), background_error()])
                .background_error
                .unwrap()
                .len(),
            29
        );
    }

    #[test]
    fn sign_out_clears_key_and_job() {
        let state = after([signed_in(), submitted(A), Event::SignedOut]);
        assert_eq!(state.access, Access::Out(None));
        assert!(state.job.is_none());
    }

    #[test]
    fn reopened_job_is_followed_without_elapsed_time() {
        let mut state = after([submitted(A), Event::JobReopened(id(B))]);
        assert_eq!(state.awaited(id(B)), Some(Awaited::Changes));
        state.apply(Event::Job {
            id: id(B),
            at: UnixMillis(50),
            event: JobEvent::Snapshot(Members::of(&json!({
                "jobId": B, "status": "done", "controlState": "running",
                "executionModel": "single", "task": {"op": "add", "a": 1, "b": 2},
                "result": null, "error": null,
            }))),
        });
        assert_eq!(
            state.job.as_ref().unwrap().elapsed_ms(UnixMillis(99)),
            None,
            "when it ended is not known"
        );
    }

    #[test]
    fn sign_out_keeps_the_route() {
        let state = after([
            signed_in(),
            Event::Navigated(Route::Devices),
            Event::SignedOut,
        ]);
        assert_eq!(state.route, Route::Devices);
    }

    #[test]
    fn the_key_is_not_shown_in_logs() {
        let shown = format!("{:?}", after([signed_in()]));
        assert!(!shown.contains("secret"), "{shown}");
    }
}
