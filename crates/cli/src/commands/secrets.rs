//! `cluster gen-secrets`: fresh secrets for a server, as the lines of its env file.

use clap::Command;
use shared::secrets::Secrets;

use crate::entry::Entry;
use crate::output;

pub(super) const GEN_SECRETS: Entry = Entry {
    define: || {
        Command::new("gen-secrets")
            .about("Prints fresh secrets for a server, five lines for its env file")
            .after_help("Example: cluster gen-secrets >> .env")
    },
    run: |_| {
        let secrets = Secrets::generate(&mut |bytes| {
            getrandom::fill(bytes).expect("the operating system has random bytes");
        });
        output::out(secrets.to_lines().trim_end());
        Ok(())
    },
};
