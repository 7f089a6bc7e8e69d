//! The JSON in a job's column `checks`: its cross-check statistics, the browsers that cannot run it, its first errors,
//! and its record of misses.
//!
//! The statistics are the object's own fields, as in releases that stored nothing else. Those ignore the other fields.

use http_api::{Checked, ShardError, ShardFailure};
use serde::{Deserialize, Serialize};
use shared::browser::Incompatibility;
use shared::ids::JobId;

use crate::merged_deltas::MergedDelta;
use crate::sql::{Sql, SqlResult};
use crate::verdicts::JobRecord;

#[derive(Debug, Clone, Default, PartialEq, Serialize)]
pub(crate) struct Findings {
    #[serde(flatten)]
    pub(crate) checked: Option<Checked>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) incompatible: Vec<Incompatibility>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) errors: Vec<ShardError>,
    #[serde(skip_serializing_if = "JobRecord::is_empty")]
    pub(crate) record: JobRecord,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) failure: Option<Box<ShardFailure>>,
}

#[derive(Deserialize)]
struct Read {
    /// A field that all statistics have.
    checked: Option<u64>,
    #[serde(default)]
    incompatible: Vec<Incompatibility>,
    #[serde(default)]
    errors: Vec<ShardError>,
    #[serde(default)]
    record: JobRecord,
    failure: Option<Box<ShardFailure>>,
}

impl Findings {
    /// Returns `None` if there is nothing to store.
    pub(crate) fn encode(&self) -> Option<String> {
        (*self != Self::default())
            .then(|| serde_json::to_string(self).expect("the value is serialisable"))
    }

    pub(crate) fn decode(json: Option<&[u8]>) -> serde_json::Result<Self> {
        let Some(json) = json else {
            return Ok(Self::default());
        };
        let read: Read = serde_json::from_slice(json)?;
        let checked = read.checked.map(|_| serde_json::from_slice(json));
        Ok(Self {
            checked: checked.transpose()?,
            incompatible: read.incompatible,
            errors: read.errors,
            record: read.record,
            failure: read.failure,
        })
    }

    pub(crate) fn add_errors(&mut self, errors: &[ShardError]) {
        for error in errors {
            error.clone().add_to(&mut self.errors);
        }
    }

    /// Adds what the shards of some deltas have reported.
    pub(crate) fn add_reports(&mut self, merged: &MergedDelta<'_>) {
        self.add_errors(&merged.errors);
        for (shard, misses) in &merged.misses {
            self.record.add(*shard, misses);
        }
        self.failure.clone_from(&merged.last.failure);
    }

    /// Prepares a retry. The record stays, because the other shards' results do.
    pub(crate) fn reopen(&mut self) {
        self.errors.clear();
        self.record.verdict = None;
    }

    /// Changes the findings in a job's row, which must be locked.
    pub(crate) fn update(
        db: &mut dyn Sql,
        job: JobId,
        change: impl FnOnce(&mut Self),
    ) -> SqlResult<()> {
        let stored = Self::read(db, job)?;
        let mut findings = stored.clone();
        change(&mut findings);
        if findings != stored {
            let sql = "UPDATE job_states SET checks = $2 WHERE job = $1";
            db.execute(sql, &[job.as_bytes(), &findings.encode()])?;
        }
        Ok(())
    }

    pub(crate) fn read(db: &mut dyn Sql, job: JobId) -> SqlResult<Self> {
        let sql = "SELECT checks FROM job_states WHERE job = $1";
        let json = db.first(sql, &[job.as_bytes()], |row| row.text("checks"))?;
        Ok(Self::decode(json.flatten().as_deref().map(str::as_bytes))?)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn statistics_browsers_and_errors_are_stored_independently() {
        let browsers = r#"{"incompatible":[{"browser":"Firefox 115","devices":3,"error":"x","isPartial":false}]}"#;
        let errors = r#"{"errors":[{"message":"x","line":2,"count":3,"firstShard":7,"workerId":"calm-fox-3"}]}"#;
        let statistics = serde_json::to_string(&Checked::default()).unwrap();
        let decode = |json: &str| Findings::decode(Some(json.as_bytes())).unwrap();
        for json in [browsers, errors, &statistics] {
            assert_eq!(decode(json).encode().unwrap(), json);
        }
        let all = Findings {
            incompatible: decode(browsers).incompatible,
            errors: decode(errors).errors,
            ..decode(&statistics)
        };
        assert_eq!(decode(&all.encode().unwrap()), all);
        assert_eq!(Findings::default().encode(), None);
    }
}
