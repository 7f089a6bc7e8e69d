//! The links of a local cluster, and how they are shown.

use http_api::{Connection, InviteCreated, InviteRequest};
use sdk::{Client, PublicUrl};
use serde_json::json;
use setup::qr;

use crate::commands::invite::{is_loopback_url, shortest_url};
use crate::local::local_cluster::Server;
use crate::terminal::failure::Failure;
use crate::terminal::output;

/// The longest lifetime that the server allows.
pub(super) const INVITE_TTL_SEC: u64 = 86_400;

pub(super) struct Links {
    /// The dashboard URL, with the key in its fragment. Browsers never send that, and the dashboard removes it from the
    /// address bar.
    pub(super) dashboard: String,
    pub(super) local_invite: String,
    /// The address with a fingerprint for holders of keys; `None` behind a tunnel or proxy, and without a certificate.
    pub(super) pinned: Option<String>,
    /// `None` if other devices cannot reach this machine.
    pub(super) invite: Option<Invite>,
}

/// The invite for other devices.
pub(super) struct Invite {
    link: String,
    /// The same invite at this machine's other addresses, in case the likeliest one is on the wrong network.
    alternatives: Vec<String>,
    pub(super) is_for_this_network: bool,
    left_sec: u64,
}

impl Links {
    /// With `reuse`, a valid invite is kept, because it may have been sent out.
    pub(super) fn new(
        server: &Server,
        client: &Client,
        tunnel: Option<&PublicUrl>,
        reuse: bool,
    ) -> Result<Self, Failure> {
        let invite: InviteCreated = client.invite(&InviteRequest {
            ttl_sec: Some(INVITE_TTL_SEC),
            reuse: Some(reuse),
            ..InviteRequest::default()
        })?;
        let path = match invite.short_code {
            Some(code) => format!("j/{code}"),
            None => format!("worker?invite={}", invite.invite_token),
        };
        let other_networks = invite.other_networks.iter().filter(|_| tunnel.is_none());
        let alternatives = other_networks.map(|it| shortest_url(it).into()).collect();
        let (link, is_for_this_network) = match (tunnel, invite.network) {
            // The server may not have read the tunnel's address yet.
            (Some(url), _) => (format!("{url}{}/{path}", server.host.base_path()), false),
            (None, Some(it)) => (it.short_invite_url.unwrap_or(it.invite_url), true),
            (None, None) => (invite.short_invite_url.unwrap_or(invite.invite_url), false),
        };
        let connection: Connection = client.get("/api/connection")?;
        Ok(Self {
            pinned: connection.pinned_url.filter(|_| tunnel.is_none()),
            dashboard: format!("{}/client#key={}", server.host, server.key),
            // The server's own links have its domain or public address, if there is one.
            local_invite: format!("{}/{path}", server.host),
            invite: (tunnel.is_some() || !is_loopback_url(&link)).then_some(Invite {
                link,
                alternatives,
                is_for_this_network,
                left_sec: invite.ttl_sec,
            }),
        })
    }
}

impl Invite {
    /// Whether it leads to the server's own HTTPS, which is self-signed if the server has made a certificate.
    pub(super) fn is_direct_https(&self) -> bool {
        self.is_for_this_network && self.link.starts_with("https:")
    }

    /// Prints the QR code and the links.
    pub(super) fn print(&self) {
        let devices = match self.is_for_this_network {
            true => "devices on this network",
            false => "devices anywhere",
        };
        let left = match self.left_sec.div_ceil(60) {
            minutes @ 0..120 => output::counted(minutes, "minute"),
            minutes @ 120..2_880 => output::counted((minutes + 30) / 60, "hour"),
            minutes => output::counted((minutes + 720) / 1_440, "day"),
        };
        output::picture(&qr::terminal(&self.link).unwrap_or_default());
        output::out(&format!("Invite:    {} (for {devices}, {left})", self.link));
        for link in &self.alternatives {
            output::out(&format!(
                "       or  {link} (if the link above does not open)"
            ));
        }
    }
}

pub(super) fn print_json(server: &Server, links: &Links, worker_error: Option<&str>) {
    let invite = links.invite.as_ref().map(|it| it.link.as_str());
    let ready = json!({
        "url": server.host.as_str(),
        "key": server.key,
        "dashboardUrl": links.dashboard,
        "inviteUrl": invite,
        "qrDataUrl": invite.and_then(|link| qr::data_url(link).ok()),
        "localInviteUrl": links.local_invite,
        "workerError": worker_error,
    });
    output::out(&ready.to_string());
}
