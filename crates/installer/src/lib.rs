//! The installer (`cluster-server deploy`): installs, updates and removes the server on a machine that already serves
//! other sites.
//!
//! Every change to the machine goes through [`changes`] and every subprocess through [`command`], so any failure can be
//! rolled back. Of the server's crates it depends only on `shared`: it checks a server from outside, as users do.

// Treating the server as a black box keeps the checks valid for any version. The installer is built into the server, so
// that there is one file to copy.

mod account;
pub mod changes;
pub mod command;
mod data;
mod env_file;
mod fail2ban;
mod firewall;
mod health;
mod install;
mod interrupt;
mod options;
mod packages;
mod programs;
pub mod proxy;
mod release;
mod remove;
mod report;
mod service;
mod source;

use std::fs::File;
use std::io::{self, BufRead, IsTerminal, Write};

use anyhow::{Context, Result, ensure};

use changes::Changes;
use command::Run;
use env_file::{EnvFile, KeyChange};
use install::Installation;
use options::{Action, Options};
use report::Report;

pub use options::Typed;

/// The report of the last run, in the installation directory.
const STATUS: &str = "deploy-status.txt";
/// Copies of the web server's files from before the last change, in the same directory.
const ORIGINALS: &str = "originals";
/// Name of the report step that describes the rollback.
const ROLLBACK_STEP: &str = "taken back";
/// Lock file that is held while a run changes the machine.
const LOCK: &str = "/run/cluster-deploy.lock";

/// Runs the command and prints its report. Returns false if it failed; the changes are then rolled back, and the report
/// lists any that could not be.
///
/// # Errors
/// An invalid option, or a concurrent run. Nothing was changed.
pub fn run(typed: &Typed) -> Result<bool> {
    let (options, earlier) = typed.resolve()?;
    let action = &typed.action;
    let _lock = if action.dry_run { None } else { Some(lock()?) };
    let is_interactive = io::stdin().is_terminal() && io::stdout().is_terminal();
    if is_interactive
        && !action.yes
        && !action.dry_run
        && !is_confirmed(typed, &options, earlier.as_ref())
    {
        return Ok(true);
    }
    if !action.dry_run {
        interrupt::install_handlers()?;
    }
    let (report, made) = carry_out(typed, &options, earlier.as_ref(), !action.json);
    print_output(&if action.json {
        report.to_json()
    } else {
        report.end()
    });
    if let Some((env, key)) = made {
        show_key(&env, key, &options);
    }
    if !action.dry_run {
        save_report(&report, &options);
    }
    Ok(report.is_success())
}

/// Saves the report in the installation directory, or in the systemd journal if nothing is installed. A failure, such
/// as a full disk, is only a warning.
fn save_report(report: &Report, options: &Options) {
    let text = report.to_text();
    if !remove::is_installed(&options.app_dir) {
        let journal = Run::new("systemd-cat").args(["--identifier", &options.service]);
        let _ = journal.input(text).output();
        return;
    }
    let status = options.app_dir.join(STATUS);
    if let Err(error) = Changes::new().write(&status, text.as_bytes(), 0o644) {
        print_error(&format!("cannot save this report: {error:#}\n"));
    }
}

fn carry_out(
    typed: &Typed,
    options: &Options,
    earlier: Option<&Options>,
    is_live: bool,
) -> (Report, Option<(EnvFile, KeyChange)>) {
    let action = &typed.action;
    let name = match action {
        Action {
            uninstall: true, ..
        } => "uninstall",
        Action { rollback: true, .. } => "rollback",
        Action { .. } => "install",
    };
    let mut report = Report::new(name, action.dry_run, is_live);
    for ignored in typed.ignored() {
        report.note("options", ignored);
    }
    if name == "install" {
        let made = Installation::new(options, earlier, action, &mut report).run();
        return (report, made.filter(|_| !action.dry_run));
    }
    let mut changes = undo_journal(options, action);
    let done = match name {
        "uninstall" => remove::uninstall(options, action.delete_data, &mut changes, &mut report),
        _ => remove::rollback(options, &mut changes, &mut report),
    };
    match done {
        Ok(()) => report.close(changes.kept(), Vec::new()),
        Err(error) => {
            report.failed(name, format!("{error:#}"));
            let is_switched = name == "rollback" && !changes.kept().is_empty();
            let mut left = changes.undo();
            if let Some(Err(error)) = is_switched.then(|| remove::restart(options)) {
                left.push(format!("{error:#}"));
            }
            if left.is_empty() && !action.dry_run {
                report.note(ROLLBACK_STEP, "all changes of this run were rolled back");
            }
            report.close(&[], left);
        }
    }
    (report, None)
}

fn undo_journal(options: &Options, action: &Action) -> Changes {
    match action.dry_run {
        true => Changes::dry(),
        false => Changes::new().keeping_originals_in(options.app_dir.join(ORIGINALS)),
    }
}

/// Prints a dry run's plan and asks for confirmation. A failed dry run counts as confirmed.
fn is_confirmed(typed: &Typed, options: &Options, earlier: Option<&Options>) -> bool {
    let mut dry = typed.clone();
    dry.action.dry_run = true;
    let (plan, _) = carry_out(&dry, options, earlier, true);
    print_output(&plan.end());
    if !plan.is_success() {
        return true;
    }
    print_output("\nGo on? [Y/n] ");
    let mut input = String::new();
    let read = io::stdin().lock().read_line(&mut input);
    // Enter alone confirms; Ctrl-D (end of input) does not.
    read.is_ok_and(|length| length > 0) && !input.trim().to_lowercase().starts_with('n')
}

fn lock() -> Result<File> {
    ensure!(
        rustix::process::geteuid().is_root(),
        "only root can set up a service: run this with sudo, or preview the changes with --dry-run"
    );
    let file = File::create(LOCK).with_context(|| format!("cannot write {LOCK}"))?;
    file.try_lock()
        .context("another `cluster-server deploy` is running: wait for it to finish")?;
    Ok(file)
}

/// Prints a new API key, but only to a terminal: redirected output may end up in a log.
fn show_key(env: &EnvFile, change: KeyChange, options: &Options) {
    let Some((key, words)) = env.client_key().filter(|_| change != KeyChange::Kept) else {
        return;
    };
    if io::stdout().is_terminal() {
        let words = words.unwrap_or_default();
        print_output(&format!(
            "\nAPI key:     {key}\nThe same in words:  {words}\nIt is not shown again.\n"
        ));
    } else {
        let path = options.app_dir.join(".env");
        let hint = format!(
            "The API key is only printed to a terminal. To read it: sudo grep CLIENT_API_KEY {}\n",
            path.display()
        );
        print_error(&hint);
    }
}

/// Prints to standard error, ignoring write errors.
fn print_error(text: &str) {
    let _ = io::stderr().write_all(text.as_bytes());
}

/// Prints to standard output, ignoring write errors such as a closed pipe.
fn print_output(text: &str) {
    let mut stdout = io::stdout().lock();
    let _ = stdout.write_all(text.as_bytes());
    let _ = stdout.flush();
}
