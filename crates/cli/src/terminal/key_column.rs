//! The names of keys in lists of jobs and scripts.

use http_api::ScriptReport;

use super::output;

/// Returns the name under which lists show a key. The API gives none for the server's own key.
pub(crate) fn key_name(key: Option<&str>) -> &str {
    key.unwrap_or("CLIENT_API_KEY")
}

/// The column that names the key of each job or script. It is left empty if all of them belong to the server's own key,
/// as they do on a server that has no other.
#[derive(Debug, Clone, Copy)]
pub(crate) struct KeyColumn {
    is_shown: bool,
}

impl KeyColumn {
    /// `keys` are those of the listed jobs.
    pub(crate) fn of<'a>(
        keys: impl Iterator<Item = &'a Option<String>>,
        scripts: &'a [ScriptReport],
    ) -> Self {
        let mut keys = keys.chain(scripts.iter().map(|it| &it.key));
        Self {
            is_shown: keys.any(Option::is_some),
        }
    }

    pub(crate) fn header(self) -> Option<&'static str> {
        self.is_shown.then_some("KEY")
    }

    pub(crate) fn cell(self, key: Option<&str>) -> Option<String> {
        self.is_shown.then(|| output::one_line(key_name(key)))
    }

    /// Returns the cell for a list that has no header.
    pub(crate) fn labelled_cell(self, key: Option<&str>) -> String {
        self.cell(key)
            .map_or_else(String::new, |name| format!("by {name}"))
    }
}
