//! Uploads that continue after a broken connection. `docs/API.md` has the protocol.

use std::cell::Cell;
use std::hash::{BuildHasher, RandomState};
use std::ops::Range;
use std::time::Duration;

use http_api::{UPLOAD_ID, UPLOAD_LENGTH, UPLOAD_OFFSET, UploadOffset};
use ureq::http::{Method, StatusCode};

use crate::calls::Client;
use crate::error::{CallError, Unreachable};
use crate::http::Content;
use crate::reply::Reply;

/// A body up to this size is sent again after a failure, and no piece is made smaller.
const MIN_PIECE_BYTES: u64 = 256 << 10;
/// Minimum size for `Expect: 100-continue`. A smaller body is quicker to send than the extra round trip.
const MIN_EXPECT_BYTES: u64 = 64 << 10;
/// Timeout for the response to an upload, which the server sends after writing the file to disk.
const STORE_LIMIT: Duration = Duration::from_secs(120);

thread_local! {
    /// The id of this thread's uploads, which the server tells apart by their paths. It outlasts a call, so that a call
    /// which is repeated after an outage continues.
    static ID: Cell<u64> = Cell::new(random_id());
}

fn random_id() -> u64 {
    RandomState::new().hash_one(())
}

impl Client {
    /// Puts `length` bytes of `content`, and returns the last response. It sends everything in one request unless that
    /// fails, and returns an error as soon as the server is unreachable.
    pub(crate) fn upload(
        &self,
        path: &str,
        headers: &[(&str, &str)],
        length: u64,
        content: &mut dyn Content,
    ) -> Result<Reply, CallError> {
        self.check_revision()?;
        if length <= MIN_PIECE_BYTES {
            return Ok(self.put_range(path, headers, 0..length, content)?);
        }
        let (mut offset, mut piece) = (0, length);
        loop {
            let [id, total, start] = [ID.get(), length, offset].map(|it| it.to_string());
            let named = [(UPLOAD_ID, id.as_str()), (UPLOAD_LENGTH, total.as_str())];
            let named = [headers, &named].concat();
            let placed = [&named[..], &[(UPLOAD_OFFSET, start.as_str())]].concat();
            let end = length.min(offset + piece);
            let (response, failure) = match self.put_range(path, &placed, offset..end, content) {
                Ok(response) => (response, None),
                Err(error) if error.is_permanent() => return Err(error.into()),
                Err(error) => (self.put_range(path, &named, 0..0, content)?, Some(error)),
            };
            if response.status != StatusCode::ACCEPTED {
                return Ok(response);
            }
            let reached = self.read::<UploadOffset>(response)?.offset.min(length);
            (offset, piece) = match failure {
                _ if reached == end => (reached, length.min(2 * piece)),
                _ if reached > offset => (reached, MIN_PIECE_BYTES.max(reached - offset)),
                Some(error) if reached == offset && piece <= MIN_PIECE_BYTES => {
                    return Err(error.into());
                }
                // A proxy may pass on only whole requests.
                Some(_) if reached == offset => (offset, MIN_PIECE_BYTES.max((end - offset) / 4)),
                // The server has lost the start, or this was another node.
                Some(_) | None => {
                    ID.set(random_id());
                    (0, length)
                }
            };
        }
    }

    /// A large body waits for `100 Continue`, so that the server can decline it.
    fn put_range(
        &self,
        path: &str,
        headers: &[(&str, &str)],
        range: Range<u64>,
        content: &mut dyn Content,
    ) -> Result<Reply, Unreachable> {
        let mut headers = headers.to_vec();
        if range.end - range.start >= MIN_EXPECT_BYTES {
            headers.push(("expect", "100-continue"));
        }
        self.http
            .upload(Method::PUT, path, &headers, range, content, STORE_LIMIT)
    }
}
