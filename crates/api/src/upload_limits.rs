//! The checks with which the command and the dashboard refuse input before they read or upload it.

use serde::Deserialize;
use shared::digits::grouped;
use shared::limits::MAX_WORKBOOK_BYTES;

use super::CustomJobLimits;

/// A view of [`PublicConfig`](super::PublicConfig).
#[derive(Debug, Clone, Copy, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct UploadLimits {
    pub max_file_bytes: u64,
    pub max_storage_bytes: u64,
    pub custom_job_limits: CustomJobLimits,
}

/// Each error completes a sentence that begins with the name of the input.
impl UploadLimits {
    /// Checks a file that is stored as it is.
    pub fn check_file(&self, bytes: u64) -> Result<(), String> {
        check(
            bytes,
            self.max_file_bytes,
            "the limit for a file",
            "split it, or raise the server's UPLOAD_MAX_BYTES",
        )
    }

    /// Checks the size of all that a job needs to have stored at once.
    pub fn check_total(&self, bytes: u64) -> Result<(), String> {
        check(
            bytes,
            self.max_storage_bytes,
            "the server's whole storage quota",
            "divide it among several jobs, or raise the server's STORAGE_MAX_BYTES",
        )
    }

    /// Checks a file that the server parses into items.
    pub fn check_table(&self, bytes: u64, is_workbook: bool) -> Result<(), String> {
        if is_workbook {
            check(
                bytes,
                MAX_WORKBOOK_BYTES,
                "the limit for a workbook",
                "save it as CSV",
            )?;
        }
        self.check_total(bytes)
    }
}

fn check(bytes: u64, most: u64, limit: &str, remedy: &str) -> Result<(), String> {
    match bytes <= most {
        true => Ok(()),
        false => Err(format!(
            "has {} bytes, and {limit} is {}; {remedy}",
            grouped(bytes),
            grouped(most)
        )),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_sizes_above_a_limit_are_refused() {
        let config = serde_json::json!({
            "maxFileBytes": 1000, "maxStorageBytes": u64::MAX,
            "customJobLimits": {
                "maxCodeBytes": 0, "maxArgsBytes": 0, "maxResultBytes": 0,
                "minTimeoutMs": 0, "maxTimeoutMs": 0, "defaultTimeoutMs": 0,
            },
        });
        let limits: UploadLimits = serde_json::from_value(config).unwrap();
        assert_eq!(limits.check_file(1000), Ok(()));
        assert_eq!(
            limits.check_file(2_000_050).unwrap_err(),
            "has 2,000,050 bytes, and the limit for a file is 1,000; split it, or raise the server's UPLOAD_MAX_BYTES"
        );
        assert_eq!(limits.check_table(u64::MAX, false), Ok(()));
        assert_eq!(limits.check_table(MAX_WORKBOOK_BYTES, true), Ok(()));
        assert!(limits.check_table(MAX_WORKBOOK_BYTES + 1, true).is_err());
    }
}
