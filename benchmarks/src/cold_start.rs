//! The time from submitting a scikit-learn job to its result: on a new device, and on one that has run it before.
//!
//! The jobs have no session, so each starts an interpreter. `--server` measures an earlier release in the same way.

use std::time::Instant;

use anyhow::{Result, ensure};
use shared::api::{Language, RunRequest};

use crate::browser::{Cluster, JOB_LIMIT};
use crate::data::{client, submit};
use crate::job::sum_of;
use crate::report::Figure;
use crate::setting::Setting;

const DEVICES: usize = 3;

const FIT: &str = "from sklearn.linear_model import LinearRegression
def run():
    return {'n': round(LinearRegression().fit([[0], [1]], [0, 7]).coef_[0])}
";
const WITHOUT_PACKAGES: &str = "def run():\n    return {'n': 7}";

pub(crate) async fn run(setting: &Setting) -> Result<Vec<Figure>> {
    let request = RunRequest {
        language: Some(Language::Python),
        code: Some(setting.pick(FIT, WITHOUT_PACKAGES).into()),
        packages: setting.pick(vec!["scikit-learn".into()], Vec::new()),
        units: Some(1),
        units_per_shard: Some(1),
        reducer: Some(sum_of(&["n"])),
        ..RunRequest::default()
    };
    let (mut first, mut again) = (Vec::new(), Vec::new());
    for _ in 0..setting.pick(DEVICES, 1) {
        let cluster = Cluster::start_scientific(setting).await?;
        let client = client(cluster.server.base())?;
        for seconds in [&mut first, &mut again] {
            let started = Instant::now();
            let job = submit(&client, &request)?;
            let result = cluster.server.api().result(&job, JOB_LIMIT).await?;
            seconds.push(started.elapsed().as_secs_f64());
            ensure!(result["aggregate"]["n"] == 7, "{result}");
        }
        cluster.close().await?;
    }
    Ok(vec![
        Figure::low("first scikit-learn job of a new device", "s", first),
        Figure::low("the same job again, in a new interpreter", "s", again),
    ])
}
