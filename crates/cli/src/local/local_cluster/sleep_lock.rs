//! A lock that keeps the computer from sleeping, but lets its screen turn off. It ends when it is dropped, and when this
//! process is killed. `awake` decides when it is held.

#[cfg(target_os = "linux")]
mod linux;

#[cfg(target_os = "linux")]
pub(super) use linux::SleepLock;

#[cfg(not(target_os = "linux"))]
pub(super) struct SleepLock {
    _request: keepawake::KeepAwake,
}

#[cfg(not(target_os = "linux"))]
impl SleepLock {
    /// Fails with the system's reason. Only sleep on idleness is blocked, so the lid and the power button still work.
    pub(super) fn take() -> Result<Self, String> {
        let request = keepawake::Builder::default()
            .app_name("Cluster")
            .reason("A job is running")
            .idle(true)
            .create()
            .map_err(|error| error.to_string())?;
        Ok(Self { _request: request })
    }
}
