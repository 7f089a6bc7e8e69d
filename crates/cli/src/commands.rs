//! The subcommands: their help, and dispatch to the modules that implement them.

mod bench;
mod bundle;
mod doctor;
mod invite;
mod invites;
mod jobs;
mod join;
mod key;
mod keys;
mod login;
mod logs;
mod manual;
mod map;
mod pause_device;
mod report;
mod results;
mod retry;
mod run;
mod run_js;
mod secrets;
mod submit;
mod top;
mod up;
mod workers;

use sdk::{JobAction, WorkerAction};

use crate::connection::job_names::JobArgs;
use crate::connection::settings::ServerArgs;
use crate::listing::ListArgs;
use crate::terminal::failure::Failure;

#[derive(Debug, clap::Subcommand)]
pub(crate) enum Command {
    /// Start a server and a worker on this machine until Ctrl-C; other commands and clients find it without settings
    #[command(after_help = "Example: cluster up --threads 4")]
    Up(up::UpArgs),
    /// Run a program on each item of a dataset: table rows, lines, the files in a directory, or a grid of parameters
    #[command(
        after_help = "Example: cluster map score.js --input customers.csv --output scored.csv\n\
            cluster map convert.py {} {.}.png ::: *.csv"
    )]
    Map(Box<map::MapArgs>),
    /// Run a program, once or split into shards, and print its result
    #[command(
        after_help = "Example: cluster run pi.js --units 1000000000 --reducer sum:hits,samples"
    )]
    Run(Box<run::RunArgs>),
    /// Download a job's results, following the job if it is still running
    #[command(
        alias = "result",
        after_help = "Example: cluster results 0b1e7c52 --output scored.csv"
    )]
    Results(results::ResultsArgs),
    /// Print the console output of a job's shards, also while they run
    #[command(after_help = "Example: cluster logs 0b1e7c52 --follow")]
    Logs(logs::LogsArgs),
    /// Explain where the time of a job or script run went, and what to change
    #[command(after_help = "Example: cluster report 0b1e7c52")]
    Report(report::ReportArgs),
    /// Retry the failed items or shards of a job, or the rest of a cancelled map
    #[command(after_help = "Example: cluster retry 0b1e7c52")]
    Retry(JobArgs),
    /// Bundle a JavaScript or TypeScript project for another client, and print its code and files as JSON
    #[command(after_help = "Example: cluster bundle embed.ts --output build")]
    Bundle(bundle::BundleArgs),
    /// Save a server address and client key as the defaults for other commands
    #[command(after_help = "Example: cluster login --host https://cluster.example.org")]
    Login(ServerArgs),
    /// Join a cluster as a worker until Ctrl-C, in headless Chromium, Chrome or Edge (one instance per user)
    #[command(
        after_help = "Example: cluster join https://cluster.example.org/j/k7m2xqa --threads 4"
    )]
    Join(join::JoinArgs),
    /// List client keys, create one (add NAME) or one for each name of a list (add --input), or revoke one (remove NAME)
    #[command(after_help = "Example: cluster keys add --input students.txt --output keys.csv")]
    Keys(keys::KeysArgs),
    /// Show workers and unfinished jobs, updated live (once if the output is not a terminal)
    #[command(after_help = "Example: cluster top")]
    Top(ServerArgs),
    /// Add two integers on a worker, as a smoke test
    #[command(after_help = "Example: cluster submit --a 2 --b 40")]
    Submit(submit::SubmitArgs),
    /// Run a JavaScript snippet, once or split into shards (the older interface; prefer `run`)
    #[command(
        alias = "submit-js",
        after_help = "Example: cluster run-js --file pi.js --execution-model sharded --total-units 1000000000 --units-per-shard 10000000"
    )]
    RunJs(run_js::RunJsArgs),
    /// List jobs, most recently updated first, and then script runs
    #[command(after_help = "Example: cluster jobs --status failed")]
    Jobs(jobs::JobsArgs),
    /// Follow a submitted job and print its result
    #[command(after_help = "Example: cluster watch 0b1e7c52")]
    Watch(jobs::WatchArgs),
    /// Stop assigning a job's shards
    #[command(after_help = "Example: cluster pause 0b1e7c52")]
    Pause(jobs::ControlArgs),
    /// Resume a paused job
    #[command(after_help = "Example: cluster resume 0b1e7c52")]
    Resume(jobs::ControlArgs),
    /// Cancel a job or a script run
    #[command(after_help = "Example: cluster cancel 0b1e7c52")]
    Cancel(jobs::ControlArgs),
    /// Delete an ended job with its results
    #[command(after_help = "Example: cluster delete last")]
    Delete(JobArgs),
    /// Cancel all unfinished jobs
    #[command(after_help = "Example: cluster stop-all")]
    StopAll(ServerArgs),
    /// Create an invite for workers
    #[command(after_help = "Example: cluster invite --label \"class 7\" --max-uses 30 --qr")]
    Invite(invite::InviteArgs),
    /// List invites, newest first
    #[command(after_help = "Example: cluster invites")]
    Invites(ListArgs),
    /// Revoke an invite and disconnect the workers that used it
    #[command(after_help = "Example: cluster revoke-invite 5f0c2a7e-91d4-4b08-8c3f-7a6b1d2e4f50")]
    RevokeInvite(invites::RevokeArgs),
    /// List connected workers and banned devices
    #[command(after_help = "Example: cluster workers")]
    Workers(workers::WorkersArgs),
    /// Stop giving work to devices; they finish their running shards and stay members
    #[command(after_help = "Example: cluster pause-device --group drawer")]
    PauseDevice(pause_device::DeviceArgs),
    /// Give work to paused devices again, within their volunteers' limits
    #[command(after_help = "Example: cluster resume-device worker-ab12cd worker-ef34gh")]
    ResumeDevice(pause_device::DeviceArgs),
    /// Disconnect a worker after it finishes its current shards
    #[command(after_help = "Example: cluster drain worker-ab12cd")]
    Drain(workers::WorkerArgs),
    /// Disconnect a worker now; it can rejoin with an invite
    #[command(after_help = "Example: cluster disconnect worker-ab12cd")]
    Disconnect(workers::WorkerArgs),
    /// Disconnect a worker and block its device from rejoining
    #[command(after_help = "Example: cluster ban worker-ab12cd")]
    Ban(workers::WorkerArgs),
    /// Allow a banned device to join again
    #[command(after_help = "Example: cluster unban worker-ab12cd")]
    Unban(workers::WorkerArgs),
    /// Name a worker's device, overriding the volunteer's choice
    #[command(after_help = "Example: cluster name worker-ab12cd 'Lab PC 7'")]
    Name(workers::NameArgs),
    /// Diagnose connection and configuration problems, and suggest fixes
    #[command(after_help = "Example: cluster doctor --host https://cluster.example.org")]
    Doctor(doctor::DoctorArgs),
    /// Benchmark this machine and a cluster with the same jobs
    #[command(after_help = "Example: cluster bench --benchmarks pi,primes --runs 3")]
    Bench(bench::BenchArgs),
    /// Generate new server secrets, as five lines for the server's env file
    #[command(after_help = "Example: cluster gen-secrets >> .env")]
    GenSecrets,
    /// Convert a client key to a mnemonic phrase
    #[command(after_help = "Example: cluster token-mnemonic --env-file .env")]
    TokenMnemonic(key::TokenArgs),
    /// Convert a mnemonic phrase to a client key
    #[command(
        after_help = "Example: cluster mnemonic-token --phrase \"abandon amount liar amount expire adjust cage candy arch gather drum buyer\""
    )]
    MnemonicToken(key::MnemonicArgs),
    /// Install man pages, and completions for bash, fish and zsh
    #[command(after_help = "Example: cluster manual ~/.local/share")]
    Manual(manual::ManualArgs),
}

impl Command {
    /// `cli` builds the definition of the whole command line, from which the manual is generated.
    pub(crate) fn run(self, cli: fn() -> clap::Command) -> Result<(), Failure> {
        match self {
            Self::Up(args) => up::run(&args),
            Self::Map(args) => map::run(*args),
            Self::Run(args) => run::run(*args),
            Self::Results(args) => results::run(&args),
            Self::Logs(args) => logs::run(&args),
            Self::Report(args) => report::run(&args),
            Self::Retry(args) => retry::run(&args),
            Self::Bundle(args) => bundle::run(args),
            Self::Login(args) => login::run(&args),
            Self::Join(args) => join::run(&args),
            Self::Keys(args) => keys::run(&args),
            Self::Top(args) => top::run(&args),
            Self::Submit(args) => submit::run(&args),
            Self::RunJs(args) => run_js::run(&args),
            Self::Jobs(args) => jobs::list(&args),
            Self::Watch(args) => jobs::watch(&args),
            Self::Pause(args) => jobs::control(args, JobAction::Pause),
            Self::Resume(args) => jobs::control(args, JobAction::Resume),
            Self::Cancel(args) => jobs::control(args, JobAction::Cancel),
            Self::Delete(args) => jobs::delete(&args),
            Self::StopAll(args) => jobs::stop_all(&args),
            Self::Invite(args) => invite::run(&args),
            Self::Invites(args) => invites::list(&args),
            Self::RevokeInvite(args) => invites::revoke(&args),
            Self::Workers(args) => workers::list(&args),
            Self::PauseDevice(args) => pause_device::pause(&args),
            Self::ResumeDevice(args) => pause_device::resume(&args),
            Self::Drain(args) => workers::control(&args, WorkerAction::Drain),
            Self::Disconnect(args) => workers::control(&args, WorkerAction::Disconnect),
            Self::Ban(args) => workers::control(&args, WorkerAction::Ban),
            Self::Unban(args) => workers::control(&args, WorkerAction::Unban),
            Self::Name(args) => workers::name(&args),
            Self::Doctor(args) => doctor::run(&args),
            Self::Bench(args) => bench::run(&args),
            Self::GenSecrets => {
                secrets::run();
                Ok(())
            }
            Self::TokenMnemonic(args) => key::to_mnemonic(&args),
            Self::MnemonicToken(args) => key::from_mnemonic(&args),
            Self::Manual(args) => manual::run(&args, cli()),
        }
    }
}
