//! One more device does not make a job slower, on random fleets. `FLEETS` sets their number.

use shared::rng::{ShardRandom, shard_state};

use super::simulation::{DeviceSpec, Dynamics, JobSpec, STATIC, Scenario, simulate_with};

const DEFAULT_FLEETS: u64 = 25;

/// Returns a number in 0..1 that depends only on its arguments.
pub(crate) fn draw(seed: u64, index: u64) -> f64 {
    ShardRandom::new(shard_state(seed, index)).next_f64()
}

/// Simulates a random job with and without one extra device. Returns the ratio of the two durations, and a description
/// of the scenario. `jitter` is the range from which the relative variation of the shards' run times is drawn.
fn lengthening(seed: u64, max_devices: f64, jitter: (f64, f64)) -> (f64, String) {
    let mut random = ShardRandom::new(shard_state(seed, u64::MAX));
    let mut between = |low: f64, high: f64| low * (high / low).powf(random.next_f64());
    let count = between(10.0, max_devices) as usize;
    let (run, rounds) = (between(0.01, 600.0), between(5.0, 15.0));
    let start = [0.0, 1.0][seed as usize % 2];
    let jitter = between(jitter.0, jitter.1);
    let span = start + rounds * run;
    let mut joins_at = Vec::new();
    let devices = (0..=count).map(|index| {
        let (fate, at) = (between(1.0, 10.0).log10(), 1.0 + span * between(0.1, 1.0));
        joins_at.push(if fate < 0.1 { at } else { 0.0 });
        let slots = between(1.0, 5.0) as u16;
        DeviceSpec {
            speed: between(0.1, 1.0) * 10_f64.sqrt(),
            slots,
            executors: slots.into(),
            // A departure may cost seconds, so the added device stays if the job is shorter than that.
            leaves_at: (fate > 0.9 && (index < count || span > 30.0)).then_some(at),
        }
    });
    let devices: Vec<DeviceSpec> = devices.collect();
    let rate: f64 = devices
        .iter()
        .map(|it| it.speed * f64::from(it.slots))
        .sum();
    let job = JobSpec {
        owner: 0,
        priority: 1,
        shards: (rounds * rate) as u64,
        run,
        start,
        submitted_at: 1.0,
    };
    let round_trip = between(0.005, 0.1);
    let dynamics = Dynamics {
        leave_silently: seed % 4 < 2,
        factor: &|_, _, shard| 1.0 + jitter * (2.0 * draw(seed, shard) - 1.0),
        joins_at: &|device| joins_at[device],
        ..STATIC
    };
    let [without, with] = [&devices[..count], &devices].map(|devices| {
        let scenario = Scenario {
            devices: devices.to_vec(),
            jobs: vec![job],
            round_trip,
            transfer: 0.0,
            limit: 100.0 * (span + 1.0),
        };
        simulate_with(&scenario, dynamics).ended_at[0].expect("the job ends") - job.submitted_at
    });
    let text = format!(
        "seed {seed}: {without:.2} s to {with:.2} s, {count} devices, {rounds:.1} rounds of {run:.2} s, start {start} s"
    );
    (with / without, text)
}

/// Simulates `fleets` random jobs, and returns a description of each one that an extra device makes at least 10 %
/// slower.
fn lengthened(fleets: u64, max_devices: f64, jitter: (f64, f64)) -> Vec<String> {
    let all = (0..fleets).map(|seed| lengthening(seed, max_devices, jitter));
    let slower = all.filter(|(ratio, _)| *ratio >= 1.1);
    slower.map(|(_, text)| text).collect()
}

fn fleets_or(default: u64) -> u64 {
    std::env::var("FLEETS").map_or(default, |text| text.parse().expect("FLEETS is a number"))
}

#[test]
fn one_more_device_lengthens_99_of_100_jobs_by_under_a_tenth() {
    let fleets = fleets_or(DEFAULT_FLEETS);
    let slower = lengthened(fleets, 1_000.0, (0.01, 0.3));
    assert!(slower.len() as u64 <= fleets / 100, "{slower:#?}");
}

/// In these jobs, the longest shards take 4 to 19 times as long as the shortest. An extra device makes about 1 % of
/// such jobs a tenth slower. The test accepts 2 %, to allow for sampling error.
#[test]
fn one_more_device_rarely_lengthens_a_job_of_uneven_shards_by_a_tenth() {
    let fleets = fleets_or(100);
    let slower = lengthened(fleets, 40.0, (0.6, 0.9));
    println!("{} of {fleets} jobs", slower.len());
    assert!(slower.len() as u64 <= 2 * fleets / 100, "{slower:#?}");
}
