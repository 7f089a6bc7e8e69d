//! Change notifications for running jobs.

use tokio::sync::watch;

/// A receiver that wakes after a job changes; close changes are coalesced. It closes when the job ends or the server
/// stops.
pub(crate) type Watch = watch::Receiver<()>;

/// The watchers of one job; allocates nothing until the first one subscribes.
#[derive(Debug, Default)]
pub(super) struct Watchers(Option<watch::Sender<()>>);

impl Watchers {
    pub(super) fn watch(&mut self) -> Watch {
        self.0.get_or_insert_default().subscribe()
    }

    pub(super) fn changed(&mut self) {
        if let Some(sender) = &self.0
            && sender.send(()).is_err()
        {
            self.0 = None;
        }
    }

    pub(super) fn has_any(&self) -> bool {
        self.0.as_ref().is_some_and(|sender| !sender.is_closed())
    }

    pub(super) fn close(&mut self) {
        self.0 = None;
    }

    #[cfg(test)]
    pub(super) const fn is_empty(&self) -> bool {
        self.0.is_none()
    }
}
