//! File names of the two installed binaries.

use std::path::{Path, PathBuf};

pub(crate) const SERVER: &str = "cluster-server";
/// The command line client, for `cluster doctor` on this machine.
pub(crate) const CLIENT: &str = "cluster";

/// The binaries to install.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Programs {
    pub server: PathBuf,
    /// `None` if there is no client next to the server binary.
    pub client: Option<PathBuf>,
}

impl Programs {
    /// Returns the given server binary, with the client next to it.
    pub(crate) fn beside(server: &Path) -> Self {
        let client = server.with_file_name(CLIENT);
        Self {
            client: Some(client).filter(|client| client.is_file()),
            server: server.into(),
        }
    }
}
