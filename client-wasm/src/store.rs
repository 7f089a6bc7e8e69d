//! The reactive wrapper through which views read the state.

use std::time::Duration;

use leptos::prelude::*;
use shared::time::UnixMillis;

use crate::api::CallError;
use crate::browser;
use crate::invite::LatestInvite;
use crate::state::{Event, Key, State};
use crate::storage;
use crate::subscription::Subscription;

#[derive(Debug, Clone, Copy)]
pub(crate) struct Store {
    state: RwSignal<State>,
    now: RwSignal<UnixMillis>,
    invite: RwSignal<Option<LatestInvite>>,
    subscription: StoredValue<Option<Subscription>, LocalStorage>,
}

impl Store {
    pub(crate) fn new() -> Self {
        let now = RwSignal::new(browser::now());
        set_interval(move || now.set(browser::now()), Duration::from_secs(1));
        Self {
            state: RwSignal::new(State::default()),
            now,
            invite: RwSignal::new(storage::load_invite()),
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
            let now = self.now();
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

    /// Returns this device's time, and updates the calling view once a second.
    pub(crate) fn now(self) -> UnixMillis {
        self.now.get().max(browser::now())
    }

    /// Returns the invite that this tab shows, and subscribes the calling view to it.
    pub(crate) fn invite(self) -> Option<LatestInvite> {
        self.invite.get()
    }

    pub(crate) fn set_invite(self, invite: LatestInvite) {
        storage::save_invite(&invite);
        self.invite.set(Some(invite));
    }

    pub(crate) fn forget_invite(self) {
        storage::forget_invite();
        self.invite.set(None);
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
        storage::sign_out();
        self.invite.set(None);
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
