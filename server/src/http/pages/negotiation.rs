//! The choice of a file's encoding, and conditional requests.

use axum::body::Body;
use axum::http::{HeaderMap, HeaderValue, StatusCode, header};
use axum::response::{IntoResponse, Response};

use super::files::File;

/// Browsers accept Brotli only over HTTPS, but gzip everywhere.
pub(super) fn gzipped_if_accepted(headers: &HeaderMap, file: File) -> Response {
    match accepts(headers, "gzip") {
        true => encoded(headers, file.gzipped(), "gzip"),
        false => cacheable(headers, file),
    }
}

/// Responds with a file that is already compressed with `encoding`.
pub(super) fn encoded(headers: &HeaderMap, file: File, encoding: &'static str) -> Response {
    let mut response = cacheable(headers, file);
    // Some clients would try to decompress the missing body of a 304.
    if response.status() == StatusCode::OK {
        response
            .headers_mut()
            .insert(header::CONTENT_ENCODING, HeaderValue::from_static(encoding));
    }
    response
}

/// Responds with a file and its ETag, or with 304 if the client has it.
pub(super) fn cacheable(headers: &HeaderMap, file: File) -> Response {
    let etag = format!("\"{}\"", &file.hash.to_string()[..24]);
    let is_known = headers
        .get(header::IF_NONE_MATCH)
        .and_then(|known| known.to_str().ok())
        .is_some_and(|known| {
            known
                .split(',')
                .any(|tag| matches!(tag.trim().trim_start_matches("W/"), tag if tag == etag))
        });
    let mut response = if is_known {
        StatusCode::NOT_MODIFIED.into_response()
    } else {
        Response::new(Body::from(file.bytes))
    };
    let etag = HeaderValue::from_str(&etag).expect("quoted hex is a header value");
    response.headers_mut().insert(header::ETAG, etag);
    response
        .headers_mut()
        .insert(header::VARY, HeaderValue::from_static("Accept-Encoding"));
    response
}

pub(super) fn accepts(headers: &HeaderMap, encoding: &str) -> bool {
    let accepted = headers.get(header::ACCEPT_ENCODING);
    accepted
        .and_then(|list| list.to_str().ok())
        .is_some_and(|list| {
            list.split(',').any(|entry| {
                let mut parts = entry.split(';').map(str::trim);
                parts.next() == Some(encoding) && !parts.any(|part| matches!(part, "q=0" | "q=0.0"))
            })
        })
}

#[cfg(test)]
mod tests {
    use std::io::read_to_string;

    use axum::body::{Bytes, to_bytes};

    use super::*;

    #[tokio::test]
    async fn gzip_is_made_once_and_has_its_own_etag() {
        let text = "abc".repeat(400);
        let file = File::from(Bytes::from(text.clone()));
        let respond = |list| {
            let headers = [(header::ACCEPT_ENCODING, HeaderValue::from_static(list))];
            gzipped_if_accepted(&headers.into_iter().collect(), file.clone())
        };
        let [gzipped, plain] = ["gzip, deflate", "gzip;q=0"].map(respond);
        assert_eq!(gzipped.headers()[header::CONTENT_ENCODING], "gzip");
        assert!(!plain.headers().contains_key(header::CONTENT_ENCODING));
        assert_ne!(
            gzipped.headers()[header::ETAG],
            plain.headers()[header::ETAG]
        );
        let body = to_bytes(gzipped.into_body(), 100).await.unwrap();
        assert_eq!(
            read_to_string(flate2::read::GzDecoder::new(&body[..])).unwrap(),
            text
        );
        assert_eq!(file.gzipped().bytes.as_ptr(), file.gzipped().bytes.as_ptr());
    }

    #[test]
    fn accept_encoding_selects_brotli() {
        for (list, accepted) in [
            ("br", true),
            ("gzip, deflate, br;q=0.9", true),
            ("gzip", false),
            ("br;q=0", false),
            ("brotli", false),
        ] {
            let headers = [(header::ACCEPT_ENCODING, HeaderValue::from_static(list))];
            assert_eq!(
                accepts(&headers.into_iter().collect(), "br"),
                accepted,
                "{list}"
            );
        }
    }
}
