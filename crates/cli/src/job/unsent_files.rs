//! The check that a JavaScript program has not done without one of the user's own files.
//!
//! A missing file is no error in itself, because libraries look for optional ones. But if this machine has it, the
//! program would have computed something else here. Devices never learn which of their addresses exist.

use std::collections::BTreeSet;
use std::path::{Component, Path};

use sdk::{CallError, Client};

use crate::connection::outage::Outage;
use crate::job::logged_notes::{MISSING_LINE, MISSING_NOTE};
use crate::job::program::Program;
use crate::terminal::failure::{Failure, Reason};
use crate::terminal::output;
use crate::terminal::progress::Progress;

/// Fails if a shard of the finished `job` asked for a file that is in the working directory, or beside the program.
pub(crate) fn check(client: &Client, job: &str, program: &Program) -> Result<(), Failure> {
    let Some(directory) = &program.lookup_directory else {
        return Ok(());
    };
    let mut addresses = BTreeSet::new();
    let read_log = || {
        client.logs(job, 0, |line| {
            addresses.extend(line.line.strip_prefix(MISSING_LINE).map(str::to_owned));
            Ok::<_, CallError>(())
        })
    };
    Outage::default().retry(client, &Progress::new(), read_log)?;
    // Reused results have their notes, but no log.
    if program.request.reuse.is_some() {
        let notes = client.results_summary(job)?.notes;
        addresses.extend(notes.iter().filter_map(|(_, note)| address_in(note)));
    }
    for address in addresses.iter().filter(|it| is_own_path(Path::new(it))) {
        let paths = [directory.join(address), address.into()];
        if let Some(path) = paths.iter().find(|it| it.is_file()) {
            let flag = output::shell_quoted(&format!("{address}={}", path.display()));
            let text = format!(
                "The result may be wrong, because the program looked for {address}, which you have and did not send; \
                 add --file {flag}"
            );
            return Err(Failure::WithReason(
                Reason::ItemsFailed,
                output::one_line(&text),
            ));
        }
    }
    Ok(())
}

fn address_in(note: &str) -> Option<String> {
    let (_, address) = note.strip_prefix(MISSING_NOTE)?.split_once(" --file ")?;
    Some(address.split_once("=PATH")?.0.to_owned())
}

/// A device chooses the address, so it must not lead to another directory or machine.
fn is_own_path(path: &Path) -> bool {
    let mut parts = path.components();
    parts.all(|it| matches!(it, Component::Normal(name) if name != "node_modules"))
}
