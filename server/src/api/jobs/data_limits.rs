//! The warning for a job that needs more data than its devices allow today.

use shared::job::Program;

use crate::app::App;
use crate::http::problem::ApiError;

const MB: u64 = 1_000_000;

/// Returns a note for the submitter if the downloads exceed the devices' remaining data allowance. Cached files are not
/// known here.
pub(super) async fn note(
    app: &App,
    program: &Program,
    item_file_bytes: u64,
) -> Result<Option<String>, ApiError> {
    let (wheels, files) = program.file_bytes();
    let items = program.item_totals().map_or(0, |(_, bytes)| bytes) + item_file_bytes;
    if wheels + files + items < MB || program.run.access.group.is_some() {
        return Ok(None);
    }
    let Some((devices, left)) = app.dispatch.data_left().await? else {
        return Ok(None);
    };
    let needed = (wheels + files) * devices as u64 + items;
    Ok((needed > left).then(|| {
        format!(
            "This job downloads about {} MB unless its files are cached, but the daily data limits of the connected devices leave {} MB. \
             Devices stop at their limit until midnight, unless their volunteers raise it.",
            needed.div_ceil(MB),
            left / MB
        )
    }))
}
