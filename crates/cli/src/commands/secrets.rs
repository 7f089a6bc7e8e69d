//! `cluster gen-secrets`: prints new server secrets in env file format.

use setup::secrets::Secrets;

use crate::terminal::output;

pub(super) fn run() {
    let secrets = Secrets::generate(&mut |bytes| {
        getrandom::fill(bytes).expect("the operating system has random bytes");
    });
    output::out(secrets.to_lines().trim_end());
}
