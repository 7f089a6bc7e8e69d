//! Pagination for the API routes that list jobs and client sessions. Their filters may reject most database rows, so
//! filling a page can take several queries.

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

/// Yields the row limits for the successive database queries that fill one page of a filtered list.
///
/// The first limit is `page_size + 1`, where the extra row shows whether there is a next page. Each further limit
/// doubles, up to `max_batch`. The iterator ends after `max_rows` rows in total, so that a search for something rare
/// returns a cursor instead of scanning the whole table.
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
