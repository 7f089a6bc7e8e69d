//! Files that one node stores while another deletes a file with the same bytes.

use std::io::Write;

use super::*;
use crate::blobs::{Account, BlobLimits, BlobStore, FileDraft, Reader};
use crate::clock::Clock;

const CONTENT: &[u8] = b"the same bytes";

/// Stands for another node that deletes the unreferenced files just before a file's row is written.
const DELETE_ORPHANS_FIRST: &str = "\
    CREATE FUNCTION cluster.delete_orphans() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN \
        DELETE FROM cluster.files WHERE hash NOT IN (SELECT file FROM cluster.result_files) \
        AND hash NOT IN (SELECT hash FROM cluster.file_owners); RETURN NULL; END $$; \
    CREATE TRIGGER delete_orphans BEFORE INSERT ON cluster.files \
        FOR EACH STATEMENT EXECUTE FUNCTION cluster.delete_orphans()";

fn open_blobs(node: &TestNode, store: Arc<dyn Store>) -> Arc<BlobStore> {
    let limits = BlobLimits {
        max_file_bytes: 1 << 20,
        max_bytes: 1 << 30,
        retention: None,
        max_item_bytes: 0,
    };
    let directory = node.directory.path();
    Arc::new(BlobStore::open(directory, limits, store, Clock::start(), Vec::new()).unwrap())
}

async fn draft(blobs: &Arc<BlobStore>) -> FileDraft {
    let mut draft = FileDraft::new(blobs, Account::default()).unwrap();
    let write = move || {
        draft.write_all(CONTENT).unwrap();
        draft
    };
    tokio::task::spawn_blocking(write).await.unwrap()
}

/// Stores the file as a result of job `number`. Only job 1 exists, so with any other nothing refers to the file.
async fn add_result(blobs: &Arc<BlobStore>, number: u8) -> bool {
    let file = draft(blobs).await;
    let added = Arc::clone(blobs).add_result_file(
        file,
        (job_id(number), shared::ids::ShardIndex(0)),
        String::new(),
    );
    added.await.is_ok()
}

async fn start(node: &TestNode) -> Arc<BlobStore> {
    let store = node.open();
    store.insert_job(sharded_job(1)).await.unwrap();
    open_blobs(node, store)
}

async fn assert_another_node_has_the_file(node: &TestNode) {
    let (other, hash) = (node.another(), Digest32::of(CONTENT));
    let blobs = open_blobs(&other, other.open());
    let file = blobs.file(hash, &Reader::AssignedWorker).await.unwrap();
    assert_eq!(std::fs::read(file.unwrap().path()).unwrap(), CONTENT);
}

#[tokio::test]
async fn result_file_survives_deletion_of_an_identical_file() {
    let postgres = Postgres::start();
    let node = TestNode::new(&postgres);
    let blobs = start(&node).await;
    assert!(add_result(&blobs, 2).await);
    node.run(DELETE_ORPHANS_FIRST);
    assert!(add_result(&blobs, 1).await);
    assert_another_node_has_the_file(&node).await;
}

#[tokio::test]
async fn uploaded_file_survives_deletion_of_an_identical_file() {
    let postgres = Postgres::start();
    let node = TestNode::new(&postgres);
    let blobs = start(&node).await;
    assert!(add_result(&blobs, 2).await);
    node.run(DELETE_ORPHANS_FIRST);
    let file = draft(&blobs).await;
    blobs.add_file(file, String::new(), None).await.unwrap();
    assert_another_node_has_the_file(&node).await;
}

#[tokio::test]
async fn repeated_upload_completes_a_result_file_that_was_not_replicated() {
    let postgres = Postgres::start();
    let node = TestNode::new(&postgres);
    let blobs = start(&node).await;
    node.run("ALTER TABLE cluster.blobs ADD CONSTRAINT rejected CHECK (false)");
    assert!(!add_result(&blobs, 1).await);
    node.run("ALTER TABLE cluster.blobs DROP CONSTRAINT rejected");
    assert!(add_result(&blobs, 1).await);
    assert_another_node_has_the_file(&node).await;
}
