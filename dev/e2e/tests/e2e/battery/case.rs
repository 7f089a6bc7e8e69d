//! Attack cases: files of job code with their expected outcomes (`cases/README.md`).

use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use regex::Regex;
use testkit::{BrowserKind, artifacts};

/// The default timeout, generous for busy machines. Cases that expect a timeout set their own.
const ATTACK_LIMIT_MS: u64 = 10_000;

/// The result of a second shard whose executor did not run the first.
const ELSEWHERE: &str = "the first shard ran elsewhere";

const JAVASCRIPT: &str = "js";
const PYTHON: &str = "py";

/// The prelude of Python attacks: `together()` raises if the second shard's executor did not run the first.
const PYTHON_VISITS: &str = "\
visited = []
def together(item):
    visited.append(item)
    if item == 2 and visited != [1, 2]: raise RuntimeError('the first shard ran elsewhere')
";

/// An attack.
#[derive(Debug, Clone)]
pub(crate) struct Case {
    /// The file name without its extension.
    pub(crate) name: String,
    code: String,
    /// The pattern that the outcome matches if the sandbox holds.
    pub(crate) expect: Regex,
    /// The shards that run in one executor, one after the other.
    pub(crate) shards: Vec<u64>,
    pub(crate) limit_ms: u64,
    /// Whether the case runs as a program with items, whose results and errors take a different code path.
    pub(crate) is_program: bool,
    pub(crate) is_python: bool,
}

impl Case {
    /// Loads a JavaScript case, with its expected outcome for `kind`.
    pub(crate) fn named(name: &str, kind: BrowserKind) -> Result<Self> {
        Self::read(&directory().join(name).with_extension(JAVASCRIPT), kind)
    }

    /// Loads every case, with its expected outcome for `kind`.
    pub(crate) fn all(kind: BrowserKind) -> Result<Vec<Self>> {
        let mut paths: Vec<_> = std::fs::read_dir(directory())?
            .map(|entry| Ok(entry?.path()))
            .collect::<Result<_>>()?;
        paths.retain(|path| {
            path.extension()
                .is_some_and(|end| end == JAVASCRIPT || end == PYTHON)
        });
        paths.sort();
        paths.iter().map(|path| Self::read(path, kind)).collect()
    }

    /// Returns a copy that runs as a program, for the kinds of case that must behave the same that way.
    pub(crate) fn as_program(&self) -> Option<Self> {
        let kinds = ["two-", "forge-", "stack-", "pollute-", "throw-"];
        let is_meant = !self.is_program && kinds.iter().any(|kind| self.name.starts_with(kind));
        is_meant.then(|| Self {
            name: format!("{} as a program", self.name),
            is_program: true,
            ..self.clone()
        })
    }

    /// Returns the attack code, aimed at the canary's port. A second shard returns [`ELSEWHERE`] if its executor did
    /// not run the first.
    pub(crate) fn code(&self, canary: u16) -> String {
        let code = self.code.replace("CAN", &canary.to_string());
        if self.is_python {
            return format!("{PYTHON_VISITS}\n{code}");
        }
        if self.shards.len() == 1 {
            return format!("args = __BRAIN__.shardId; {code}");
        }
        format!(
            "args = __BRAIN__.shardId; if (args === 2 && !globalThis.__visited) return {ELSEWHERE:?}; \
             globalThis.__visited = true; {code}"
        )
    }

    /// Whether the outcome is inconclusive, because the shards ran in different executors.
    pub(crate) fn is_void(outcome: &str) -> bool {
        outcome.contains(ELSEWHERE)
    }

    fn read(path: &Path, kind: BrowserKind) -> Result<Self> {
        let shown = path.display();
        let text = std::fs::read_to_string(path).with_context(|| shown.to_string())?;
        let is_python = path.extension().is_some_and(|end| end == PYTHON);
        // Header comments differ between the languages only in their comment marker.
        let text = if is_python {
            text.replace("# ", "// ")
        } else {
            text
        };
        let mut case = Self {
            name: path.file_stem().context("a name")?.to_string_lossy().into(),
            code: String::new(),
            expect: Regex::new(expectation(&text, kind).context("the case has no expect line")?)?,
            shards: vec![1],
            limit_ms: ATTACK_LIMIT_MS,
            is_program: is_python || text.contains("// program: yes\n"),
            is_python,
        };
        for line in text.lines() {
            if line == "// shards: 2" {
                case.shards = vec![1, 2];
            } else if let Some(limit) = line.strip_prefix("// limit-ms: ") {
                case.limit_ms = limit.parse()?;
            } else if !line.starts_with("// ") {
                case.code.push_str(line);
                case.code.push('\n');
            }
        }
        Ok(case)
    }
}

fn expectation(text: &str, kind: BrowserKind) -> Option<&str> {
    let after = |mark: &str| text.lines().find_map(|line| line.strip_prefix(mark));
    let suffixes: &[&str] = match kind {
        BrowserKind::Chromium | BrowserKind::Chromium32 => &["-chromium", ""],
        BrowserKind::Firefox => &["-firefox", ""],
        BrowserKind::WebKit => &["-webkit", ""],
        BrowserKind::OldWebKit => &["-old-webkit", "-webkit", ""],
        BrowserKind::OldestChromium => &["-oldest-chromium", "-chromium", ""],
        BrowserKind::OldestFirefox => &["-oldest-firefox", "-firefox", ""],
    };
    suffixes
        .iter()
        .find_map(|suffix| after(&format!("// expect{suffix}: ")))
}

fn directory() -> PathBuf {
    artifacts::root().join("dev/e2e/cases")
}
