//! The `reuse` field of a submission: which results of an earlier job the new one takes over.
//!
//! The client says which items are the same. The server guards what the client cannot know: failed results are computed
//! again, and a job whose results are checked takes only those that were checked in the same way. Results
//! neither enter a group from other devices nor leave a private job.

use range_set_blaze::RangeSetBlaze;
use shared::ids::JobId;
use shared::job::{CheckRule, Program, WHEELS};
use store::blobs::ReadableFile;
use store::{Outcome, ReusedRange, ReusedResults, shards_between};

use super::stored_file;
use crate::app::App;
use crate::http::problem::ApiError;

/// Enough for about 800,000 ranges.
const MAX_RANGES_BYTES: u64 = 16 << 20;

/// Returns the results to copy, if any, and a note that says how many or why none.
pub(super) async fn plan(
    app: &App,
    owner: &str,
    (jobs, ranges): (&[JobId], &ReadableFile),
    program: &Program,
) -> Result<(Option<ReusedResults>, String), ApiError> {
    let none = |reason: &str| Ok((None, format!("Reused no results: {reason}.")));
    let (mut totals, mut refusals) = (Vec::new(), Vec::new());
    for job in jobs {
        let total = usable_total(app, owner, *job, program).await?;
        totals.push((*job, total.ok()));
        refusals.extend(total.err());
    }
    if refusals.len() == jobs.len() {
        return none(refusals[0]);
    }
    let total = program.run.plan.total_shards();
    let bytes = stored_file::read(ranges, MAX_RANGES_BYTES).await?;
    let ranges = bytes.and_then(|it| read_ranges(&it, &totals, total));
    let ranges = ranges.ok_or_else(|| {
        ApiError::BadRequest(format!(
            "reuse.ranges must be a JSON file of up to {MAX_RANGES_BYTES} bytes with a list of [EARLIER_INDEX, INDEX, COUNT], \
             sorted by INDEX, without overlaps, and within both jobs."
        ))
    })?;
    let mut results = ReusedResults { ranges };
    for job in results.jobs() {
        results.ranges = without(&results.ranges, job, &app.store.failed_shards(job).await?);
    }
    match results.count() {
        0 => none(
            refusals
                .first()
                .unwrap_or(&"no item has a successful result in the earlier job"),
        ),
        count => Ok((
            Some(results),
            format!(
                "Reused {count} of {total} results; {} to compute.",
                total - count
            ),
        )),
    }
}

/// Returns the number of an earlier job's results, or the reason why `program` may take none of them.
async fn usable_total(
    app: &App,
    owner: &str,
    job: JobId,
    program: &Program,
) -> Result<Result<u64, &'static str>, ApiError> {
    let none = |reason| Ok(Err(reason));
    let Some(earlier) = app.store.job(job).await?.filter(|it| it.owner == owner) else {
        return none("this key has no job with the earlier results");
    };
    let done = earlier.spec.program().filter(|it| {
        let keeps_rows = it.run.reducer.as_ref().is_some_and(|it| it.keeps_rows());
        keeps_rows && it.data.is_some() && earlier.outcome == Some(Outcome::Reduced)
    });
    let Some(done) = done else {
        return none("the earlier job has not finished with a result for each item");
    };
    let (access, earlier_access) = (&program.run.access, &done.run.access);
    if access.group.is_some() && access.group != earlier_access.group {
        return none("the earlier job did not run on this job's group alone");
    }
    if earlier_access.is_private && !access.is_private {
        return none("the earlier job is private, and this one is not");
    }
    let were_checks_dropped = (earlier.checked.as_ref()).is_some_and(|it| it.is_unrepeatable);
    let is_checked_alike = program.redundancy == done.redundancy
        && !were_checks_dropped
        && (access.verify_on.is_none() || access.verify_on == earlier_access.verify_on);
    if program.redundancy.rule != CheckRule::None && !is_checked_alike {
        return none("the earlier results were not checked as this job requires");
    }
    let [wheels, earlier_wheels] =
        [program, done].map(|it| it.files.iter().filter(|(name, _)| name.starts_with(WHEELS)));
    if !wheels.eq(earlier_wheels) {
        return none("a Python package has changed");
    }
    Ok(Ok(done.run.plan.total_shards()))
}

/// Leaves out the ranges of those `jobs` that have no usable number of results.
fn read_ranges(json: &[u8], jobs: &[(JobId, Option<u64>)], total: u64) -> Option<Vec<ReusedRange>> {
    #[derive(serde::Deserialize)]
    struct Row(u64, u64, u64, #[serde(default)] usize);

    let (mut ranges, mut next) = (Vec::new(), 0);
    for Row(from, to, count, number) in serde_json::from_slice::<Vec<Row>>(json).ok()? {
        if let (job, Some(earlier_total)) = *jobs.get(number)? {
            let is_sorted = std::mem::replace(&mut next, to.checked_add(count)?) <= to;
            let is_within = next <= total && from.checked_add(count)? <= earlier_total;
            ranges.push((is_sorted && is_within).then_some(ReusedRange {
                job,
                from,
                to,
                count,
            })?);
        }
    }
    Some(ranges)
}

/// Splits the ranges around the `failed` shards of the job `earlier`.
fn without(
    ranges: &[ReusedRange],
    earlier: JobId,
    failed: &RangeSetBlaze<u64>,
) -> Vec<ReusedRange> {
    let parts = |&ReusedRange {
                     job,
                     from,
                     to,
                     count,
                 }| {
        let mut kept = shards_between(from, from + count);
        for shard in failed
            .range(from..from + count)
            .take_while(|_| job == earlier)
        {
            kept.remove(shard);
        }
        kept.into_ranges().map(move |part| ReusedRange {
            job,
            from: *part.start(),
            to: to + part.start() - from,
            count: part.end() - part.start() + 1,
        })
    };
    let ranges = ranges.iter().filter(|range| range.count > 0);
    ranges.flat_map(parts).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    const JOB: JobId = JobId::from_bytes([1; 16]);

    #[test]
    fn ranges_must_be_sorted_and_within_both_jobs() {
        let read = |json: &str| read_ranges(json.as_bytes(), &[(JOB, Some(4)), (JOB, None)], 6);
        assert_eq!(read("[[0,0,1,1]]"), Some(vec![]));
        assert_eq!(read("[[2,0,2],[0,2,4]]").map(|it| it.len()), Some(2));
        for json in [
            "[[0,2,2],[2,3,1]]",
            "[[0,2,1],[0,0,1]]",
            "[[1,0,4]]",
            "[[0,3,4]]",
            "[[1,1,18446744073709551615]]",
            "[[0,0]]",
            "[[0,0,1,2]]",
        ] {
            assert_eq!(read(json), None, "{json}");
        }
    }

    #[test]
    fn failed_shards_are_not_reused() {
        let ranges = read_ranges(b"[[10,0,5],[12,5,1]]", &[(JOB, Some(20))], 20).unwrap();
        let kept = without(&ranges, JOB, &RangeSetBlaze::from_iter([3, 10, 12]));
        assert_eq!(
            Some(kept),
            read_ranges(b"[[11,1,1],[13,3,2]]", &[(JOB, Some(20))], 20)
        );
    }
}
