//! The `deploy` command. The installer works with systemd and `/proc`, so other systems only get an explanation.

#[cfg(target_os = "linux")]
pub use installer::{Typed as Args, run};

/// Installs the server on a Linux machine; not available on this system
#[cfg(not(target_os = "linux"))]
#[derive(Debug, clap::Args)]
pub struct Args {
    #[arg(trailing_var_arg = true, allow_hyphen_values = true, hide = true)]
    ignored: Vec<String>,
}

/// Fails with an explanation, because the installer needs Linux.
#[cfg(not(target_os = "linux"))]
pub fn run(_: &Args) -> anyhow::Result<bool> {
    anyhow::bail!(
        "deploy installs a systemd service, so it needs Linux; here, run `cluster-server` or `cluster up` directly"
    )
}
