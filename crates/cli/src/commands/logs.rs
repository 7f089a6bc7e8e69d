//! `cluster logs`: prints what a job's shards have printed.

use std::io::Write;

use http_api::LogLine;
use indicatif::HumanCount;

use crate::connection::job_names::{JobArgs, Namesakes};
use crate::connection::outage::{Outage, POLL_FOREVER};
use crate::job::{delivery, live_output};
use crate::terminal::failure::Failure;
use crate::terminal::output;
use crate::terminal::progress::Progress;

#[derive(Debug, clap::Args)]
pub(crate) struct LogsArgs {
    #[command(flatten)]
    target: JobArgs,
    /// Keep printing new lines until the job has ended
    #[arg(long)]
    follow: bool,
    /// Print each line as a JSON object with seq, shard and line
    #[arg(long)]
    json: bool,
}

pub(super) fn run(args: &LogsArgs) -> Result<(), Failure> {
    let (client, job) = args.target.resolve(Namesakes::Newest)?;
    let job = job.as_str();
    let mut stdout = output::results();
    let mut last = 0;
    let mut print = |line: LogLine| {
        let dropped = line.seq.saturating_sub(last + 1);
        if dropped > 0 {
            let dropped = HumanCount(dropped);
            output::err(&format!(
                "Note: a log keeps 5,000 lines, and 160 a second from each shard; dropped here: {dropped}"
            ));
        }
        last = line.seq;
        let text = match args.json {
            true => output::escaped(&serde_json::to_string(&line).expect("a line is JSON")),
            false => live_output::labelled("shard", &line),
        };
        writeln!(stdout, "{text}").map_err(delivery::stdout_error)
    };
    if !args.follow {
        return client.logs(job, 0, print);
    }
    // Check the server first, because later failures are retried without limit.
    let client = args.target.server.checked_client()?;
    let (mut outage, progress) = (Outage::default(), Progress::new());
    client.follow_logs(job, POLL_FOREVER, |line| {
        let line = outage.observe(&client, &progress, line);
        line.map_or(Ok(()), &mut print)
    })
}
