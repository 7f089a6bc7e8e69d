use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use http_api::{DataFormat, DatasetSummary};
use scheduler::{Delta, JobEnd};
use shared::ids::{DatasetId, Digest32};
use shared::job::{CheckRule, Data, JobFile, JobSpec, KnownResult, Program, Redundancy};
use shared::language::Language;
use shared::time::UnixMillis;

use super::samples::{StoreLocation, delta, persist, sharded_job};
use crate::{NewDataset, NewFile, NewJob, Removal, Store, StoreError, Stored};

/// A time after the last use of any blob.
const LATER: UnixMillis = UnixMillis(i64::MAX as u64);

async fn add_file(store: &dyn Store, text: &str, owner: &str) -> Digest32 {
    let hash = Digest32::of(text.as_bytes());
    let file = NewFile {
        hash,
        bytes: 10,
        owner: owner.into(),
        idempotency: None,
    };
    assert!(store.add_file(file).await.unwrap());
    hash
}

pub(crate) fn dataset(number: u8, files: Vec<Digest32>) -> NewDataset {
    NewDataset {
        dataset: DatasetId::from_bytes([number; 16]),
        owner: String::new(),
        created_at: UnixMillis(1),
        bytes: 100,
        summary: DatasetSummary {
            items: 1,
            bytes: 2,
            format: DataFormat::Lines,
            encoding: None,
            delimiter: None,
            sheet: None,
            columns: Vec::new(),
            sample: Vec::new(),
            notes: Vec::new(),
            doubts: Vec::new(),
        },
        files,
        idempotency: None,
    }
}

fn job_with(dataset: DatasetId, file: Digest32) -> NewJob {
    let job = sharded_job(1);
    let JobSpec::RunJs(run) = job.spec else {
        panic!("a script")
    };
    let file = JobFile {
        hash: file,
        bytes: 10,
    };
    let program = Program {
        session: None,
        time_zone: None,
        locale: None,
        memory_mb: None,
        features: Default::default(),
        inline_items: None,
        run: *run,
        language: Language::Javascript,
        data: Some(Data {
            dataset,
            items: 1,
            bytes: 2,
        }),
        files: BTreeMap::from([("one".into(), file), ("again".into(), file)]),
        name: "score.js".into(),
        redundancy: Redundancy {
            rule: CheckRule::Quorum(3),
            digits: 9,
        },
        known: vec![KnownResult {
            shard: 0,
            digest: [7; 16],
        }],
    };
    NewJob {
        spec: JobSpec::Program(program.into()),
        ..job
    }
}

pub(crate) async fn blobs_of_unfinished_jobs_cannot_be_removed(location: &dyn StoreLocation) {
    let store = location.open();
    let model = add_file(&*store, "model", "").await;
    let picture = add_file(&*store, "picture", "").await;
    let pictures = dataset(1, vec![picture]);
    let id = pictures.dataset;
    assert_eq!(store.add_dataset(pictures).await, Ok(vec![]));
    let job = job_with(id, model);
    store.insert_job(job.clone()).await.unwrap();
    drop(store);

    let store = location.open();
    let needed = |jobs, datasets| Ok(Removal::Needed { jobs, datasets });
    let remove = |file| store.remove_file(file, String::new());
    assert_eq!(remove(model).await, needed(1, 0));
    assert_eq!(remove(picture).await, needed(1, 1));
    assert_eq!(store.remove_dataset(id, String::new()).await, needed(1, 0));
    assert_eq!(store.remove_unused(LATER, u64::MAX).await, Ok(vec![]));
    cancel(&*store, &job).await;
    assert_eq!(remove(model).await, Ok(Removal::Last));
    assert_eq!(remove(picture).await, needed(0, 1));
    store.remove_job(job.job).await.unwrap();
    let unused = store.remove_unused(LATER, u64::MAX).await;
    assert_eq!(unused, Ok(vec![Stored::Dataset(id)]));
    assert_eq!(remove(picture).await, Ok(Removal::Last));

    let late = NewJob {
        job: super::samples::job_id(2),
        ..job
    };
    assert_eq!(store.insert_job(late).await, Err(StoreError::Rejected));
}

async fn cancel(store: &dyn Store, job: &NewJob) {
    let end = Delta {
        end: Some(JobEnd::Cancelled),
        ..delta(job.job, 1, 0..=0)
    };
    persist(store, end).await.unwrap();
}

pub(crate) async fn finished_job_keeps_its_dataset_and_program_but_no_large_input(
    location: &dyn StoreLocation,
) {
    let store = location.open();
    let mut files = Vec::new();
    for text in ["module", "model", "program", "wheel", "picture"] {
        files.push(add_file(&*store, text, "").await);
    }
    let [module, model, compiled, wheel, picture] = files[..].try_into().unwrap();
    let pictures = dataset(1, vec![picture]);
    let id = pictures.dataset;
    store.add_dataset(pictures).await.unwrap();
    let mut job = job_with(id, module);
    if let JobSpec::Program(program) = &mut job.spec {
        for (name, hash) in [
            ("model", model),
            (":program", compiled),
            (":wheels/a.whl", wheel),
        ] {
            program.files.insert(
                name.into(),
                JobFile {
                    hash,
                    bytes: 2 << 20,
                },
            );
        }
    }
    store.insert_job(job.clone()).await.unwrap();
    cancel(&*store, &job).await;
    let expire = async || {
        let mut all = BTreeSet::new();
        loop {
            let removed = store.remove_unused(LATER, u64::MAX).await.unwrap();
            if removed.is_empty() {
                return all;
            }
            all.extend(removed);
        }
    };
    assert_eq!(expire().await, [model, picture].map(Stored::File).into());
    assert_eq!(store.missing_files(id).await, Ok(vec![picture]));

    // Another key's job over the dataset needs the picture again, from the dataset's owner.
    let other = NewJob {
        job: super::samples::job_id(2),
        owner: "ben".into(),
        ..job_with(id, module)
    };
    assert_eq!(
        store.insert_job(other.clone()).await,
        Err(StoreError::Rejected)
    );
    add_file(&*store, "picture", "eve").await;
    assert_eq!(store.missing_files(id).await, Ok(vec![picture]));
    add_file(&*store, "picture", "").await;
    assert_eq!(store.missing_files(id).await, Ok(vec![]));
    store.insert_job(other.clone()).await.unwrap();
    assert_eq!(store.jobs_needing(picture).await, Ok(vec![other.job]));
    assert_eq!(expire().await, [].into());
    cancel(&*store, &other).await;
    assert_eq!(expire().await, [Stored::File(picture)].into());
    let inventory = store.inventory().await.unwrap();
    let payers = inventory
        .iter()
        .filter(|it| it.stored == Stored::Dataset(id));
    let payers = BTreeSet::from_iter(payers.map(|it| it.owner.as_deref()));
    assert_eq!(payers, [Some(""), Some("ben")].into());

    store.remove_job(job.job).await.unwrap();
    assert_eq!(expire().await, [compiled, wheel].map(Stored::File).into());
    // The dataset goes with its last job, even if somebody has just read it.
    store.remove_job(other.job).await.unwrap();
    let inputs = vec![Stored::Dataset(id), Stored::File(module)];
    assert_eq!(
        store.remove_orphans(inputs, UnixMillis(0)).await,
        Ok(vec![Stored::Dataset(id)])
    );
    assert_eq!(expire().await, [Stored::File(module)].into());
}

pub(crate) async fn unused_blobs_are_evicted_least_recently_used_first(
    location: &dyn StoreLocation,
) {
    let store = location.open();
    let pause = || tokio::time::sleep(Duration::from_millis(3));
    let first = add_file(&*store, "1", "").await;
    pause().await;
    let second = add_file(&*store, "2", "").await;
    pause().await;
    let missing = Digest32::of(b"missing");
    let of_missing = store.add_dataset(dataset(1, vec![second, missing])).await;
    assert_eq!(of_missing, Ok(vec![missing]));
    let third = dataset(2, Vec::new());
    let third_id = third.dataset;
    store.add_dataset(third).await.unwrap();
    pause().await;
    assert_eq!(store.use_file(first, String::new()).await, Ok(Some(10)));
    // Looking a file up is no use of it.
    let recent = |owner: &str, within_ms| store.recent_file(second, owner.into(), within_ms);
    assert_eq!(recent("", 3_600_000).await, Ok(Some(10)));
    assert_eq!(recent("", 1).await, Ok(None));
    assert_eq!(recent("eve", 3_600_000).await, Ok(None));

    assert_eq!(store.remove_unused(UnixMillis(0), 1).await, Ok(vec![]));
    let removed = store.remove_unused(LATER, 10).await;
    assert_eq!(removed, Ok(vec![Stored::File(second)]));
    let removed = store.remove_unused(LATER, 101).await;
    let rest = vec![Stored::Dataset(third_id), Stored::File(first)];
    assert_eq!(removed, Ok(rest));
    assert_eq!(store.inventory().await, Ok(vec![]));
}

pub(crate) async fn shared_file_is_deleted_with_its_last_owner(location: &dyn StoreLocation) {
    let store = location.open();
    let file = add_file(&*store, "1", "ann").await;
    assert_eq!(add_file(&*store, "1", "ben").await, file);
    assert_eq!(store.use_file(file, "eve".into()).await, Ok(None));
    let remove = |owner: &str| store.remove_file(file, owner.into());
    let of_ben = NewDataset {
        owner: "ben".into(),
        ..dataset(1, vec![file])
    };
    let id = of_ben.dataset;
    assert_eq!(store.add_dataset(of_ben).await, Ok(vec![]));
    let (jobs, datasets) = (0, 1);
    assert_eq!(remove("ben").await, Ok(Removal::Needed { jobs, datasets }));
    assert_eq!(remove("ann").await, Ok(Removal::Shared));
    store.remove_dataset(id, "ben".into()).await.unwrap();
    assert_eq!(remove("ann").await, Ok(Removal::Unknown));
    let all = || store.inventory();
    let left = crate::OwnedBlob {
        stored: Stored::File(file),
        bytes: 10,
        owner: Some("ben".into()),
    };
    assert_eq!(all().await, Ok(vec![left]));
    assert_eq!(remove("ben").await, Ok(Removal::Last));
    assert_eq!(all().await, Ok(vec![]));
}
