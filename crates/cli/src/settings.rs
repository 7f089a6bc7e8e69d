//! What flags of several commands mean, and the environment. Error texts here are ones that scripts look for.

use std::ffi::OsString;
use std::time::Duration;

use sdk::{Client, Host};
use serde::de::IgnoredAny;
use shared::{env_file, mnemonic, secrets};

use crate::account::Account;
use crate::failure::{Failure, Reason};
use crate::output;
use crate::typed::Typed;

/// What help says of JOB, and one for examples.
pub(crate) const JOB_HELP: &str = "Its id, as `cluster jobs` lists it (required)";
pub(crate) const SOME_JOB: &str = "0b1e7c52-6f0a-4d3b-9a41-2c5d8e7f9013";

/// The server's address in the environment.
const HOST: &str = "CLUSTER_HOST";

/// Where the server is.
pub(crate) fn host(args: &Typed) -> Result<Host, Failure> {
    match args.flag("host") {
        Some(typed) => Ok(Host::typed(typed)?),
        None => usual_host(),
    }
}

/// Where the environment says, else where `cluster login` was.
fn usual_host() -> Result<Host, Failure> {
    let named = variable(HOST)?.filter(|host| !host.is_empty());
    let host = match named {
        Some(host) => Some(host),
        None => Account::read()?.map(|account| account.host),
    };
    Ok(host.map_or_else(|| Ok(Host::default()), |host| Host::typed(&host))?)
}

/// What has to be typed behind another command for the same server.
pub(crate) fn same_server(host: &Host) -> String {
    match usual_host() {
        Ok(usual) if usual.as_str() == host.as_str() => String::new(),
        Ok(_) | Err(_) => format!(" --host {host}"),
    }
}

/// The server to talk to.
pub(crate) fn server(args: &Typed) -> Result<Client, Failure> {
    server_with(args, client_key(args)?)
}

/// The same, once it has answered and accepted the key: whoever has been there may be waited for.
pub(crate) fn checked_server(args: &Typed) -> Result<Client, Failure> {
    let client = server(args)?;
    client.check_key::<IgnoredAny>()?;
    Ok(client)
}

/// The server to talk to; its key may stand in the file of `--env-file`.
pub(crate) fn server_by_env_file(args: &Typed) -> Result<Client, Failure> {
    let key = match (args.flag("client-token"), args.flag("env-file")) {
        (None, Some(path)) => key_of_env_file(path)?,
        (_, _) => client_key(args)?,
    };
    server_with(args, key)
}

fn server_with(args: &Typed, key: Option<String>) -> Result<Client, Failure> {
    let key = key.ok_or_else(|| {
        let text = "Missing client token. Provide --client-token or set CLIENT_API_KEY env var.";
        Failure::WithReason(Reason::KeyRejected, text.to_owned())
    })?;
    check_key(&key)?;
    Ok(Client::new(host(args)?, &key).telling(tell_pause))
}

/// Waits of which nobody needs to be told, which are shorter.
const NOTED_PAUSE: Duration = Duration::from_secs(2);

fn tell_pause(host: &Host, pause: Duration) {
    if pause > NOTED_PAUSE {
        output::err(&format!(
            "Note: {host} is asked too often from this address; going on in {} s, as it wants",
            pause.as_secs()
        ));
    }
}

/// Fails for what cannot be a key.
pub(crate) fn check_key(key: &str) -> Result<(), Failure> {
    if !is_presentable(key) {
        return Err(Failure::message(
            "The client token holds characters that no key has: it must be printable ASCII",
        ));
    }
    match mnemonic::slip(key) {
        Some(error) => Err(Failure::message(format!(
            "The client token is not right: {error}"
        ))),
        None => Ok(()),
    }
}

/// The pairs of an env file, as the server reads it.
pub(crate) fn env_file(path: &str) -> Result<Vec<(String, String)>, Failure> {
    let unreadable =
        |cause: String| Failure::message(format!("Failed to read env file '{path}': {cause}"));
    let bytes = std::fs::read(path).map_err(|error| unreadable(error.to_string()))?;
    let text = env_file::text(&bytes);
    let pairs = env_file::parse(&text).map_err(|error| unreadable(error.to_string()))?;
    for (name, _) in &pairs {
        if let Some(meant) = mistyped_secret(name) {
            output::err(&format!(
                "Note: {path} sets {name}, which nothing reads; {meant} is probably meant"
            ));
        }
    }
    let owned = |(name, value): (&str, &str)| (name.to_owned(), value.to_owned());
    Ok(pairs.into_iter().map(owned).collect())
}

/// The client key that an env file sets.
pub(crate) fn key_of_env_file(path: &str) -> Result<Option<String>, Failure> {
    let pairs = env_file(path)?.into_iter();
    let mut keys = pairs.filter(|(name, _)| name == secrets::CLIENT_KEY);
    Ok(keys
        .next()
        .map(|(_, key)| key)
        .filter(|key| !key.is_empty()))
}

/// The secret whose name this nearly is.
fn mistyped_secret(name: &str) -> Option<&'static str> {
    let known = [
        secrets::CLIENT_KEY,
        secrets::CLIENT_KEY_MNEMONIC,
        secrets::INVITE_SECRET,
        secrets::PRIVATE_KEY,
        secrets::PUBLIC_KEY,
    ];
    if known.contains(&name) {
        return None;
    }
    env_file::probably_meant(name, known)
}

/// `--client-token`, else the environment, else what `cluster login` keeps for this server.
///
/// # Errors
/// What the environment holds is no text.
pub(crate) fn client_key(args: &Typed) -> Result<Option<String>, Failure> {
    let key = match args.flag("client-token") {
        Some(key) => Some(key.to_owned()),
        None => variable(secrets::CLIENT_KEY)?,
    };
    let key = key.map(|key| secrets::typed_key(&key));
    match key.filter(|key| !key.is_empty()) {
        Some(key) => Ok(Some(key)),
        None => {
            let host = host(args)?;
            Ok(Account::read()?.and_then(|account| account.key_for(&host)))
        }
    }
}

/// Whether a header can carry the key, as every server asks of its own.
pub(crate) fn is_presentable(key: &str) -> bool {
    key.bytes().all(|byte| matches!(byte, b' '..=b'~'))
}

/// Whether a job or an invite can have this id. It becomes a part of a path, where other characters have a
/// meaning.
pub(crate) fn is_id(text: &str) -> bool {
    let is_of_ids = |it: char| it.is_ascii_alphanumeric() || it == '-';
    !text.is_empty() && text.chars().all(is_of_ids)
}

/// The job that was named.
pub(crate) fn job(args: &Typed) -> Result<&str, Failure> {
    let job = args.flag("job").or_else(|| args.flag("job-id"));
    let job = job
        .ok_or_else(|| Failure::usage("Missing JOB, the id of a job; `cluster jobs` lists them"))?;
    if is_id(job) {
        Ok(job)
    } else {
        Err(Failure::usage(format!("'{job}' is not the id of a job")))
    }
}

/// A variable of the environment, if it is set.
///
/// # Errors
/// It is set to what is no text.
pub(crate) fn variable(name: &str) -> Result<Option<String>, Failure> {
    let text = std::env::var_os(name).map(OsString::into_string);
    text.transpose().map_err(|_| {
        Failure::message(format!(
            "{name} in the environment is not UTF-8; set it anew"
        ))
    })
}

/// An integer that must be there.
pub(crate) fn required_integer(args: &Typed, name: &str) -> Result<i64, Failure> {
    let text = args
        .flag(name)
        .ok_or_else(|| Failure::message(format!("Missing required flag --{name}")))?;
    integer(name, text)
}

/// An integer, as the flag `name` has it.
pub(crate) fn integer(name: &str, text: &str) -> Result<i64, Failure> {
    shared::job::typed_integer(text).ok_or_else(|| {
        let hint = output::hint("write it like 200000, with 18 digits at most");
        Failure::message(format!("--{name} must be an integer{hint}"))
    })
}

/// An integer of 1 or more that must be there.
pub(crate) fn positive(args: &Typed, name: &str) -> Result<u64, Failure> {
    let number = u64::try_from(required_integer(args, name)?).ok();
    let number = number.filter(|number| *number > 0);
    number.ok_or_else(|| Failure::message(format!("--{name} must be a positive integer")))
}
