//! The invite that this tab shows, and its links.

use std::net::Ipv4Addr;

use http_api::{InviteCreated, InviteState, NetworkLinks};
use serde::{Deserialize, Serialize};
use shared::time::UnixMillis;

use crate::format::{clock, counted};

pub const DAY_SEC: u64 = 86_400;
/// The remedy for an address that opens only on the server's machine.
pub const FOR_OTHER_DEVICES: &str = "For other devices, restart the cluster with “cluster up --tunnel”, or without \
    --local-only if they are on this network. On a server of your own, set PUBLIC_URL.";

/// An invite with its credentials, which the list of invites lacks. The tab stores it as JSON.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct LatestInvite {
    pub label: String,
    /// The expiry by this device's clock, which may differ from the server's.
    pub ends_at: UnixMillis,
    pub created: InviteCreated,
    /// `None` until the list of invites has shown a change.
    pub state: Option<InviteState>,
    /// The server's public address when the links were made.
    pub public_url: Option<String>,
    /// Whether the server had a self-signed certificate then.
    #[serde(default)]
    pub is_self_signed: bool,
    /// The server's address for keys, if that ends in a fingerprint.
    pub pinned_url: Option<String>,
}

impl LatestInvite {
    /// Says why the invite admits nobody; `None` while it is open.
    pub fn closed_reason(&self) -> Option<&'static str> {
        match self.state? {
            InviteState::Open => None,
            InviteState::Revoked => Some("This invite was revoked."),
            InviteState::Replaced => Some("A newer invite has replaced this one."),
            InviteState::Expired => Some("This invite has expired."),
            InviteState::UsedUp => Some("This invite has reached its device limit."),
        }
    }

    /// Appends the server's fingerprint to an HTTPS link. `cluster join` trusts the server by it, and browsers ignore it.
    pub fn pinned(&self, link: &str) -> String {
        let address = self
            .pinned_url
            .as_ref()
            .filter(|_| link.starts_with("https:"));
        let fragment = address.and_then(|it| it.get(it.find('#')?..));
        format!("{link}{}", fragment.unwrap_or_default())
    }

    pub fn countdown(&self, now: UnixMillis) -> String {
        let left = match self.ends_at.since(now) {
            0 => return "This invite has expired. Create a new one.".into(),
            ms if ms / 1000 > 2 * DAY_SEC => counted((ms / 1000 + DAY_SEC / 2) / DAY_SEC, "day"),
            ms => clock(ms),
        };
        let devices = self.created.max_uses.map_or("devices".into(), |it| {
            format!("at most {}", counted(it.into(), "device"))
        });
        format!("Lets {devices} in for another {left}.")
    }

    /// Returns the links for each network of the server's machine, the likeliest first. There is at least one.
    pub fn links(&self) -> Vec<Links> {
        let created = self.created.clone();
        let first = created.network.unwrap_or(NetworkLinks {
            invite_url: created.invite_url,
            short_invite_url: created.short_invite_url,
            phrase_invite_url: created.phrase_invite_url,
            invite_qr_data_url: created.invite_qr_data_url,
        });
        [first]
            .into_iter()
            .chain(created.other_networks)
            .map(Links)
            .collect()
    }
}

/// The links to an invite for the devices of one network.
#[derive(Debug)]
pub struct Links(pub NetworkLinks);

impl Links {
    /// Returns the link that is easiest to pass on.
    pub fn best(&self) -> &str {
        self.0
            .phrase_invite_url
            .as_ref()
            .or(self.0.short_invite_url.as_ref())
            .unwrap_or(&self.0.invite_url)
    }

    /// Returns the URL of the page on which the phrase is typed.
    pub fn page(&self) -> &str {
        self.0.invite_url.split('?').next().unwrap_or_default()
    }

    /// Returns [`Self::page`] as people type it. Browsers guess the scheme, except HTTPS on an unusual port.
    pub fn page_to_type(&self) -> &str {
        let page = self.page();
        match page.starts_with("https:") && self.host().contains(':') {
            true => page,
            false => page.split_once("://").map_or(page, |it| it.1),
        }
    }

    /// Returns the host name with its port.
    pub fn host(&self) -> &str {
        self.page().split('/').nth(2).unwrap_or_default()
    }

    /// Whether the links work only on the server's machine.
    pub fn is_loopback(&self) -> bool {
        is_loopback(self.page())
    }
}

/// Whether a URL opens only on the server's machine.
pub fn is_loopback(url: &str) -> bool {
    let host = url.split('/').nth(2).unwrap_or_default();
    let name = host.split(':').next().unwrap_or_default();
    host.starts_with("[::1]")
        || name.rsplit('.').next() == Some("localhost")
        || name.parse().is_ok_and(|it: Ipv4Addr| it.is_loopback())
}

/// Formats a duration in the largest unit that is exact: `1 hour`, `90 minutes`.
pub fn lifetime(seconds: u64) -> String {
    let units = [(DAY_SEC, "day"), (3_600, "hour"), (60, "minute")];
    let (size, unit) = units
        .into_iter()
        .find(|it| seconds.is_multiple_of(it.0))
        .unwrap_or((1, "second"));
    counted(seconds / size, unit)
}

/// Formats an invite's remaining time: `55 min left`, `30 days left`.
pub fn time_left(ms: u64) -> String {
    match ms.div_ceil(60_000) {
        minutes @ 0..120 => format!("{minutes} min left"),
        minutes @ 120..2_880 => format!("{} h left", (minutes + 30) / 60),
        minutes => format!("{} days left", (minutes + 720) / 1_440),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn stored_invite_is_read_and_loopback_links_are_recognised() {
        for (host, is_loopback) in [
            ("localhost:80", true),
            ("a.localhost", true),
            ("[::1]:80", true),
            ("127.0.0.2", true),
            ("127.example", false),
            ("192.0.2.1:80", false),
        ] {
            let created = json!({"inviteToken": "t", "inviteUrl": format!("http://{host}/worker?invite=t"), "expiresAt": "2027-01-01T00:00:00.000Z", "ttlSec": 60});
            let invite: LatestInvite =
                serde_json::from_value(json!({"label": "", "endsAt": 61_000, "created": created}))
                    .unwrap();
            assert_eq!(invite.links()[0].is_loopback(), is_loopback, "{host}");
            let pinned = LatestInvite {
                pinned_url: Some("https://h#sha256=ab".into()),
                ..invite.clone()
            };
            assert_eq!(pinned.pinned("https://h/j/x"), "https://h/j/x#sha256=ab");
            assert_eq!(pinned.pinned("http://h/j/x"), "http://h/j/x");
            assert_eq!(invite.pinned("https://h/j/x"), "https://h/j/x");
            assert_eq!(
                invite.countdown(UnixMillis(0)),
                "Lets devices in for another 1:01."
            );
        }
    }
}
