//! Ties child processes to this one: they do not see Ctrl-C, and on Windows they cannot outlive it.

use std::process::Command;

/// Starts the child in a process group of its own, so that this program can stop it in order after Ctrl-C.
#[cfg(unix)]
pub(crate) fn adopt(command: &mut Command) {
    std::os::unix::process::CommandExt::process_group(command, 0);
}

/// As on Unix. This process also enters a job object, which its descendants inherit. Windows kills all of them when the
/// job's only handle closes, which happens however this process ends.
#[cfg(windows)]
pub(crate) fn adopt(command: &mut Command) {
    use std::sync::LazyLock;

    use win32job::{ExtendedLimitInfo, Job, JobError};

    const CREATE_NEW_PROCESS_GROUP: u32 = 0x0200;
    static JOB: LazyLock<Result<Job, JobError>> = LazyLock::new(|| {
        let job = Job::create_with_limit_info(ExtendedLimitInfo::new().limit_kill_on_job_close())?;
        job.assign_current_process()?;
        Ok(job)
    });

    if let Err(error) = &*JOB {
        crate::terminal::output::err(&format!(
            "Note: if this command is killed, the programs that it started will keep running: {error}"
        ));
    }
    std::os::windows::process::CommandExt::creation_flags(command, CREATE_NEW_PROCESS_GROUP);
}
