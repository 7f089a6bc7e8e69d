//! Data from the API that is fetched repeatedly while its view is shown.

use std::any::Any;
use std::cell::RefCell;
use std::marker::PhantomData;
use std::pin::Pin;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use leptos::prelude::*;
use leptos::task::spawn_local;
use serde::de::DeserializeOwned;

use crate::api::{self, CallError};
use crate::browser;
use crate::components::field::{FormErrors, Text};
use crate::state::Key;
use crate::store::Store;

pub(crate) const OFTEN: Duration = Duration::from_secs(1);
pub(crate) const REGULARLY: Duration = Duration::from_secs(3);
pub(crate) const SLOWLY: Duration = Duration::from_secs(10);
/// The delay for data that changes only when its view asks for a refresh. Failed requests are still repeated.
pub(crate) const ON_DEMAND: Duration = Duration::MAX;
const BYTES_PER_DELAY: usize = 500_000;

/// Type-erased, so that all responses share the machine code of one signal and one task.
type Body = Arc<dyn Any + Send + Sync>;
type Parser = fn(&str) -> Option<Body>;
type Delay = Box<dyn Fn() -> Duration>;
/// One poll, which gives `None` if nothing has changed.
type Fetch = Pin<Box<dyn Future<Output = Result<Option<Body>, CallError>>>>;
type Fetcher = Box<dyn Fn(Key, Option<Body>) -> Fetch>;

pub(crate) struct Polled<T>(Poller, PhantomData<fn() -> T>);

impl<T> Clone for Polled<T> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<T> Copy for Polled<T> {}

impl<T: Send + Sync + 'static> Polled<T> {
    /// Starts polling `path`. `delay` gives the time between requests, which is longer for a large response.
    pub(crate) fn new(path: String, delay: impl Fn() -> Duration + 'static) -> Self
    where
        T: DeserializeOwned,
    {
        let parse: Parser = |text| Some(Arc::new(serde_json::from_str::<T>(text).ok()?));
        Self(Poller::of_path(path, parse, Box::new(delay)), PhantomData)
    }

    /// Starts polling with a function that makes its own requests. It gets its previous result.
    pub(crate) fn with<F>(
        fetch: impl Fn(Key, Option<Arc<T>>) -> F + 'static,
        delay: impl Fn() -> Duration + 'static,
    ) -> Self
    where
        F: Future<Output = Result<T, CallError>> + 'static,
    {
        let fetch: Fetcher = Box::new(move |key, previous| {
            let fetched = fetch(key, previous.and_then(|it| it.downcast().ok()));
            Box::pin(async move { Ok(Some(Arc::new(fetched.await?) as Body)) })
        });
        Self(Poller::start(fetch, Box::new(delay)), PhantomData)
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

    /// Refreshes whenever `trigger` changes.
    pub(crate) fn following(self, trigger: Text) -> Self {
        self.0.follow(trigger);
        self
    }
}

#[derive(Clone, Copy, Default)]
struct Poller {
    body: RwSignal<Option<Body>>,
    errors: FormErrors,
    is_due: RwSignal<bool>,
}

impl Poller {
    fn start(fetch: Fetcher, delay: Delay) -> Self {
        let poller = Self::default();
        spawn_local(poller.run(expect_context(), fetch, delay));
        poller
    }

    fn of_path(path: String, parse: Parser, delay: Delay) -> Self {
        let known = Rc::new(RefCell::new(String::new()));
        let measured = Rc::clone(&known);
        let fetch: Fetcher = Box::new(move |key, _| {
            let (path, known) = (path.clone(), Rc::clone(&known));
            Box::pin(async move {
                let text = api::text(&key, &path).await?;
                if text == *known.borrow() {
                    return Ok(None);
                }
                let body = parse(&text).ok_or(CallError::InvalidResponse)?;
                known.replace(text);
                Ok(Some(body))
            })
        });
        let delay =
            move || delay().saturating_mul((1 + measured.borrow().len() / BYTES_PER_DELAY) as u32);
        Self::start(fetch, Box::new(delay))
    }

    fn follow(self, trigger: Text) {
        Effect::new(move |earlier: Option<()>| {
            trigger.with(|_| ());
            if earlier.is_some() {
                self.is_due.set(true);
            }
        });
    }

    async fn run(self, store: Store, fetch: Fetcher, delay: Delay) {
        // Setting a signal fails once its view is gone.
        while self.is_due.try_set(false).is_none()
            && let Some(key) = store.key()
        {
            let fetched = untrack(|| fetch(key, self.body.get())).await;
            if self.is_due.is_disposed() {
                return;
            }
            let mut delay = untrack(&delay);
            let is_gone = matches!(fetched, Err(CallError::Rejected { status: 404, .. }));
            match &fetched {
                Ok(None) => {}
                Ok(body) => self.body.set(body.clone()),
                Err(_) => delay = delay.min(REGULARLY),
            }
            self.errors
                .set_general(fetched.err().and_then(|it| store.failed(it)));
            if is_gone {
                return;
            }
            self.wait(delay).await;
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
