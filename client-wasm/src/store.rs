//! The reactive wrapper through which views read the state.

use leptos::prelude::*;
use shared::time::UnixMillis;

use crate::api::CallError;
use crate::browser;
use crate::state::{Event, Key, State};
use crate::storage;
use crate::subscription::Subscription;

/// The state, as every view gets it.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Store {
    state: RwSignal<State>,
    now: RwSignal<UnixMillis>,
    subscription: StoredValue<Option<Subscription>, LocalStorage>,
}

impl Store {
    pub(crate) fn new() -> Self {
        Self {
            state: RwSignal::new(State::default()),
            now: RwSignal::new(browser::now()),
            subscription: StoredValue::new_local(None),
        }
    }

    pub(crate) fn apply(self, event: Event) {
        self.state.update(|state| state.apply(event));
    }

    /// A part of the state; views that read it change only when it does. A function pointer, so
    /// that parts of one type share their machine code.
    pub(crate) fn select<T>(self, part: fn(&State) -> T) -> Memo<T>
    where
        T: PartialEq + Send + Sync + 'static,
    {
        Memo::new(move |_| self.state.with(part))
    }

    /// As [`Self::select`], of what changes with time, too.
    pub(crate) fn select_at<T>(self, part: fn(&State, UnixMillis) -> T) -> Memo<T>
    where
        T: PartialEq + Send + Sync + 'static,
    {
        Memo::new(move |_| {
            let now = self.now.get().max(browser::now());
            self.state.with(|state| part(state, now))
        })
    }

    /// A part of the state as it is, for who does not want to hear of changes.
    pub(crate) fn peek<T>(self, part: impl FnOnce(&State) -> T) -> T {
        self.state.with_untracked(part)
    }

    pub(crate) fn key(self) -> Option<Key> {
        self.peek(|state| state.key().cloned())
    }

    /// It is another second.
    pub(crate) fn tick(self) {
        self.now.set(browser::now());
    }

    /// The job that is followed from here on; its forerunner is not any more.
    pub(crate) fn set_subscription(self, subscription: Subscription) {
        self.subscription.set_value(Some(subscription));
    }

    /// Whether a job is followed, or was to its end.
    pub(crate) fn is_subscribed(self) -> bool {
        self.subscription.with_value(Option::is_some)
    }

    /// The key is not accepted (any more).
    pub(crate) fn refuse(self, why: String) {
        storage::forget_key();
        self.reject(why);
    }

    /// Shows the sign-in form with an error, and keeps the saved key.
    pub(crate) fn reject(self, why: String) {
        self.subscription.set_value(None);
        self.apply(Event::SignInRejected(why));
    }

    /// Another key is being checked; nothing goes on with the current one.
    pub(crate) fn suspend(self) {
        self.subscription.set_value(None);
        self.apply(Event::Returned);
    }

    pub(crate) fn sign_out(self) {
        storage::forget_all();
        self.subscription.set_value(None);
        self.apply(Event::SignedOut);
    }

    /// What a call that the user asked for did not give: `None` where the user has to sign in first.
    pub(crate) fn failed(self, error: CallError) -> Option<String> {
        match error {
            CallError::Unauthorized(why) => {
                self.refuse(why);
                None
            }
            CallError::Rejected { .. } | CallError::Unreachable | CallError::InvalidResponse => {
                Some(error.message())
            }
        }
    }
}
