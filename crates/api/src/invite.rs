//! Worker invites.

use serde::{Deserialize, Serialize};
use shared::group::GroupName;

use super::IsoTime;

/// The body of `POST /api/invites/worker`. All fields are optional.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
#[cfg_attr(feature = "schema", schemars(rename = "InviteWish"))]
pub struct InviteRequest {
    /// Lifetime in seconds, 60 to 86,400.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ttl_sec: Option<u64>,
    /// Instead of `ttlSec`: 1 to 365 days. Only the next such invite of its group replaces this one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub valid_days: Option<u16>,
    /// A label, up to 64 characters.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub worker_label: Option<String>,
    /// Maximum number of workers that may join with it, up to 10,000.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub max_uses: Option<u32>,
    /// Create no invite if a usable one of the same group already exists.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub only_if_none: Option<bool>,
    /// Return the usable invite of the same group that lasts longest, with status 200 and its remaining lifetime, if there is one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reuse: Option<bool>,
    /// The group that its devices join. The invite replaces only the previous one of this group.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub group: Option<GroupName>,
    /// If false, the invite gets no short code and no phrase, so that only this response contains a credential.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub short_links: Option<bool>,
}

/// `POST /api/invites/worker`.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct InviteCreated {
    /// The token itself.
    pub invite_token: String,
    /// The worker page with the token, percent-encoded.
    pub invite_url: String,
    /// A short code that leads to it, if there is one.
    pub short_code: Option<String>,
    /// The link with the short code.
    pub short_invite_url: Option<String>,
    /// The phrase with hyphens.
    pub phrase_slug: Option<String>,
    /// The phrase with spaces.
    pub phrase_code: Option<String>,
    /// The link with the phrase.
    pub phrase_invite_url: Option<String>,
    /// A picture of the QR code as a data URL.
    pub invite_qr_data_url: Option<String>,
    /// Expiry time.
    pub expires_at: IsoTime,
    /// Lifetime in seconds.
    pub ttl_sec: u64,
    /// Maximum number of workers that may join with it, if limited.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub max_uses: Option<u32>,
    /// The group that its devices join.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub group: Option<GroupName>,
    /// Links for other devices on the network, if the caller reached the server by a loopback name such as `localhost`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub network: Option<NetworkLinks>,
    /// Links for any other networks of the server's machine.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub other_networks: Vec<NetworkLinks>,
}

/// Invite links for other devices on the network.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct NetworkLinks {
    /// The worker page with the token, percent-encoded.
    pub invite_url: String,
    /// The link with the short code.
    pub short_invite_url: Option<String>,
    /// The link with the phrase.
    pub phrase_invite_url: Option<String>,
    /// A picture of the QR code as a data URL.
    pub invite_qr_data_url: Option<String>,
}

impl std::fmt::Debug for NetworkLinks {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("NetworkLinks").finish_non_exhaustive()
    }
}

impl std::fmt::Debug for InviteCreated {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("InviteCreated")
            .field("expires_at", &self.expires_at)
            .field("ttl_sec", &self.ttl_sec)
            .finish_non_exhaustive()
    }
}

/// `GET /api/invites`, newest first.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct InviteList {
    /// The invites.
    pub invites: Vec<InviteRow>,
    /// Lifetime in seconds of an invite that is created without `ttlSec`.
    #[serde(default)]
    pub default_ttl_sec: u64,
    /// The base URL of all links, if the server has a public address.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub public_url: Option<String>,
    /// Whether an invite stays valid when a newer one is created; omitted if not.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub keeps_earlier: bool,
    /// Whether links for other devices lead to a self-signed certificate, about which browsers warn; omitted if not.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub self_signed: bool,
}

impl InviteList {
    /// Returns the invite that a request with `reuse` gets: the open one of `group` that lasts longest.
    pub fn reusable(&self, group: Option<&GroupName>) -> Option<&InviteRow> {
        // The token of a group's invite without links was for its creator alone.
        let shown = self
            .open(group)
            .filter(|it| group.is_none() || it.short_code.is_some());
        // Of equals, this picks the first, which is the newest.
        shown.min_by_key(|it| std::cmp::Reverse(it.expires_at.0))
    }

    /// Returns the open invite that a new one of this group and kind would end.
    pub fn replaced_by(
        &self,
        group: Option<&GroupName>,
        is_long_lived: bool,
    ) -> Option<&InviteRow> {
        let same_kind = self.open(group).find(|it| it.long_lived == is_long_lived);
        same_kind.filter(|_| !self.keeps_earlier)
    }

    fn open(&self, group: Option<&GroupName>) -> impl Iterator<Item = &InviteRow> {
        let open = self
            .invites
            .iter()
            .filter(|it| it.state == InviteState::Open);
        open.filter(move |it| it.group.as_ref() == group)
    }
}

/// Whether an invite admits new workers, or why not.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "lowercase")]
pub enum InviteState {
    /// It admits new workers.
    Open,
    /// It has reached its maximum number of uses.
    #[serde(rename = "used up")]
    UsedUp,
    /// A newer invite has replaced it.
    Replaced,
    /// It has expired.
    Expired,
    /// An operator has revoked it.
    Revoked,
}

/// A stored invite.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct InviteRow {
    /// The invite's id, which is not a credential.
    pub jti: String,
    /// The label given at creation.
    pub label: Option<String>,
    /// The group that its devices join.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub group: Option<GroupName>,
    /// Creation time.
    pub issued_at: IsoTime,
    /// Expiry time.
    pub expires_at: IsoTime,
    /// Maximum number of workers that may join with it; `None` if unlimited.
    pub max_uses: Option<u32>,
    /// Workers that have joined with it.
    pub uses: u64,
    /// Whether the invite is revoked, also for the workers that joined with it.
    pub revoked: bool,
    /// Whether this is the newest invite of its group, or the newest without one.
    pub latest: bool,
    /// Whether it was created with `validDays`; omitted if not.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub long_lived: bool,
    /// Whether it admits new workers.
    pub state: InviteState,
    /// A short code that leads to it, if there is one.
    pub short_code: Option<String>,
    /// The phrase with hyphens, if there is one.
    pub phrase_slug: Option<String>,
}

impl std::fmt::Debug for InviteRow {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("InviteRow")
            .field("jti", &self.jti)
            .field("uses", &self.uses)
            .field("revoked", &self.revoked)
            .finish_non_exhaustive()
    }
}

/// `DELETE /api/invites/:jti`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct InviteRevoked {
    /// Always true.
    pub ok: bool,
    /// The invite's id.
    pub jti: String,
    /// Connected workers that had joined with it.
    pub disconnected: u64,
}

#[cfg(test)]
mod tests {
    use shared::time::UnixMillis;

    use super::*;

    fn invite() -> InviteCreated {
        InviteCreated {
            group: None,
            invite_token: "v1.secret.secret".into(),
            invite_url: "https://host/base/worker?invite=v1.secret.secret".into(),
            short_code: Some("k7m2xqa".into()),
            short_invite_url: Some("https://host/base/j/k7m2xqa".into()),
            phrase_slug: None,
            phrase_code: None,
            phrase_invite_url: None,
            invite_qr_data_url: None,
            expires_at: IsoTime(UnixMillis(1_767_229_200_000)),
            ttl_sec: 3600,
            network: None,
            other_networks: Vec::new(),
            max_uses: None,
        }
    }

    #[test]
    fn invite_serialises_as_documented() {
        assert_eq!(
            serde_json::to_string(&invite()).unwrap(),
            concat!(
                r#"{"inviteToken":"v1.secret.secret","#,
                r#""inviteUrl":"https://host/base/worker?invite=v1.secret.secret","#,
                r#""shortCode":"k7m2xqa","shortInviteUrl":"https://host/base/j/k7m2xqa","#,
                r#""phraseSlug":null,"phraseCode":null,"phraseInviteUrl":null,"#,
                r#""inviteQrDataUrl":null,"expiresAt":"2026-01-01T01:00:00.000Z","ttlSec":3600}"#
            )
        );
    }

    #[test]
    fn network_links_are_serialised_but_not_logged() {
        let links = NetworkLinks {
            invite_url: "http://192.168.1.5/worker?invite=v1.secret.secret".into(),
            short_invite_url: None,
            phrase_invite_url: None,
            invite_qr_data_url: None,
        };
        assert_eq!(format!("{links:?}"), "NetworkLinks { .. }");
        let mut invite = invite();
        invite.network = Some(links);
        assert_eq!(
            serde_json::to_value(&invite).unwrap()["network"],
            serde_json::json!({
                "inviteUrl": "http://192.168.1.5/worker?invite=v1.secret.secret",
                "shortInviteUrl": null, "phraseInviteUrl": null, "inviteQrDataUrl": null,
            })
        );
    }

    #[test]
    fn limited_invite_includes_max_uses() {
        let mut limited = invite();
        limited.max_uses = Some(2);
        let json = serde_json::to_string(&limited).unwrap();
        assert!(json.ends_with(r#""ttlSec":3600,"maxUses":2}"#), "{json}");
    }

    fn row() -> InviteRow {
        InviteRow {
            jti: "5f0c".into(),
            label: None,
            group: None,
            issued_at: IsoTime(UnixMillis(1_767_225_600_000)),
            expires_at: IsoTime(UnixMillis(1_767_229_200_000)),
            max_uses: Some(2),
            uses: 1,
            revoked: false,
            latest: true,
            long_lived: false,
            state: InviteState::Open,
            short_code: Some("k7m2xqa".into()),
            phrase_slug: None,
        }
    }

    #[test]
    fn the_longest_invite_is_reused_and_one_of_the_same_kind_is_replaced() {
        let lab: GroupName = "lab".parse().unwrap();
        let invite = |jti: &str, expires_at, long_lived, state| InviteRow {
            jti: jti.into(),
            expires_at: IsoTime(UnixMillis(expires_at)),
            long_lived,
            state,
            ..row()
        };
        let withheld = InviteRow {
            group: Some(lab.clone()),
            short_code: None,
            ..row()
        };
        let mut list = InviteList {
            invites: vec![
                withheld,
                invite("today", 1, false, InviteState::Open),
                invite("poster", 30, true, InviteState::Open),
                invite("old poster", 300, true, InviteState::Replaced),
            ],
            default_ttl_sec: 3600,
            public_url: None,
            keeps_earlier: false,
            self_signed: false,
        };
        assert_eq!(list.reusable(None).unwrap().jti, "poster");
        assert_eq!(list.reusable(Some(&lab)), None);
        assert_eq!(list.replaced_by(None, false).unwrap().jti, "today");
        assert_eq!(list.replaced_by(None, true).unwrap().jti, "poster");
        assert_eq!(list.replaced_by(Some(&lab), true), None);
        list.keeps_earlier = true;
        assert_eq!(list.replaced_by(None, false), None);
    }

    #[test]
    fn a_listed_invite_has_no_token() {
        assert_eq!(
            serde_json::to_string(&row()).unwrap(),
            concat!(
                r#"{"jti":"5f0c","label":null,"issuedAt":"2026-01-01T00:00:00.000Z","#,
                r#""expiresAt":"2026-01-01T01:00:00.000Z","maxUses":2,"uses":1,"#,
                r#""revoked":false,"latest":true,"state":"open","shortCode":"k7m2xqa","phraseSlug":null}"#
            )
        );
    }

    #[test]
    fn invite_debug_output_hides_credentials() {
        let shown = format!("{:?} {:?}", invite(), row());
        assert!(
            !shown.contains("secret") && !shown.contains("k7m2xqa"),
            "{shown}"
        );
    }
}
