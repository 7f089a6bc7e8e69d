//! Shards start only when their input files are available.

use super::*;
use crate::language::Language;
use crate::task::ProgramTask;

/// Returns a stand-in hash for the file called `name`.
fn hash(name: &str) -> Digest32 {
    Digest32::of(name.as_bytes())
}

/// Assigns a shard for each item, of a program with these files.
fn assign(tab: &mut Tab, items: &[String], files: &str) {
    let mut leaf = tab.leaf(50, items.len() as u64);
    let Task::RunJs(script) = leaf.jobs[0].task else {
        unreachable!("the tests' leaves run scripts");
    };
    let items = items.join("\n");
    leaf.jobs[0].task = Task::Program(ProgramTask {
        environment_digest: None,
        memory_mb: 20,
        needs_gpu: false,
        resumes: false,
        max_output_bytes: 0,
        script,
        language: Language::Javascript,
        items: Some(Digest32::of(items.as_bytes())),
        files: Some(Digest32::of(files.as_bytes())),
    });
    let contents = vec![CODE.into(), "{}".into(), items, files.into()];
    tab.assign_signed(sealed(Leaf::Assign(leaf)), contents);
}

fn item(file: &str) -> String {
    format!(r#"{{"$file":"{}"}}"#, hash(file))
}

fn fetched(tab: &mut Tab, file: &str, bytes: Option<u64>) {
    let hash = hash(file);
    tab.input(Input::FetchedFile { hash, bytes });
}

fn asked(tab: &Tab, file: &str) -> usize {
    let wanted = Action::FetchFile(hash(file));
    tab.other.iter().filter(|it| **it == wanted).count()
}

#[test]
fn each_item_waits_for_its_own_files_and_those_of_the_job() {
    let mut tab = Tab::joined();
    let model = format!("{} 5 model.json\n", hash("model"));
    assign(&mut tab, &[item("a"), "7".into(), item("b")], &model);
    assert_eq!(["model", "a", "b"].map(|file| asked(&tab, file)), [1; 3]);
    fetched(&mut tab, "a", Some(5));
    assert_eq!(tab.run(9), []);
    fetched(&mut tab, "model", Some(5));
    assert_eq!(tab.run(9), attempts(50, 0..2));
    assert_eq!(tab.run(9), []);
    fetched(&mut tab, "b", Some(5));
    assert_eq!(tab.run(9), attempts(50, 2..3));
}

#[test]
fn unavailable_file_returns_only_its_item() {
    let mut tab = Tab::joined();
    assign(&mut tab, &[item("a"), "7".into()], "");
    for _ in 0..4 {
        fetched(&mut tab, "a", None);
        tab.wait(5_000);
    }
    assert_eq!(asked(&tab, "a"), 4);
    let refused = Rejected {
        range: Some(range(50, 0, 1)),
        reason: RejectionReason::ContentUnavailable,
    };
    assert_eq!(tab.rejections(), [refused]);
    assert_eq!(tab.run(9), attempts(50, 1..2));
}

#[test]
fn files_are_prefetched_for_next_items_then_evicted() {
    let mut tab = Tab::joined();
    let names: Vec<String> = (0..20).map(|n| n.to_string()).collect();
    let items: Vec<String> = names.iter().map(|name| item(name)).collect();
    assign(&mut tab, &items, "");
    let asked_for = |tab: &Tab| names.iter().map(|name| asked(tab, name)).sum::<usize>();
    assert_eq!(asked_for(&tab), 16);
    let half = super::super::contents::KEEP_FILE_BYTES / 2;
    for name in ["0", "1", "2"] {
        fetched(&mut tab, name, Some(half));
    }
    assert!(!tab.other.contains(&Action::ForgetFile(hash("0"))));
    assert_eq!(tab.run(1), attempts(50, 0..1));
    tab.input(Input::Tick);
    assert!(tab.other.contains(&Action::ForgetFile(hash("0"))));
    assert_eq!(asked_for(&tab), 16, "large files are fetched in order");
    fetched(&mut tab, "15", Some(0));
    assert_eq!(asked_for(&tab), 17);
    assert_eq!(tab.run(9), attempts(50, 1..3));
}
