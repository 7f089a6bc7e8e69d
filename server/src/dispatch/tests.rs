//! Tests of the handle with an unread mailbox, and of the whole dispatcher with a database.

use std::sync::Arc;

use http_api::validation::parse_add;
use scheduler::{Command, SchedulerConfig};
use shared::ids::{JobId, WorkerSessionId};
use shared::job::{JobSpec, Runtimes};
use shared::time::UnixMillis;
use shared::wire::ByeReason;
use store::blobs::BlobStore;
use store::clock::Clock;
use store::sqlite::SqliteStore;
use store::{EndedJobs, Entry, InviteRecord, InviteToken, NewInvite, NewJob, SessionAction, Store};
use tempfile::TempDir;
use tokio::sync::{mpsc, watch};

use super::backlog::Backlog;
use super::{Dispatch, DispatchParts, Join, Overloaded, ReadyJob, Report};
use crate::auth::admin_actions::AdminActions;
use crate::config::blobs::StorageSettings;
use crate::dispatch::capacity::{JOB_KIB, MAX_JOBS_KIB};
use crate::dispatch::dispatcher::Message;
use crate::dispatch::outbox::outbox;
use crate::dispatch::settings::EventSettings;
use crate::dispatch::signer::Signer;
use crate::limits::sockets::{MAX_MAILBOX_KIB, MAX_MAILBOX_WAIT};
use crate::secrets;
use crate::secrets::signing_key::SigningKey;

const CONGESTED: Backlog = Backlog {
    is_too_large: true,
    stuck: None,
};

fn uncongested() -> watch::Receiver<Backlog> {
    watch::channel(Backlog::default()).1
}

fn add() -> JobSpec {
    parse_add(&serde_json::json!({"a": 1, "b": 2})).unwrap()
}

#[tokio::test(start_paused = true)]
async fn full_mailbox_rejects_a_job_before_it_is_stored() {
    let (sender, mut mailbox) = mpsc::channel(1);
    let dispatch = Dispatch::new(sender, uncongested());
    let permit = dispatch.reserve(&add()).await.unwrap();
    let error = dispatch.reserve(&add()).await;
    assert_eq!(error.unwrap_err(), Overloaded::Mailbox);
    assert_eq!(dispatch.workers().await.unwrap_err(), Overloaded::Mailbox);
    drop(permit);
    let permit = dispatch.reserve(&add()).await.unwrap();
    let job = ReadyJob::submitted(
        NewJob {
            owner: String::new(),
            idempotency: None,
            is_acknowledged: false,
            job: JobId::from_random([1; 16]),
            created_at: UnixMillis(0),
            spec: add(),
            high_water: 1,
        },
        false,
    );
    let submitted = tokio::spawn(permit.submit(job));
    assert!(matches!(mailbox.recv().await, Some(Message::Submit(..))));
    assert!(
        submitted.await.unwrap().is_none(),
        "the dispatcher did not reply"
    );
}

#[tokio::test(start_paused = true)]
async fn request_waits_for_mailbox_capacity() {
    let (sender, mut mailbox) = mpsc::channel(1);
    let dispatch = Dispatch::new(sender, uncongested());
    let report = dispatch.report(
        WorkerSessionId::from_bytes([1; 16]),
        1,
        Report::Credit(1),
        10,
    );
    report.await.unwrap();
    let (cancelled, ()) = tokio::join!(dispatch.cancel_all(None, None), async {
        tokio::time::sleep(MAX_MAILBOX_WAIT / 2).await;
        drop(mailbox.recv().await);
        if let Some(Message::CancelAll(_, _, reply)) = mailbox.recv().await {
            reply.send(Vec::new()).unwrap();
        }
    });
    assert!(cancelled.unwrap().is_empty());
}

#[tokio::test(start_paused = true)]
async fn report_times_out_on_a_full_mailbox() {
    let (sender, _mailbox) = mpsc::channel(1);
    let dispatch = Dispatch::new(sender, uncongested());
    let session = WorkerSessionId::from_bytes([1; 16]);
    let report = |bytes| dispatch.report(session, 1, Report::Credit(1), bytes);
    report(10).await.unwrap();
    assert_eq!(report(10).await, Err(Overloaded::Mailbox));
    let whole = report(2 * MAX_MAILBOX_KIB * 1024);
    assert_eq!(
        whole.await,
        Err(Overloaded::Mailbox),
        "an oversized frame times out too"
    );
}

#[tokio::test(start_paused = true)]
async fn database_backlog_blocks_only_result_reports() {
    let (sender, mut mailbox) = mpsc::channel(4);
    let (congestion, backlog) = watch::channel(CONGESTED);
    let dispatch = Dispatch::new(sender, backlog);
    let session = WorkerSessionId::from_bytes([1; 16]);
    let report = |report| dispatch.report(session, 1, report, 10);
    report(Report::Credit(1)).await.unwrap();
    assert!(mailbox.recv().await.is_some());
    assert_eq!(
        report(Report::Results(Vec::new())).await,
        Err(Overloaded::Mailbox)
    );
    assert!(mailbox.try_recv().is_err());
    let (reported, ()) = tokio::join!(report(Report::Results(Vec::new())), async {
        congestion.send_replace(Backlog::default());
    });
    reported.unwrap();
    assert!(mailbox.recv().await.is_some());
}

#[tokio::test(start_paused = true)]
async fn hello_counts_against_the_frame_budget() {
    let (sender, mut mailbox) = mpsc::channel(2);
    let dispatch = Dispatch::new(sender, uncongested());
    let (outbox, _outgoing) = outbox();
    let join = |number| Join::of_test_worker(number, outbox.clone());
    let whole = MAX_MAILBOX_KIB * 1024;
    dispatch.join(join(1), whole).await.unwrap();
    assert_eq!(dispatch.join(join(2), 1).await, Err(Overloaded::Mailbox));
    drop(mailbox.recv().await);
    dispatch.join(join(2), 1).await.unwrap();
}

#[tokio::test]
async fn database_backlog_allows_cancel_but_not_pause_or_resume() {
    let (sender, mut mailbox) = mpsc::channel(4);
    let (_congestion, backlog) = watch::channel(CONGESTED);
    let dispatch = Dispatch::new(sender, backlog);
    let job = JobId::from_random([1; 16]);
    for command in [Command::Pause, Command::Resume] {
        assert_eq!(dispatch.control(job, command).await, Err(Overloaded::Store));
    }
    assert!(mailbox.try_recv().is_err());
    let (outcome, ()) = tokio::join!(dispatch.control(job, Command::Cancel), async {
        let message = mailbox.recv().await;
        assert!(matches!(
            message,
            Some(Message::Control(_, Command::Cancel, _))
        ));
    });
    assert_eq!(
        outcome,
        Err(Overloaded::Mailbox),
        "the dispatcher did not reply"
    );
}

#[tokio::test]
async fn job_quota_is_limited_and_freed_on_drop() {
    let (sender, _mailbox) = mpsc::channel(MAX_JOBS_KIB);
    let dispatch = Dispatch::new(sender, uncongested());
    let mut permits = Vec::new();
    let error = loop {
        match dispatch.reserve(&add()).await {
            Ok(permit) => permits.push(permit),
            Err(error) => break error,
        }
    };
    assert_eq!(error, Overloaded::Jobs);
    assert_eq!(permits.len(), MAX_JOBS_KIB / JOB_KIB);
    permits.pop();
    assert!(dispatch.reserve(&add()).await.is_ok());
}

struct Fixture {
    dispatch: Dispatch,
    admin_actions: Arc<AdminActions>,
    store: Arc<dyn Store>,
    _directory: TempDir,
}

async fn fixture() -> Fixture {
    let directory = tempfile::tempdir().unwrap();
    let store: Arc<dyn Store> =
        Arc::new(SqliteStore::open(directory.path(), None, store::nobody()).unwrap());
    let clock = Clock::start();
    let admin_actions = Arc::new(AdminActions::load(Arc::clone(&store), clock).await.unwrap());
    let secrets = secrets::generate();
    let key = SigningKey::from_base64(&secrets.private_key_b64, &secrets.public_key_b64);
    let settings = StorageSettings {
        max_file_bytes: 0,
        max_bytes: 0,
        retention: None,
        max_item_bytes: 0,
    };
    let storage = BlobStore::open(
        directory.path(),
        settings.into(),
        Arc::clone(&store),
        clock,
        Vec::new(),
    );
    let parts = DispatchParts {
        signed_ttl_ms: 120_000,
        clock,
        store: Arc::clone(&store),
        storage: Arc::new(storage.unwrap()),
        signer: Signer::start(Arc::new(key.unwrap()), Arc::default()),
        admin_actions: Arc::clone(&admin_actions),
        devices: Arc::new(crate::devices::Devices::new(Arc::clone(&store), 30)),
        keys: Arc::new(crate::auth::client_keys::ClientKeys::new(
            "",
            Vec::new(),
            Vec::new(),
        )),
        events: EventSettings {
            max_count: 100,
            max_bytes: 1 << 20,
        },
        retention: None,
        metrics: Arc::default(),
        reputation: Default::default(),
        struck: Arc::default(),
        runtimes: Runtimes::default(),
        max_output_bytes: 0,
    };
    let nothing = (Vec::new(), EndedJobs::default());
    let (dispatch, _) = Dispatch::start(SchedulerConfig::default(), parts, nothing);
    Fixture {
        dispatch,
        admin_actions,
        store,
        _directory: directory,
    }
}

fn invite(jti: &str) -> NewInvite {
    NewInvite {
        record: InviteRecord {
            group: None,
            is_long_lived: false,
            jti: jti.into(),
            issued_at_sec: 0,
            expires_at_sec: 1,
            label: None,
            max_uses: None,
        },
        token: InviteToken("token".into()),
        codes: Vec::new(),
        phrases: Vec::new(),
        max_kept: 100,
    }
}

#[tokio::test]
async fn admin_action_between_admission_and_join_applies() {
    let Fixture {
        dispatch,
        admin_actions,
        store,
        _directory,
    } = fixture().await;
    let (outboxes, mut outgoing): (Vec<_>, Vec<_>) = (1..=4).map(|_| outbox()).unzip();
    let joins: Vec<_> = (1..=4)
        .zip(outboxes)
        .map(|(n, it)| Join::of_test_worker(n, it))
        .collect();
    store.record_invite(invite("invite-2")).await.unwrap();
    let third = Entry {
        worker: joins[2].worker.clone(),
        secret: joins[2].secret,
        invite: None,
    };
    store.admit_worker(third.clone()).await.unwrap();

    let ended = admin_actions
        .apply(joins[0].session, SessionAction::End)
        .await;
    assert_eq!(ended, Ok(()));
    assert_eq!(admin_actions.revoke("invite-2").await, Ok(true));
    assert!(admin_actions.ban(third.worker).await.unwrap().is_some());
    for join in joins {
        dispatch.join(join, 100).await.unwrap();
    }
    let workers = dispatch.workers().await.unwrap();
    let names: Vec<_> = workers.iter().map(|it| it.worker.as_str()).collect();
    assert_eq!(names, ["worker-4"]);
    let unauthorized = |why: &str| ByeReason::Unauthorized(why.into());
    for (outgoing, reason) in outgoing.iter_mut().zip([
        unauthorized("ended_session"),
        unauthorized("revoked_token"),
        ByeReason::Banned,
    ]) {
        assert_eq!(outgoing.next().await, Err(reason));
    }
}
