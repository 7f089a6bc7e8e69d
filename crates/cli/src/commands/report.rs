//! `cluster report`: where the time of a job or script run went.

use std::path::PathBuf;

use http_api::{CallException, JobState, SessionView, Timeline};
use serde_json::Value;

use crate::connection::job_names::{JobArgs, Namesakes};
use crate::listing::aligned;
use crate::scripts;
use crate::terminal::failure::Failure;
use crate::terminal::output;

const MAX_DEVICES: usize = 20;

#[derive(Debug, clap::Args)]
pub(crate) struct ReportArgs {
    /// Print the verdict and the totals of all devices as JSON
    #[arg(long)]
    json: bool,
    /// Also write the timeline to this file, for ui.perfetto.dev
    #[arg(long, value_name = "FILE")]
    trace: Option<PathBuf>,
    #[command(flatten)]
    target: JobArgs,
}

pub(super) fn run(args: &ReportArgs) -> Result<(), Failure> {
    let (client, id) = args.target.resolve(Namesakes::Newest)?;
    let id = id.as_str();
    let script = scripts::find(&client, id)?;
    let path = format!(
        "/api/{}/{id}",
        if script.is_some() { "sessions" } else { "jobs" }
    );
    let timeline: Timeline = client.get(&format!("{path}/timeline?spans=0"))?;
    if let Some(file) = &args.trace {
        let trace: Value = client.get(&format!("{path}/trace"))?;
        std::fs::write(file, trace.to_string()).map_err(|error| {
            Failure::message(format!(
                "Cannot write {}: {error}. Choose another path for --trace",
                file.display()
            ))
        })?;
    }
    if args.json {
        output::json(&serde_json::to_value(timeline).expect("a timeline serialises to JSON"));
        return Ok(());
    }
    let sections = [script.as_ref().map_or_default(calls), devices(&timeline)];
    output::out(&output::one_line(&timeline.verdict.text));
    for lines in sections.iter().filter(|it| it.len() > 1) {
        output::out("");
        lines
            .iter()
            .for_each(|line| output::out(&output::one_line(line)));
    }
    if script.is_none()
        && let Some(session) = client
            .get::<JobState>(&format!("{path}?result=none"))?
            .session_id
        && scripts::find(&client, &session)?.is_some()
    {
        output::out(&format!(
            "\nThis job is part of a script. For all its calls and exceptions: cluster report {session}"
        ));
    }
    Ok(())
}

fn calls(script: &SessionView) -> Vec<String> {
    let header = [&["FUNCTION"][..], &scripts::COUNT_HEADERS].concat();
    let mut rows = vec![header.into_iter().map(str::to_owned).collect()];
    rows.extend(script.functions.iter().map(|it| {
        [
            vec![it.name.as_str().into()],
            scripts::count_cells(it.calls),
        ]
        .concat()
    }));
    let mut lines = aligned(&rows);
    lines.extend(script.exceptions.iter().map(exception));
    lines
}

fn exception(it: &CallException) -> String {
    let place = match (&it.file, it.line) {
        (Some(file), Some(line)) => format!(" at {}:{line}", file.as_str()),
        (None, Some(line)) => format!(" at its line {line}"),
        (_, None) => String::new(),
    };
    let (calls, function) = (output::counted(it.count, "call"), it.function.as_str());
    format!(
        "{calls} of {function} raised {}{place}, first with \"{}\"",
        it.kind.as_str(),
        it.message.as_str()
    )
}

/// Lists the devices with the most time for each attempt.
fn devices(timeline: &Timeline) -> Vec<String> {
    let mut devices: Vec<_> = timeline.devices.iter().collect();
    devices.sort_by_key(|it| {
        std::cmp::Reverse(it.totals_ms.iter().sum::<f64>() as u64 / it.attempts.max(1))
    });
    let uses = timeline.use_names();
    let header = ["device", "attempts"].into_iter().chain(uses.clone());
    let mut rows: Vec<Vec<String>> = vec![header.map(str::to_uppercase).collect()];
    for device in devices.iter().take(MAX_DEVICES) {
        let times = device.split_totals_ms().map(|ms| {
            if ms > 0.0 {
                format!("{:.1} s", ms / 1000.0)
            } else {
                "-".into()
            }
        });
        rows.push(
            [device.label(), device.attempts.to_string()]
                .into_iter()
                .chain(times.into_iter().take(uses.len()))
                .collect(),
        );
    }
    let mut lines = aligned(&rows);
    if devices.len() > MAX_DEVICES {
        lines.push(format!(
            "These are the {MAX_DEVICES} slowest of {} devices; --json has all.",
            devices.len()
        ));
    }
    lines
}
