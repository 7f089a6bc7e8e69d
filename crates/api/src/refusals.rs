//! Refusals: browsers that were invited, but that the worker page turned away.

use serde::{Deserialize, Serialize};
use shared::browser::Browser;
use shared::caption::RefusalDetail;
use shared::group::GroupName;
use shared::ids::WorkerId;
use shared::variant_names;

use super::IsoTime;

/// The reason why a browser cannot take part.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
pub enum RefusalReason {
    /// The browser lacks a feature that the page needs.
    TooOld,
    /// A setting or policy has turned WebAssembly off.
    WebassemblyOff,
    /// The browser failed the sandbox's self-test.
    Sandbox,
}

variant_names!(
    RefusalReason,
    "too-old, webassembly-off, sandbox",
    TooOld = "too-old",
    WebassemblyOff = "webassembly-off",
    Sandbox = "sandbox"
);

impl RefusalReason {
    /// Returns the reason in words, for an operator.
    pub const fn explanation(self) -> &'static str {
        match self {
            Self::TooOld => "the browser is too old",
            Self::WebassemblyOff => "WebAssembly is turned off",
            Self::Sandbox => "the sandbox failed its self-test",
        }
    }
}

/// The reports of one invite or member that have the same browser and reason. Both are the device's own claims.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct Refusal {
    pub reason: RefusalReason,
    /// Untrusted text from the latest report, which may be empty.
    pub detail: RefusalDetail,
    /// Omitted if the `User-Agent` header names no known browser.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub browser: Option<Browser>,
    /// Omitted unless the device was a member.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub worker_id: Option<WorkerId>,
    /// The group of its invite.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub group: Option<GroupName>,
    /// The number of reports.
    pub count: u64,
    /// The time of the latest report.
    pub refused_at: IsoTime,
}
