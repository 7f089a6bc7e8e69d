//! `cluster token-mnemonic` and `mnemonic-token`: converts between a client key and its mnemonic.

use setup::mnemonic;

use crate::connection::settings;
use crate::flags;
use crate::terminal::failure::Failure;
use crate::terminal::output;

#[derive(Debug, clap::Args)]
#[command(mut_args = flags::optional_value)]
pub(crate) struct TokenArgs {
    /// The client key
    #[arg(long, value_name = "KEY")]
    token: Option<String>,
    /// Read CLIENT_API_KEY from this file
    #[arg(long, value_name = "PATH")]
    env_file: Option<String>,
    /// The client key, as an alternative to --token [env: CLIENT_API_KEY]
    #[arg(long, value_name = "KEY")]
    client_token: Option<String>,
}

#[derive(Debug, clap::Args)]
#[command(mut_args = flags::optional_value)]
pub(crate) struct MnemonicArgs {
    /// The mnemonic, 12 to 24 words (required)
    #[arg(long)]
    phrase: Option<String>,
    /// Output encoding: base64url or hex [default: base64url]
    #[arg(long)]
    format: Option<String>,
}

pub(super) fn to_mnemonic(args: &TokenArgs) -> Result<(), Failure> {
    let key = match (args.token.as_deref(), args.env_file.as_deref()) {
        (Some(token), _) => Some(token.to_owned()),
        (None, Some(path)) => settings::key_of_env_file(path)?,
        (None, None) => settings::client_key(args.client_token.as_deref(), None)?,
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

pub(super) fn from_mnemonic(args: &MnemonicArgs) -> Result<(), Failure> {
    let phrase = args
        .phrase
        .as_deref()
        .ok_or_else(|| Failure::message("Missing required flag --phrase"))?;
    let format = args.format.as_deref().unwrap_or("base64url").to_lowercase();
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
