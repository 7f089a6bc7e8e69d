//! An API response that is fetched repeatedly while its view is shown.

use std::any::Any;
use std::marker::PhantomData;
use std::sync::Arc;
use std::time::Duration;

use leptos::prelude::*;
use leptos::task::spawn_local;
use serde::de::DeserializeOwned;

use crate::api::{self, CallError};
use crate::browser;
use crate::components::field::{FormErrors, Text};
use crate::store::Store;

pub(crate) const OFTEN: Duration = Duration::from_secs(1);
pub(crate) const SLOWLY: Duration = Duration::from_secs(10);
const BYTES_PER_DELAY: usize = 500_000;

/// Type-erased, so that all responses share the machine code of one signal and one task.
type Body = Arc<dyn Any + Send + Sync>;
type Parser = fn(&str) -> Option<Body>;
type Delay = Box<dyn Fn() -> Duration>;

pub(crate) struct Polled<T>(Poller, PhantomData<fn() -> T>);

impl<T> Clone for Polled<T> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<T> Copy for Polled<T> {}

impl<T: DeserializeOwned + Send + Sync + 'static> Polled<T> {
    /// Starts polling `path`. `delay` gives the time between requests, which is longer for a large response.
    pub(crate) fn new(path: String, delay: impl Fn() -> Duration + 'static) -> Self {
        let parse: Parser = |text| Some(Arc::new(serde_json::from_str::<T>(text).ok()?));
        Self(Poller::start(path, parse, Box::new(delay)), PhantomData)
    }

    /// Returns the latest response, and subscribes the calling view to it.
    pub(crate) fn get(self) -> Option<Arc<T>> {
        self.0.body.try_get()??.downcast().ok()
    }

    /// Returns the error of the latest request.
    pub(crate) fn error(self) -> Text {
        self.0.errors.text()
    }

    /// Skips the current delay.
    pub(crate) fn refresh(self) {
        self.0.is_due.try_set(true);
    }
}

#[derive(Clone, Copy, Default)]
struct Poller {
    body: RwSignal<Option<Body>>,
    errors: FormErrors,
    is_due: RwSignal<bool>,
}

impl Poller {
    fn start(path: String, parse: Parser, delay: Delay) -> Self {
        let poller = Self::default();
        spawn_local(poller.run(expect_context(), path, parse, delay));
        poller
    }

    async fn run(self, store: Store, path: String, parse: Parser, delay: Delay) {
        let mut known = String::new();
        // Setting a signal fails once its view is gone.
        while self.is_due.try_set(false).is_none()
            && let Some(key) = store.key()
        {
            let fetched = api::text(&key, &path).await.and_then(|text| {
                if text != known {
                    let body = parse(&text).ok_or(CallError::InvalidResponse)?;
                    self.body.try_set(Some(body));
                    known = text;
                }
                Ok(())
            });
            if self.is_due.is_disposed() {
                return;
            }
            let is_gone = matches!(fetched, Err(CallError::Rejected { status: 404, .. }));
            self.errors
                .set_general(fetched.err().and_then(|it| store.failed(it)));
            if is_gone {
                return;
            }
            self.wait(delay() * (1 + known.len() / BYTES_PER_DELAY) as u32)
                .await;
        }
    }

    /// Waits for `delay` and for the page to be visible, unless a refresh is requested.
    async fn wait(self, mut delay: Duration) {
        const STEP: Duration = Duration::from_millis(200);
        while self.is_due.try_get_untracked() == Some(false)
            && (!delay.is_zero() || browser::is_hidden())
        {
            browser::sleep(STEP).await;
            delay = delay.saturating_sub(STEP);
        }
    }
}
