//! The position of a job or an owner in the fair queue, in virtual time.

#[derive(Debug, Default)]
pub(crate) struct QueuePosition {
    /// `None` while there is no shard to assign.
    pub(crate) position: Option<u64>,
    /// The earliest position for re-entry, so that leaving the queue gains nothing.
    pub(crate) earliest: Option<u64>,
}
