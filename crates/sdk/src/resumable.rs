//! Uploads that continue after a broken connection or in a later process. `docs/API.md` has the protocol.

use std::hash::{BuildHasher, RandomState};
use std::ops::Range;
use std::sync::atomic::Ordering;
use std::time::Duration;
use std::{io, thread};

use http_api::{UPLOAD_ID, UPLOAD_LENGTH, UPLOAD_OFFSET, UploadOffset};
use shared::ids::Digest32;
use ureq::http::{Method, StatusCode};

use crate::calls::Client;
use crate::error::{CallError, Unreachable};
use crate::http::Content;
use crate::reply::Reply;

/// A body up to this size is sent again after a failure, and no failure makes a piece smaller.
const MIN_PIECE_BYTES: u64 = 256 << 10;
/// A proxy that rejects a piece of this size would reject jobs too.
const MIN_PROXY_LIMIT_BYTES: u64 = 16 << 10;
/// Minimum size for `Expect: 100-continue`. A smaller body is quicker to send than the extra round trip.
const MIN_EXPECT_BYTES: u64 = 64 << 10;
/// Timeout for the response to an upload, which the server sends after writing the file to disk.
const STORE_LIMIT: Duration = Duration::from_secs(120);
/// Pause while another process is sending the same body.
const SHARED_PAUSE: Duration = Duration::from_millis(500);
/// After this many new starts, the caller gets a transient error, and so waits before the next.
const MAX_STARTS: usize = 3;

/// The body of an upload, as it is sent.
pub(crate) struct Body<'c> {
    pub(crate) content: &'c mut dyn Content,
    pub(crate) length: u64,
    /// The body's SHA-256 is the upload's id, so that any process can continue it.
    pub(crate) hash: Digest32,
}

impl Client {
    /// Puts a body, and returns the last response. It sends all that the server lacks in one request unless that fails,
    /// and returns an error as soon as the server is unreachable.
    pub(crate) fn upload(
        &self,
        path: &str,
        headers: &[(&str, &str)],
        mut body: Body<'_>,
    ) -> Result<Reply, CallError> {
        self.check_revision()?;
        if body.length <= self.allowed(MIN_PIECE_BYTES) {
            let response = self.put_range(path, headers, 0..body.length, body.content)?;
            if !self.learns_limit(&response, body.length) {
                return Ok(response);
            }
        }
        let (mut id, length) = (body.hash.to_string(), body.length.to_string());
        for _ in 0..MAX_STARTS {
            let named = [headers, &[(UPLOAD_ID, &id), (UPLOAD_LENGTH, &length)]].concat();
            if let Some(response) = self.put_pieces(path, &named, &mut body)? {
                return Ok(response);
            }
            id = RandomState::new().hash_one(()).to_string();
        }
        let cause = io::Error::other("it keeps losing the start of an upload");
        Err(self.http.unreachable(cause.into()).into())
    }

    /// Returns `None` if the server has lost the start, or another of its nodes has responded.
    fn put_pieces(
        &self,
        path: &str,
        named: &[(&str, &str)],
        body: &mut Body<'_>,
    ) -> Result<Option<Reply>, CallError> {
        let asked = self.put_range(path, named, 0..0, body.content)?;
        if asked.status != StatusCode::ACCEPTED {
            return Ok(Some(asked));
        }
        let length = body.length;
        let (mut offset, mut piece) =
            (self.read::<UploadOffset>(asked)?.offset.min(length), length);
        loop {
            let start = offset.to_string();
            let placed = [named, &[(UPLOAD_OFFSET, &start)]].concat();
            let end = length.min(offset + self.allowed(piece));
            let (response, failure) = match self.put_range(path, &placed, offset..end, body.content)
            {
                Ok(response) if self.learns_limit(&response, end - offset) => continue,
                Ok(response) => (response, None),
                Err(error) if error.is_permanent() => return Err(error.into()),
                Err(error) => (
                    self.put_range(path, named, 0..0, body.content)?,
                    Some(error),
                ),
            };
            if response.status != StatusCode::ACCEPTED {
                return Ok(Some(response));
            }
            let reached = self.read::<UploadOffset>(response)?.offset.min(length);
            piece = match failure {
                _ if reached > offset && reached == end => length.min(2 * piece),
                None if reached > offset => {
                    thread::sleep(SHARED_PAUSE);
                    piece
                }
                Some(_) if reached > offset => MIN_PIECE_BYTES.max(reached - offset),
                Some(error) if reached == offset && end - offset <= MIN_PIECE_BYTES => {
                    return Err(error.into());
                }
                // A proxy may pass on only whole requests.
                Some(_) if reached == offset => MIN_PIECE_BYTES.max((end - offset) / 4),
                Some(_) | None => return Ok(None),
            };
            offset = reached;
        }
    }

    /// Returns how many of `bytes` one request may carry.
    fn allowed(&self, bytes: u64) -> u64 {
        bytes.min(self.max_piece.load(Ordering::Relaxed))
    }

    /// Returns whether a proxy has rejected a request of `bytes` for its size, and later pieces will be smaller. The
    /// server's own 413 has a message, and concerns the whole file.
    fn learns_limit(&self, response: &Reply, bytes: u64) -> bool {
        let is_limit = response.status == StatusCode::PAYLOAD_TOO_LARGE
            && response.error().is_none()
            && bytes > MIN_PROXY_LIMIT_BYTES;
        if is_limit {
            let smaller = MIN_PROXY_LIMIT_BYTES.max(bytes / 4);
            self.max_piece.fetch_min(smaller, Ordering::Relaxed);
        }
        is_limit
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
