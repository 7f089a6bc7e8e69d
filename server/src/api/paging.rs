//! Paging of the lists of jobs and scripts, whose filters may reject most rows.

use std::collections::HashMap;

use crate::http::problem::ApiError;

const DEFAULT_PAGE_SIZE: usize = 50;
const MAX_PAGE_SIZE: usize = 500;

pub(super) fn page_size(query: &HashMap<String, String>) -> Result<usize, ApiError> {
    match query.get("limit").map(|text| text.parse::<usize>()) {
        None => Ok(DEFAULT_PAGE_SIZE),
        Some(Ok(limit @ 1..)) => Ok(limit.min(MAX_PAGE_SIZE)),
        Some(_) => Err(ApiError::BadRequest(
            "limit must be a positive integer.".into(),
        )),
    }
}

/// Yields the numbers of rows to read, one batch after another, until a page is full. The first batch is the page and one
/// row, which shows whether there is a next page. Each further one doubles, up to `max_batch`. They end after `max_rows`,
/// so that a search for something rare returns a cursor to continue with.
pub(super) fn batch_sizes(
    page_size: usize,
    max_batch: usize,
    max_rows: usize,
) -> impl Iterator<Item = usize> {
    let (mut next, mut left) = (page_size + 1, max_rows);
    std::iter::from_fn(move || {
        let size = next.min(max_batch).min(left);
        (next, left) = (2 * size, left - size);
        (size > 0).then_some(size)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn batches_start_at_the_page_size_and_are_bounded() {
        assert_eq!(Vec::from_iter(batch_sizes(1, 10, 40)), [2, 4, 8, 10, 10, 6]);
    }
}
