//! Routes of the dashboard. They are in the URL fragment, so links, history and reload work under any base path.

use std::fmt;
use std::str::FromStr;

use http_api::KeyRole;
use shared::ids::{ClientSessionId, JobId};

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Route {
    /// The cluster overview.
    #[default]
    Home,
    /// The forms for a new job.
    New,
    /// The forms for a new job, filled in from this earlier one.
    CloneJob(JobId),
    Jobs,
    Job(JobId),
    /// All calls of a client's script.
    Script(ClientSessionId),
    Devices,
    Groups,
    Invites,
    Keys,
    /// The latest invite, shown large for an audience.
    Room,
}

impl Route {
    /// The routes in the navigation bar.
    pub const MAIN: [Self; 7] = [
        Self::Home,
        Self::New,
        Self::Jobs,
        Self::Devices,
        Self::Groups,
        Self::Invites,
        Self::Keys,
    ];

    /// Parses a URL fragment; an unknown one is `Home`. A query after `?` is left to the view.
    pub fn of(fragment: &str) -> Self {
        let path = fragment.trim_start_matches('#');
        let path = path.split('?').next().unwrap_or_default();
        let (name, id) = path.split_once('/').unwrap_or((path, ""));
        match (name, JobId::from_str(id)) {
            ("new", Ok(id)) => Self::CloneJob(id),
            ("jobs", Ok(id)) => Self::Job(id),
            ("new", Err(_)) => Self::New,
            ("jobs", Err(_)) => Self::Jobs,
            ("scripts", _) => id.parse().map_or(Self::Jobs, Self::Script),
            ("devices", _) => Self::Devices,
            ("invites", _) => Self::Invites,
            ("groups", _) => Self::Groups,
            ("keys", _) => Self::Keys,
            ("room", _) => Self::Room,
            _ => Self::Home,
        }
    }

    /// Returns the job that the view's forms were copied from.
    pub const fn copied_job(self) -> Option<JobId> {
        if let Self::CloneJob(id) = self {
            Some(id)
        } else {
            None
        }
    }

    /// Returns the view's title.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Home => "Home",
            Self::New | Self::CloneJob(_) => "New job",
            Self::Jobs => "Jobs",
            Self::Job(_) => "Job",
            Self::Script(_) => "Script",
            Self::Devices => "Devices",
            Self::Invites => "Invites",
            Self::Groups => "Groups",
            Self::Keys => "Keys",
            Self::Room => "Join in",
        }
    }

    /// Returns the entry of [`Self::MAIN`] that is highlighted for this route.
    pub const fn main(self) -> Self {
        match self {
            Self::CloneJob(_) => Self::New,
            Self::Job(_) | Self::Script(_) => Self::Jobs,
            Self::Room => Self::Invites,
            Self::Home
            | Self::New
            | Self::Jobs
            | Self::Devices
            | Self::Groups
            | Self::Invites
            | Self::Keys => self,
        }
    }

    /// Returns the lowest role that can use the view.
    pub const fn needs(self) -> KeyRole {
        match self {
            Self::Home
            | Self::Jobs
            | Self::Job(_)
            | Self::Script(_)
            | Self::Devices
            | Self::Groups => KeyRole::Read,
            Self::New | Self::CloneJob(_) => KeyRole::Submit,
            Self::Invites | Self::Room | Self::Keys => KeyRole::Admin,
        }
    }
}

impl fmt::Display for Route {
    /// Writes the URL fragment, without the `#`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Home => f.write_str("home"),
            Self::New => f.write_str("new"),
            Self::CloneJob(id) => write!(f, "new/{id}"),
            Self::Jobs => f.write_str("jobs"),
            Self::Job(id) => write!(f, "jobs/{id}"),
            Self::Script(id) => write!(f, "scripts/{id}"),
            Self::Devices => f.write_str("devices"),
            Self::Invites => f.write_str("invites"),
            Self::Groups => f.write_str("groups"),
            Self::Keys => f.write_str("keys"),
            Self::Room => f.write_str("room"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ID: &str = "0b1e0000-0000-4000-8000-00000000000a";

    #[test]
    fn routes_round_trip_through_the_url_fragment() {
        let id = ID.parse().unwrap();
        let script = Route::Script(ClientSessionId::of("", "a"));
        let others = [script, Route::CloneJob(id), Route::Job(id), Route::Room];
        for route in Route::MAIN.into_iter().chain(others) {
            assert_eq!(Route::of(&format!("#{route}")), route);
            assert!(Route::MAIN.contains(&route.main()));
        }
    }

    #[test]
    fn route_parsing_tolerates_queries_and_unknown_fragments() {
        assert_eq!(Route::of("#jobs?status=failed&q=a/b"), Route::Jobs);
        assert_eq!(Route::of("#jobs/17"), Route::Jobs);
        assert_eq!(Route::of(""), Route::Home);
        assert_eq!(Route::of("#nowhere"), Route::Home);
    }
}
