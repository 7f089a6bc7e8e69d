//! The verdict: divides the fleet's slot time into use and losses, and words the largest loss with its remedy.

use http_api::{
    JobCondition, JobOutcome, Loss, LossCause, SpanKind, Verdict, WaitReason, device_label,
    unit_name,
};
use shared::ids::WorkerId;

use super::part::{Attempt, Part};

/// Losses that add up to a smaller share are not worth a remedy.
const MIN_LOSS: f64 = 0.1;
/// Factors over the mean run time from which a device is slow, and a shard long.
const SLOW_DEVICE: u64 = 2;
const LONG_SHARD: u64 = 3;

/// The longest attempt, which explains the slots that were idle at the end.
struct Straggler<'p> {
    cause: LossCause,
    worker: &'p WorkerId,
    device: String,
    attempt: Attempt,
    usual_us: u64,
}

/// The state of a job, if it explains more than the past does.
#[derive(Debug, Clone)]
pub(crate) enum Present {
    /// The job waits for this.
    Waiting(String),
    Stalled,
    KeyRemoved,
    Failed,
    WithoutResult,
    /// The job is a search that has a hit, and so has dropped its later shards.
    Hit,
}

impl Present {
    /// Returns what a job's condition explains, if anything. `details` is the job's reason for waiting in words.
    pub(crate) fn of(condition: JobCondition, details: Option<&str>) -> Option<Self> {
        if condition.outcome.is_some() {
            return (condition.outcome == Some(JobOutcome::Error)).then_some(Self::Failed);
        }
        match condition.waits_for {
            _ if condition.stalled => Some(Self::Stalled),
            // These pass by themselves, and the losses account for them.
            None | Some(WaitReason::Slot | WaitReason::Loading) => {
                condition.key_removed.then_some(Self::KeyRemoved)
            }
            Some(reason) => Some(Self::Waiting(reason.detailed_object(details).to_owned())),
        }
    }
}

pub(super) fn verdict(part: &Part, present: Option<Present>) -> Verdict {
    let has_hit = matches!(present, Some(Present::Hit));
    let straggler = straggler(part, has_hit);
    let tail_cause = match &straggler {
        Some(straggler) => straggler.cause,
        // The slots waited for the last shards before the hit.
        None if has_hit => LossCause::LongCall,
        None => LossCause::TooFewCalls,
    };
    let times = loss_times(part, tail_cause);
    let whole = (part.times.useful() + times.iter().map(|(_, us)| us).sum::<u64>()).max(1) as f64;
    let losses: Vec<_> = times
        .into_iter()
        .map(|(cause, us)| Loss {
            cause,
            share: us as f64 / whole,
        })
        .collect();
    let used = part.times.useful() as f64 / whole;
    let largest = losses.first().filter(|_| 1.0 - used >= MIN_LOSS);
    let straggler = straggler.filter(|it| largest.is_some_and(|loss| loss.cause == it.cause));
    let usage = format!(
        "Used {:.0} % of {} for {}.",
        100.0 * used,
        slots(part),
        duration(part.duration_us)
    );
    let text = match (present, largest) {
        _ if part.names.is_empty() => "No timeline was recorded for this job or script.".into(),
        _ if part.fleet.capacity == 0 && part.times.total() == 0 => {
            "No device has worked on this yet. Check `cluster workers`, or have an admin add some with `cluster invite`.".into()
        }
        (Some(Present::Waiting(reason)), _) => format!("{usage} The job waits for {reason}."),
        (Some(Present::Stalled), _) => format!("{usage} However, {}.", JobCondition::STALLED),
        (Some(Present::KeyRemoved), _) => format!("{usage} The job's key was removed, so it gets only the slots that no other key needs."),
        (Some(Present::Failed), _) => format!("{usage} The job has failed, so fix its error first."),
        (Some(Present::WithoutResult), None) => format!("{usage} No {} has finished yet.", unit(part)),
        (None | Some(Present::Hit), None) => format!("{usage} Little was lost, so only more devices or faster code would help."),
        (None | Some(Present::WithoutResult | Present::Hit), Some(loss)) => {
            let (reason, remedy) = explanation(part, loss.cause, straggler.as_ref());
            let remedy = straggler.as_ref().and_then(|it| interpreter_remedy(part, it)).unwrap_or(remedy);
            format!("{usage} The largest loss, {:.0} %, was {reason}: {remedy}.", 100.0 * loss.share)
        }
    };
    Verdict {
        text,
        used,
        losses,
        worker_id: straggler.map(|it| it.worker.clone()),
    }
}

/// Returns the slot microseconds of each cause, largest first.
fn loss_times(part: &Part, tail_cause: LossCause) -> Vec<(LossCause, u64)> {
    let (fleet, times) = (&part.fleet, &part.times);
    let mut losses = vec![
        (LossCause::Loading, times.of(SpanKind::Loading)),
        (
            LossCause::Transfer,
            times.of(SpanKind::Transfer).saturating_sub(part.overlap_us),
        ),
        (LossCause::LostDevices, times.of(SpanKind::Lost)),
        (LossCause::Failures, times.of(SpanKind::Failed)),
        (LossCause::OtherJobs, times.preempted),
    ];
    let overtaken = times.of(SpanKind::Overtaken) - times.preempted;
    // Overtaken attempts count as idle: only a slot without other work runs a copy.
    let busy = times.useful() + losses.iter().map(|(_, us)| us).sum::<u64>();
    let mut idle = fleet.capacity.saturating_sub(busy);
    // Preemption prolongs a job by up to the lost run time, in which the slots that it cannot fill stay idle too.
    let mut delay = (times.preempted.min(part.duration_us) as f64 * fleet.mean_slots()) as u64;
    let mut add = |cause, us| match losses.iter_mut().find(|(it, _)| *it == cause) {
        Some((_, sum)) => *sum += us,
        None => losses.push((cause, us)),
    };
    for (cause, at_most) in [
        (LossCause::Caller, fleet.caller),
        (LossCause::TooFewCalls, fleet.surplus),
        (LossCause::Paused, fleet.paused),
        (LossCause::Memory, fleet.memory),
        (
            LossCause::Loading,
            fleet.loading.saturating_sub(times.of(SpanKind::Loading)),
        ),
        (tail_cause, fleet.tail + overtaken),
        (LossCause::OtherJobs, fleet.other_jobs),
        (LossCause::Unassigned, u64::MAX),
    ] {
        let mut us = at_most.min(idle);
        idle -= us;
        if cause == LossCause::TooFewCalls {
            let delayed = us.min(delay);
            add(LossCause::OtherJobs, delayed);
            delay -= delayed;
            us -= delayed;
        }
        add(cause, us);
    }
    losses.push((
        LossCause::NoDevices,
        (fleet.without_devices as f64 * fleet.mean_slots()) as u64,
    ));
    losses.retain(|(_, us)| *us > 0);
    losses.sort_by_key(|(_, us)| std::cmp::Reverse(*us));
    losses
}

fn straggler(part: &Part, has_hit: bool) -> Option<Straggler<'_>> {
    let (worker, device) = part
        .devices
        .iter()
        .max_by_key(|(worker, it)| (it.longest, *worker))?;
    let attempt = device.longest?;
    let mean_without = |us, results| {
        part.times
            .useful()
            .saturating_sub(us)
            .checked_div(part.results.saturating_sub(results))
    };
    let elsewhere_us = mean_without(device.times.useful(), device.results);
    let is_slow = |us: u64| elsewhere_us.is_some_and(|usual| us >= SLOW_DEVICE * usual);
    let (cause, usual_us) = match attempt.kind {
        SpanKind::Lost => (LossCause::LostDevices, 0),
        SpanKind::Failed => (LossCause::Failures, 0),
        // The attempt may have been stopped for a hit or for another key, which says nothing about its device.
        SpanKind::Overtaken if has_hit || device.times.preempted > 0 => return None,
        SpanKind::Overtaken => {
            is_slow(attempt.run_us).then_some((LossCause::SlowDevice, elsewhere_us?))?
        }
        SpanKind::Computing if device.results > 1 && is_slow(device.shortest_us?) => {
            (LossCause::SlowDevice, elsewhere_us?)
        }
        SpanKind::Loading | SpanKind::Transfer | SpanKind::Computing | SpanKind::Copy => {
            let usual_us = mean_without(attempt.run_us, 1)?;
            (attempt.run_us >= LONG_SHARD * usual_us).then_some((LossCause::LongCall, usual_us))?
        }
    };
    let device = device_label(worker, device.name.as_deref().unwrap_or(worker.as_str()));
    Some(Straggler {
        cause,
        worker,
        device,
        attempt,
        usual_us,
    })
}

/// Returns the remedy for a straggler whose browser only interprets, which no tuning of the job makes up for.
fn interpreter_remedy(part: &Part, straggler: &Straggler<'_>) -> Option<String> {
    let no_jit = part.devices[straggler.worker].no_jit?;
    matches!(straggler.cause, LossCause::SlowDevice | LossCause::LongCall)
        .then(|| format!("that device {}; {}", no_jit.problem(), no_jit.remedy()))
}

fn explanation(
    part: &Part,
    cause: LossCause,
    straggler: Option<&Straggler<'_>>,
) -> (String, String) {
    let unit = unit(part);
    let fixed = |reason: &str, remedy: &str| (reason.to_owned(), remedy.to_owned());
    let device = straggler.map_or("a device", |straggler| &straggler.device);
    let took = straggler.map_or_else(String::new, |it| {
        format!(
            "{} against a usual {}",
            duration(it.attempt.run_us),
            duration(it.usual_us)
        )
    });
    let is_overtaken = straggler.is_some_and(|it| it.attempt.kind == SpanKind::Overtaken);
    let such_as = |word| straggler.map_or_else(String::new, |_| format!(", {word} {device}"));
    match cause {
        LossCause::TooFewCalls => (
            format!("having too few {unit}s for the slots"),
            format!(
                "submit at least {:.0} at a time, by splitting the work more finely",
                4.0 * part.fleet.mean_slots()
            ),
        ),
        LossCause::Caller => fixed(
            "waiting for the caller",
            "submit the next calls before handling the last results, or move that work into the calls",
        ),
        LossCause::Loading => (
            "loading the program".into(),
            format!(
                "{}, and drop any packages and files that it does not need",
                match part.is_calls {
                    true => "do more work in one run",
                    false => "give your jobs one --session",
                }
            ),
        ),
        LossCause::Transfer => (
            "transferring inputs and results".into(),
            format!("send and return less data, or give each {unit} more to compute"),
        ),
        LossCause::LongCall if straggler.is_none() => (
            format!(
                "the end of the search, which drops the {unit}s after its hit and waits for those before it"
            ),
            format!("shorter {unit}s would end it sooner"),
        ),
        LossCause::LongCall => {
            let which = straggler.map_or_else(String::new, |it| {
                match part.names.get(usize::from(it.attempt.name)) {
                    Some(name) if part.is_calls => format!(" of {name}"),
                    _ => format!(", number {},", it.attempt.shard),
                }
            });
            (
                format!("waiting for one long {unit}{which} on {device} ({took})"),
                match straggler.is_some_and(|it| part.devices[it.worker].results == 1) {
                    // One result cannot tell a long shard from a slow device.
                    true => "split it or start it first, or drain that device if it is slow".into(),
                    false => "split it, or start it first".into(),
                },
            )
        }
        // Nothing waited for the end of an overtaken attempt, so its length is unknown.
        LossCause::SlowDevice if is_overtaken => (
            format!(
                "slow devices whose {unit}s others finished first, such as {device} (more than {took})"
            ),
            format!("use more and shorter {unit}s, so that they can help"),
        ),
        LossCause::SlowDevice => (
            format!(
                "idle slots at the end; the longest {unit} ran on the slow device {device} ({took})"
            ),
            format!("use more and shorter {unit}s, or drain that device"),
        ),
        LossCause::Memory => fixed(
            "the memory limit of devices",
            "ask for less with --memory-mb or requires.memoryMb, or allow more in the devices' settings",
        ),
        LossCause::LostDevices => (
            format!("devices that fell silent or left{}", such_as("above all")),
            format!("use shorter {unit}s, or save checkpoints"),
        ),
        LossCause::Failures => (
            format!("attempts that failed{}", such_as("the longest on")),
            "fix the errors, or raise the timeout".into(),
        ),
        LossCause::OtherJobs if part.times.preempted > 0 => (
            format!("sharing the devices with other keys, for which {unit}s were preempted"),
            format!("use shorter {unit}s, save checkpoints, or add devices"),
        ),
        LossCause::OtherJobs => fixed(
            "sharing the devices with other jobs",
            "raise the priority, or add devices",
        ),
        LossCause::Paused => fixed(
            "a pause",
            "resume the job sooner, or free storage if its quota was full",
        ),
        LossCause::NoDevices => fixed(
            "waiting without any device",
            "connect devices before you submit",
        ),
        LossCause::Unassigned => fixed(
            "devices that were too slow to help, or declined the work",
            "submit more at a time, and check their limits with `cluster workers`",
        ),
    }
}

const fn unit(part: &Part) -> &'static str {
    match part.is_calls {
        true => "call",
        false => unit_name(part.has_items),
    }
}

fn slots(part: &Part) -> String {
    match part.fleet.mean_slots().round() as u64 {
        1 => "1 slot".into(),
        slots => format!("{slots} slots"),
    }
}

pub(super) fn duration(us: u64) -> String {
    let seconds = us as f64 / 1e6;
    match us / 1000 {
        ..10 => format!("{:.1} ms", seconds * 1e3),
        10..1000 => format!("{:.0} ms", seconds * 1e3),
        1000..120_000 => format!("{:.1} s", (us / 100_000) as f64 / 10.0),
        120_000..7_200_000 => format!("{:.0} min", seconds / 60.0),
        _ => format!("{:.1} h", seconds / 3600.0),
    }
}
