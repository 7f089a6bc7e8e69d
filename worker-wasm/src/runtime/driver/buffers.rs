//! Binary data from executors: the parts of results.

use js_sys::{ArrayBuffer, Uint8Array};
use shared::ids::AttemptId;
use shared::wire::ShardResult;

use super::Runtime;
use crate::runtime::pool::ExecutorId;
use crate::runtime::report::{Delivery, Outcome, Report};
use crate::runtime::uploads::{Destination, Parts};

impl Runtime {
    /// Takes the buffers that a report refers to. `None` if the executor has not sent them.
    pub(super) fn claim_buffers(&mut self, id: ExecutorId, report: &mut Report) -> Option<()> {
        match report {
            Report::Outcomes(outcomes) => {
                outcomes.iter_mut().try_for_each(|it| self.attach(id, it))
            }
            Report::Derived(report) => self.on_derived(id, report),
            Report::Ready(_)
            | Report::Pong { .. }
            | Report::Memory(_)
            | Report::Unsupported(_)
            | Report::Spent
            | Report::Overrun
            | Report::Progress { .. }
            | Report::Output { .. }
            | Report::Checkpoint { .. }
            | Report::Gpu { .. } => Some(()),
        }
    }

    fn attach(&mut self, id: ExecutorId, outcome: &mut Outcome) -> Option<()> {
        let Some((count, delivery)) = outcome.buffers else {
            return Some(());
        };
        let wanted = self.pool.shard_of(id, outcome.id);
        let buffers = self.sandbox.take_buffers(id, count)?;
        let Some((job, attempt, shard)) = wanted.filter(|_| outcome.result.has_returned()) else {
            return Some(());
        };
        if delivery != Delivery::Frame {
            self.to_upload.insert(
                attempt,
                Parts {
                    job,
                    shard,
                    buffers,
                    delivery,
                },
            );
            return Some(());
        }
        let copies = buffers.iter().map(|it| Uint8Array::new(it).to_vec().into());
        (total_bytes(&buffers) <= self.max_result_bytes().into()).then(|| {
            outcome.result.details.get_or_insert_default().buffers = copies.collect();
        })
    }

    /// Starts the uploads of these results, and returns those that need none.
    pub(super) fn upload(
        &mut self,
        results: Vec<(AttemptId, ShardResult)>,
    ) -> Vec<(AttemptId, ShardResult)> {
        let (Some(join_request), Some(session), false) =
            (&self.join_request, &self.session, self.to_upload.is_empty())
        else {
            return results;
        };
        let token = session.http_token();
        let destination = Destination {
            contents_url: &join_request.contents_url,
            token: &token,
            max_json_bytes: self.max_result_bytes() / 10 * 9,
        };
        let mut complete = Vec::new();
        for result in results {
            match self.to_upload.swap_remove(&result.0) {
                Some(parts) => self.uploads.start(result, parts, destination, &self.emit),
                None => complete.push(result),
            }
        }
        complete
    }
}

fn total_bytes(buffers: &[ArrayBuffer]) -> u64 {
    buffers.iter().map(|it| u64::from(it.byte_length())).sum()
}
