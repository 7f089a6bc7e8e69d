//! Worker-related types in the dispatcher's messages and replies.

use std::sync::Arc;

use http_api::WorkerCondition;
use scheduler::{DeviceIdentity, Environment, Event, JobAssignment, Network, Profile, Resources};
use shared::browser::Browser;
use shared::group::GroupName;
use shared::ids::{Digest32, Nonce, WorkerId, WorkerSessionId};
use shared::wire::{
    ByeReason, DeviceFacts, Held, Rejected, ResultBatch, ShardUpdate, WorkerLimits, WorkerStatus,
};
use store::invite_state::Closed;

use crate::auth::admin_actions::Dismissed;
use crate::dispatch::outbox::Outbox;
use crate::limits::ReadBudget;

/// A connected worker, as clients see it.
#[derive(Debug, Clone)]
pub(crate) struct LiveWorker {
    pub worker: WorkerId,
    pub slots: u16,
    /// Assigned attempts that have no result yet.
    pub in_flight: u32,
    /// Milliseconds since the worker was last seen.
    pub last_seen_ms: u64,
    /// Status and reputation.
    pub condition: WorkerCondition,
    /// Decides who sees the id of its current job.
    pub job_ownership: Option<store::Ownership>,
    pub device: Arc<DeviceFacts>,
    pub browser: Option<Browser>,
    /// Memory and features, once the worker has reported them.
    pub resources: Option<Resources>,
    pub is_out_of_data: bool,
}

impl Dismissed {
    /// Returns the close reason for these workers.
    pub(super) fn reason(&self) -> ByeReason {
        match self {
            Self::Session(_) => session_ended(),
            Self::Invite(_) => ByeReason::Unauthorized(Closed::Revoked.reason().into()),
            Self::Profile(_) => ByeReason::Banned,
        }
    }
}

/// Returns the close reason for a session that an operator has ended.
pub(super) fn session_ended() -> ByeReason {
    ByeReason::Unauthorized("ended_session".into())
}

/// Derives a device's id from the digest of its secret.
pub(super) fn device_of(secret: Digest32) -> Profile {
    let (device, _) = secret.as_bytes().split_first_chunk().expect("32 bytes");
    Profile(u128::from_le_bytes(*device))
}

/// An admitted worker and its connection.
#[derive(Debug)]
pub(crate) struct Join {
    pub session: WorkerSessionId,
    pub worker: WorkerId,
    /// The connection's number, which distinguishes it from earlier connections of the session.
    pub connection: u64,
    pub network: Network,
    pub browser: Option<Browser>,
    /// The worker resumes an existing session.
    pub resumes: bool,
    pub slots: u16,
    /// The number of attempts that the worker is willing to hold.
    pub credit: u32,
    /// The attempts that the worker still holds.
    pub held: Vec<Held>,
    pub device: Arc<DeviceFacts>,
    /// The nonce to return in the signed time.
    pub challenge: Nonce,
    /// The token that resumes the session.
    pub token: String,
    /// Id of the invite with which the worker first joined.
    pub invite: String,
    /// The group of that invite.
    pub group: Option<GroupName>,
    /// Digest of the device's secret.
    pub secret: Digest32,
    pub limits: WorkerLimits,
    pub outbox: Outbox,
    /// Tells whether bytes arrive on the connection.
    pub reads: ReadBudget,
    /// `WORKER_SILENCE_MS`.
    pub silence_ms: u64,
}

impl Join {
    /// Returns the identity of the worker's device: tabs of one browser share their secret.
    pub(super) fn device(&self) -> DeviceIdentity {
        DeviceIdentity {
            profile: device_of(self.secret),
            network: self.network,
            class: 0,
            group: self.group.as_ref().map(Into::into),
            browser: self.browser,
        }
    }
}

/// A worker's message, after validation by its connection's task.
#[derive(Debug)]
pub(crate) enum Report {
    /// A ticket with a valid signature.
    Ticket {
        /// The nonce of the signed assignment.
        nonce: Nonce,
        /// The assignments in the ticket.
        jobs: Vec<JobAssignment>,
    },
    Results(Vec<ResultBatch>),
    /// The number of attempts that the worker is willing to hold.
    Credit(u32),
    /// A heartbeat, with the attempts that the worker holds.
    Beat(Vec<Held>),
    /// The worker's heartbeat waits behind results that are still arriving.
    Sending,
    /// The attempts that the worker rejects.
    Rejected(Vec<Rejected>),
    /// The worker leaves and will not reconnect.
    Leave,
    /// The worker's new slot count.
    Slots(u16),
    /// Updated device properties.
    Device(Arc<DeviceFacts>),
    /// The worker's numeric class.
    Arithmetic(u64),
    /// The state of the worker's executors and limits.
    Status(Box<WorkerStatus>),
    /// Progress and output of a running attempt.
    Update(ShardUpdate),
}

impl Report {
    pub(super) fn into_event(self, session: WorkerSessionId) -> Event {
        match self {
            Self::Ticket { nonce, jobs } => Event::TicketProved {
                session,
                nonce,
                jobs,
            },
            Self::Results(batches) => Event::Results { session, batches },
            Self::Credit(limit) => Event::Credit { session, limit },
            Self::Beat(held) => Event::Beat { session, held },
            Self::Sending => Event::WorkerSending { session },
            Self::Rejected(rejections) => Event::Rejected {
                session,
                rejections,
            },
            Self::Update(update) => Event::Update { session, update },
            Self::Leave => Event::WorkerLeft { session },
            Self::Slots(slots) => Event::Slots { session, slots },
            Self::Device(device) => Event::WorkerSuspended {
                session,
                is_suspended: device.is_hidden(),
            },
            Self::Arithmetic(class) => Event::NumericClassReported { session, class },
            Self::Status(status) => {
                let environments = |ids: Vec<u128>| ids.into_iter().map(Environment).collect();
                let warm = status.warm.into_iter();
                let status = Box::new(scheduler::WorkerStatus {
                    warm: warm
                        .map(|(id, start_ms)| (Environment(id), start_ms))
                        .collect(),
                    loading: environments(status.loading),
                    files: environments(status.files),
                    uploading: status.uploading,
                    memory_mb: status.memory_mb,
                    features: status.features,
                    data_left: status.data_left,
                });
                Event::WorkerStatus { session, status }
            }
        }
    }
}

#[cfg(test)]
impl Join {
    /// Creates a new worker whose ids and secret are derived from `number`.
    pub(super) fn of_test_worker(number: u8, outbox: Outbox) -> Self {
        Self {
            session: WorkerSessionId::from_bytes([number; 16]),
            worker: format!("worker-{number}").parse().unwrap(),
            connection: u64::from(number),
            network: Network(number.into()),
            browser: None,
            resumes: false,
            slots: 1,
            credit: 1,
            held: Vec::new(),
            device: Arc::new(DeviceFacts::default()),
            challenge: Nonce::from_bytes([0; 16]),
            token: "token".into(),
            invite: format!("invite-{number}"),
            group: None,
            secret: Digest32::of(&[number]),
            limits: WorkerLimits {
                max_result_bytes: 1,
                max_frame_bytes: 1,
                max_slots: 1,
            },
            outbox,
            reads: ReadBudget::default(),
            silence_ms: u64::MAX,
        }
    }
}
