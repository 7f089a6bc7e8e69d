//! Worker-related types in the dispatcher's messages and replies.

use std::sync::Arc;

use scheduler::{Environment, Event, JobAssignment, Network, Profile, Resources, VoterId};
use shared::api::WorkerStanding;
use shared::ids::{Digest32, Nonce, SessionId, WorkerId};
use shared::wire::{
    ByeReason, DeviceFacts, Held, Refused, ResultBatch, ShardUpdate, WorkerLimits, WorkerStatus,
};
use store::invite_state::Closed;

use crate::auth::admin_actions::Dismissed;
use crate::dispatch::outbox::Outbox;

/// A connected worker, as clients see it.
#[derive(Debug, Clone)]
pub(crate) struct LiveWorker {
    /// Its name.
    pub worker: WorkerId,
    /// Shards at the same time.
    pub slots: u16,
    /// Attempts assigned and without result.
    pub in_flight: u32,
    /// Milliseconds since it was last seen.
    pub last_seen_ms: u64,
    /// Its status and reputation.
    pub standing: WorkerStanding,
    /// Its device properties.
    pub device: Arc<DeviceFacts>,
    /// Its memory and features, once it has reported them.
    pub resources: Option<Resources>,
    pub is_out_of_data: bool,
}

impl Dismissed {
    /// The close reason for these workers.
    pub(super) fn reason(&self) -> ByeReason {
        match self {
            Self::Session(_) => session_ended(),
            Self::Invite(_) => ByeReason::Unauthorized(Closed::Revoked.reason().into()),
            Self::Profile(_) => ByeReason::Banned,
        }
    }
}

/// The close reason for a session that an operator has ended.
pub(super) fn session_ended() -> ByeReason {
    ByeReason::Unauthorized("ended_session".into())
}

/// The device of a secret, by its digest.
pub(super) fn device_of(secret: Digest32) -> Profile {
    let (device, _) = secret.as_bytes().split_first_chunk().expect("32 bytes");
    Profile(u128::from_le_bytes(*device))
}

/// An admitted worker and its connection.
#[derive(Debug)]
pub(crate) struct Join {
    pub session: SessionId,
    /// Its name.
    pub worker: WorkerId,
    /// Number of the socket.
    pub connection: u64,
    /// Its network.
    pub network: Network,
    /// It goes on with a session that it had.
    pub resumes: bool,
    /// Shards at the same time.
    pub slots: u16,
    /// Attempts that it is willing to hold.
    pub credit: u32,
    /// The attempts that it holds.
    pub held: Vec<Held>,
    /// Its device properties.
    pub device: Arc<DeviceFacts>,
    /// To be answered with the time.
    pub challenge: Nonce,
    /// Opens the session again.
    pub token: String,
    /// The invite that first let it in.
    pub invite: String,
    /// Of its secret.
    pub secret: Digest32,
    /// The limits sent to it.
    pub limits: WorkerLimits,
    /// Its send queue.
    pub outbox: Outbox,
}

impl Join {
    /// Its device's identity: tabs of one browser share their secret.
    pub(super) fn voter(&self) -> VoterId {
        VoterId {
            profile: device_of(self.secret),
            network: self.network,
            class: 0,
        }
    }
}

/// What a worker reports, checked by its socket's task.
#[derive(Debug)]
pub(crate) enum Report {
    /// A ticket that holds.
    Ticket {
        /// Of the leaf.
        nonce: Nonce,
        /// The assignments in the ticket.
        jobs: Vec<JobAssignment>,
    },
    Results(Vec<ResultBatch>),
    /// Attempts that it is willing to hold.
    Credit(u32),
    /// The attempts that it holds.
    Beat(Vec<Held>),
    /// The attempts that it rejects.
    Refused(Vec<Refused>),
    /// It leaves for good.
    Leave,
    /// Shards at the same time, from here on.
    Slots(u16),
    /// Updated device properties.
    Device(Arc<DeviceFacts>),
    /// Its numeric class.
    Arithmetic(u64),
    /// The state of its executors and limits.
    Status(Box<WorkerStatus>),
    /// Progress and output of a running attempt.
    Update(ShardUpdate),
}

impl Report {
    /// Converts it to a scheduler event.
    pub(super) fn into_event(self, session: SessionId) -> Event {
        match self {
            Self::Ticket { nonce, jobs } => Event::TicketProved {
                session,
                nonce,
                jobs,
            },
            Self::Results(batches) => Event::Results { session, batches },
            Self::Credit(limit) => Event::Credit { session, limit },
            Self::Beat(held) => Event::Beat { session, held },
            Self::Refused(refusals) => Event::Refused { session, refusals },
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
    /// A worker that comes for the first time, whose names and secrets follow from its number.
    pub(super) fn of_test_worker(number: u8, outbox: Outbox) -> Self {
        Self {
            session: SessionId::from_bytes([number; 16]),
            worker: format!("worker-{number}").parse().unwrap(),
            connection: u64::from(number),
            network: Network(number.into()),
            resumes: false,
            slots: 1,
            credit: 1,
            held: Vec::new(),
            device: Arc::new(DeviceFacts::default()),
            challenge: Nonce::from_bytes([0; 16]),
            token: "token".into(),
            invite: format!("invite-{number}"),
            secret: Digest32::of(&[number]),
            limits: WorkerLimits {
                max_result_bytes: 1,
                max_frame_bytes: 1,
                max_slots: 1,
            },
            outbox,
        }
    }
}
