//! The response to a malformed request head.
//!
//! `hyper_errors` decides when to send it.

use axum::http::StatusCode;

use crate::http::headers;
use crate::http::problem::ApiError;
use crate::net::hsts::Hsts;

/// Offset and length of the status in a status line.
const STATUS: std::ops::Range<usize> = 9..12;

/// Builds the replacement for hyper's response, keeping its status and date.
pub(super) fn response(original: &[u8], hsts: &Hsts, base_path: &str) -> Vec<u8> {
    let status = original
        .get(STATUS)
        .and_then(|digits| StatusCode::from_bytes(digits).ok());
    let problem = match status {
        Some(StatusCode::REQUEST_HEADER_FIELDS_TOO_LARGE) => ApiError::HeadTooLarge,
        Some(StatusCode::URI_TOO_LONG) => ApiError::PathTooLong,
        Some(_) | None => ApiError::UnreadableHead,
    };
    let problem = problem.problem();
    let body = serde_json::to_vec(&problem).expect("a problem is JSON");
    let mut response = status_line(problem.status).into_bytes();
    response.extend(date_line(original));
    for (name, value) in &headers::of_unreadable(hsts, base_path) {
        response.extend([name.as_str().as_bytes(), b": ", value.as_bytes(), b"\r\n"].concat());
    }
    let rest = format!(
        "content-type: application/json\r\ncontent-length: {}\r\nconnection: close\r\n\r\n",
        body.len()
    );
    response.extend(rest.into_bytes());
    response.extend(body);
    response
}

fn status_line(status: u16) -> String {
    let status = StatusCode::from_u16(status).expect("the number came from a StatusCode");
    let reason = status.canonical_reason().unwrap_or_default();
    format!("HTTP/1.1 {} {reason}\r\n", status.as_str())
}

/// Returns the `date` header line, or nothing.
fn date_line(head: &[u8]) -> Vec<u8> {
    let mut lines = head.split_inclusive(|byte| *byte == b'\n');
    let date = lines.find(|line| line.len() > 5 && line[..5].eq_ignore_ascii_case(b"date:"));
    date.unwrap_or_default().to_vec()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rewritten_error_keeps_status_and_date() {
        for (status, text) in [
            ("400 Bad Request", "This is not a valid HTTP/1.1 request."),
            ("414 URI Too Long", "The path of the request is too long."),
            (
                "431 Request Header Fields Too Large",
                "The request has too many headers, or they are too large.",
            ),
        ] {
            let date = "date: Thu, 01 Jan 2026 00:00:00 GMT\r\n";
            let original = format!("HTTP/1.1 {status}\r\ncontent-length: 0\r\n{date}\r\n");
            let response = response(original.as_bytes(), &Hsts::Auto, "");
            let response = String::from_utf8(response).unwrap();
            let (head, body) = response.split_once("\r\n\r\n").unwrap();
            assert!(
                head.starts_with(&format!("HTTP/1.1 {status}\r\n{date}")),
                "{head}"
            );
            assert!(head.contains("\r\ncontent-security-policy: default-src 'none'; "));
            assert!(head.contains(&format!("\r\ncontent-length: {}\r\n", body.len())));
            let problem: serde_json::Value = serde_json::from_str(body).unwrap();
            assert_eq!(problem["error"], text);
        }
    }
}
