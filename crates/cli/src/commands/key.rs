//! `cluster token-mnemonic`, `cluster mnemonic-token`: the client key as words and back.

use clap::Command;
use shared::mnemonic;

use crate::entry::{Entry, flag};
use crate::failure::Failure;
use crate::typed::Typed;
use crate::{output, settings};

pub(super) const TOKEN_MNEMONIC: Entry = Entry {
    define: || {
        Command::new("token-mnemonic")
            .about("Shows a client key as words")
            .arg(flag("token", "The key"))
            .arg(flag("env-file", "Take CLIENT_API_KEY from this file"))
            .arg(flag("client-token", "The key [env: CLIENT_API_KEY]"))
            .after_help("Example: cluster token-mnemonic --env-file .env")
    },
    run: to_mnemonic,
};

pub(super) const MNEMONIC_TOKEN: Entry = Entry {
    define: || {
        Command::new("mnemonic-token")
            .about("Shows words as a client key")
            .arg(flag("phrase", "12 to 24 words (required)"))
            .arg(flag("format", "base64url or hex [default: base64url]"))
            .after_help(
                "Example: cluster mnemonic-token --phrase \"abandon amount liar amount expire adjust \
                 cage candy arch gather drum buyer\"",
            )
    },
    run: from_mnemonic,
};

fn to_mnemonic(args: &Typed) -> Result<(), Failure> {
    let key = match (args.flag("token"), args.flag("env-file")) {
        (Some(token), _) => Some(token.to_owned()),
        (None, Some(path)) => settings::key_of_env_file(path)?,
        (None, None) => settings::client_key(args)?,
    };
    let key = key.ok_or_else(|| {
        Failure::message(
            "Missing client token. Provide --client-token or set CLIENT_API_KEY env var.",
        )
    })?;
    let words = mnemonic::to_words(&key).map_err(|error| {
        Failure::message(format!("Could not convert token to mnemonic: {error}"))
    })?;
    output::out(&format!("Mnemonic: {words}"));
    Ok(())
}

fn from_mnemonic(args: &Typed) -> Result<(), Failure> {
    let phrase = args
        .flag("phrase")
        .ok_or_else(|| Failure::message("Missing required flag --phrase"))?;
    let format = args.flag("format").unwrap_or("base64url").to_lowercase();
    let bytes = mnemonic::from_words(phrase).map_err(|error| {
        Failure::message(format!("Could not convert mnemonic to token: {error}"))
    })?;
    let key = match format.as_str() {
        "base64url" => mnemonic::to_base64url(&bytes),
        "hex" => bytes.iter().map(|byte| format!("{byte:02x}")).collect(),
        _ => return Err(Failure::message("--format must be 'base64url' or 'hex'")),
    };
    output::out(&format!("Token ({format}): {key}"));
    Ok(())
}
