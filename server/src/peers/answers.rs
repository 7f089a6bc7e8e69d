//! What this server answers to the others: what it would answer to a client if it were alone.

use serde_json::value::RawValue;

use super::{Question, written};
use crate::api::{contents, jobs, metrics, workers};
use crate::app::App;
use crate::problem::ApiError;

pub(super) async fn to(app: &App, question: Question) -> Result<Box<RawValue>, ApiError> {
    Ok(match question {
        Question::Workers => written(&workers::here(app).await?),
        Question::Cluster(limit) => {
            let look = app.dispatch.look().await?;
            let mut cluster = metrics::beginning(&look.cluster, limit);
            cluster.runtime.jobs.clear();
            written(&cluster)
        }
        Question::Shards(job) => written(&jobs::shards::here(app, job).await?),
        Question::Session(worker) => written(&workers::whereabouts(app, &worker).await?),
        Question::IsTaken(worker) => written(&app.gateway.presence.is_taken(&worker).await),
        Question::Content(session, hash) => written(&contents::here(app, session, hash).await?),
    })
}
