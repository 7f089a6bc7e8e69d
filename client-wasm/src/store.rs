//! The reactive wrapper through which views read the state.

use leptos::prelude::*;
use shared::time::UnixMillis;

use crate::api::CallError;
use crate::browser;
use crate::state::{Event, Key, State};
use crate::storage;
use crate::subscription::Subscription;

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

    /// Creates a memo of part of the state. `part` is a function pointer, so that selectors of one type share their
    /// machine code.
    pub(crate) fn select<T>(self, part: fn(&State) -> T) -> Memo<T>
    where
        T: PartialEq + Send + Sync + 'static,
    {
        Memo::new(move |_| self.state.with(part))
    }

    /// Like [`Self::select`], for values that also depend on the current time.
    pub(crate) fn select_at<T>(self, part: fn(&State, UnixMillis) -> T) -> Memo<T>
    where
        T: PartialEq + Send + Sync + 'static,
    {
        Memo::new(move |_| {
            let now = self.now.get().max(browser::now());
            self.state.with(|state| part(state, now))
        })
    }

    /// Reads the state without subscribing to it.
    pub(crate) fn peek<T>(self, part: impl FnOnce(&State) -> T) -> T {
        self.state.with_untracked(part)
    }

    pub(crate) fn key(self) -> Option<Key> {
        self.peek(|state| state.key().cloned())
    }

    /// Advances the clock of [`Self::select_at`]. Called once a second.
    pub(crate) fn tick(self) {
        self.now.set(browser::now());
    }

    /// Replaces the job subscription, which cancels the previous one.
    pub(crate) fn set_subscription(self, subscription: Subscription) {
        self.subscription.set_value(Some(subscription));
    }

    /// Whether a job is being followed, or was followed to its end.
    pub(crate) fn is_subscribed(self) -> bool {
        self.subscription.with_value(Option::is_some)
    }

    /// Discards a key that the server has rejected, and shows the sign-in form with the error.
    pub(crate) fn discard_key(self, why: String) {
        storage::forget_key();
        self.reject(why);
    }

    /// Shows the sign-in form with an error, and keeps the saved key.
    pub(crate) fn reject(self, why: String) {
        self.subscription.set_value(None);
        self.apply(Event::SignInRejected(why));
    }

    /// Cancels the job subscription while a key is being checked.
    pub(crate) fn suspend(self) {
        self.subscription.set_value(None);
        self.apply(Event::Returned);
    }

    pub(crate) fn sign_out(self) {
        storage::forget_all();
        self.subscription.set_value(None);
        self.apply(Event::SignedOut);
    }

    /// Returns the message for a failed request. If the key was rejected, shows the sign-in form and returns `None`.
    pub(crate) fn failed(self, error: CallError) -> Option<String> {
        match error {
            CallError::Unauthorized(why) => {
                self.discard_key(why);
                None
            }
            CallError::Rejected { .. } | CallError::Unreachable | CallError::InvalidResponse => {
                Some(error.message())
            }
        }
    }
}
