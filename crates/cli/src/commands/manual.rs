//! `cluster manual`: man pages and completions, for who has installed the program alone.

use crate::entry::Entry;
use crate::failure::Failure;
use crate::output;

pub(super) const MANUAL: Entry = Entry {
    define: || manpages::command().after_help("Example: cluster manual ~/.local/share"),
    run: |args| {
        let directory = args.flag(manpages::FOLDER).unwrap_or_default();
        let said = manpages::write(args.program.clone(), directory.as_ref());
        output::out(&said.map_err(|error| Failure::message(error.to_string()))?);
        Ok(())
    },
};
