//! Buffered request bodies: size-limited, decoded, then parsed as JSON.

use std::io::Read;
use std::str::FromStr;

use axum::body::BodyDataStream;
use axum::extract::{FromRequest, Request};
use axum::http::{HeaderMap, header};
use encoding_rs::Encoding as Charset;
use flate2::read::MultiGzDecoder;
use futures_util::StreamExt;
use serde_json::Value;
use tokio::time::{Instant, timeout_at};

use crate::app::App;
use crate::http::problem::ApiError;
use crate::limits::input::{BODY_TIMEOUT, CHUNK_TIMEOUT, MAX_BODY_DROPPING, MAX_DROPPED_BYTES};
use crate::limits::progress::Deadline;

/// A JSON body: an object or an array. An empty body, or one that is not `application/json`, counts as an empty object.
/// As `curl --data` labels everything a form, a form that starts like JSON is parsed as JSON.
#[derive(Debug)]
pub(crate) struct JsonBody(pub(super) Value);

impl FromRequest<App> for JsonBody {
    type Rejection = ApiError;

    async fn from_request(request: Request, app: &App) -> Result<Self, ApiError> {
        let kind = Kind::of(request.headers());
        let bytes = read(request, app.max_body_bytes).await?;
        parse(kind, &bytes).map(Self)
    }
}

/// The declared type of a body.
#[derive(Debug, Clone, Copy)]
pub(super) struct Kind {
    is_json: bool,
    is_form: bool,
    charset: &'static Charset,
}

impl Kind {
    pub(super) fn of(headers: &HeaderMap) -> Self {
        let is = |name| media_type(headers).is_some_and(|it| it.eq_ignore_ascii_case(name));
        Self {
            is_json: is("application/json"),
            is_form: is("application/x-www-form-urlencoded"),
            charset: charset(headers).unwrap_or(encoding_rs::UTF_8),
        }
    }
}

/// Returns the charset named in `Content-Type`, if it is a known one.
fn charset(headers: &HeaderMap) -> Option<&'static Charset> {
    let content_type = headers.get(header::CONTENT_TYPE)?.to_str().ok()?;
    let mut parameters = content_type.split(';').skip(1);
    let label = parameters.find_map(|parameter| {
        let (name, label) = parameter.split_once('=')?;
        name.trim().eq_ignore_ascii_case("charset").then_some(label)
    })?;
    Charset::for_label(label.trim().trim_matches('"').as_bytes())
}

/// Parses a body by the rules of [`JsonBody`].
pub(super) fn parse(kind: Kind, bytes: &[u8]) -> Result<Value, ApiError> {
    let begins = bytes.trim_ascii_start().first();
    let is_json = kind.is_json || kind.is_form && begins == Some(&b'{');
    if !is_json || bytes.is_empty() {
        return Ok(Value::Object(Default::default()));
    }
    let malformed = |cause: String| ApiError::MalformedJson(cause);
    let text = kind
        .charset
        .decode_without_bom_handling_and_without_replacement(bytes);
    let text = text.ok_or_else(|| malformed(not_text(kind.charset, bytes)))?;
    let value: Value = serde_json::from_str(&text).map_err(|error| malformed(error.to_string()))?;
    match value {
        Value::Object(_) | Value::Array(_) => Ok(value),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {
            Err(ApiError::BadRequest("Body must be a JSON object.".into()))
        }
    }
}

/// Describes why bytes are invalid in a charset.
fn not_text(charset: &'static Charset, bytes: &[u8]) -> String {
    let name = charset.name();
    match str::from_utf8(bytes) {
        Err(error) if charset == encoding_rs::UTF_8 => format!(
            "invalid {name} at byte {}; send it in that encoding, or name its charset in Content-Type",
            error.valid_up_to() + 1
        ),
        Ok(_) | Err(_) => format!("it is not valid {name}, the charset named in Content-Type"),
    }
}

/// Reads a whole body of at most `max` bytes.
pub(super) async fn read(request: Request, max: usize) -> Result<Vec<u8>, ApiError> {
    let headers = request.headers();
    let announced = announced(headers);
    let asks_first = asks_first(headers);
    // An unknown encoding counts as identity, because some clients put their charset in this header.
    let encoding = Encoding::of(headers).unwrap_or(Encoding::Identity);
    let mut chunks = request.into_body().into_data_stream();
    if announced.is_some_and(|length: usize| length > max) {
        if !asks_first {
            drop_rest(chunks).await;
        }
        return Err(ApiError::BodyTooLarge { max });
    }
    let mut bytes = Vec::new();
    let mut deadline = Deadline::new(BODY_TIMEOUT);
    loop {
        let chunk_deadline = deadline.at.min(Instant::now() + CHUNK_TIMEOUT);
        let next = timeout_at(chunk_deadline, chunks.next()).await;
        let Some(chunk) = next.map_err(|_| ApiError::BodyTooSlow)? else {
            return decoded(bytes, encoding, max);
        };
        let chunk = chunk.map_err(|_| ApiError::BadRequest("Body ended early.".into()))?;
        if bytes.len() + chunk.len() > max {
            drop_rest(chunks).await;
            return Err(ApiError::BodyTooLarge { max });
        }
        deadline.advance(chunk.len() as u64);
        bytes.extend_from_slice(&chunk);
    }
}

/// The content encoding of a body.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Encoding {
    Identity,
    Gzip,
}

impl Encoding {
    pub(super) fn of(headers: &HeaderMap) -> Result<Self, ApiError> {
        match headers.get(header::CONTENT_ENCODING) {
            None => Ok(Self::Identity),
            Some(name) => match name.as_bytes().to_ascii_lowercase().as_slice() {
                b"" | b"identity" => Ok(Self::Identity),
                b"gzip" | b"x-gzip" => Ok(Self::Gzip),
                _ => Err(ApiError::UnknownEncoding),
            },
        }
    }
}

/// Decompresses a body to at most `max` bytes.
pub(super) fn decoded(bytes: Vec<u8>, encoding: Encoding, max: usize) -> Result<Vec<u8>, ApiError> {
    if encoding == Encoding::Identity {
        return Ok(bytes);
    }
    let mut body = Vec::new();
    let one_more = max as u64 + 1;
    MultiGzDecoder::new(bytes.as_slice())
        .take(one_more)
        .read_to_end(&mut body)
        .map_err(|error| not_gzip(&error))?;
    if body.len() > max {
        return Err(ApiError::BodyTooLarge { max });
    }
    Ok(body)
}

pub(super) fn not_gzip(error: &std::io::Error) -> ApiError {
    ApiError::BadRequest(format!(
        "Body must be gzip, as its Content-Encoding says: {error}."
    ))
}

/// Returns the `Content-Length`, if any.
pub(super) fn announced<T: FromStr>(headers: &HeaderMap) -> Option<T> {
    headers
        .get(header::CONTENT_LENGTH)
        .and_then(|length| length.to_str().ok()?.parse().ok())
}

/// Whether the client waits for permission before it sends the body.
pub(super) fn asks_first(headers: &HeaderMap) -> bool {
    headers.contains_key(header::EXPECT)
}

/// Briefly drains the rest of a body, so that the client reads the response.
async fn drop_rest(mut chunks: BodyDataStream) {
    let dropped = async {
        let mut bytes = 0;
        while let Some(Ok(chunk)) = chunks.next().await
            && bytes < MAX_DROPPED_BYTES
        {
            bytes += chunk.len();
        }
    };
    let _ = tokio::time::timeout(MAX_BODY_DROPPING, dropped).await;
}

/// Returns the declared media type, without parameters such as the charset.
pub(super) fn media_type(headers: &HeaderMap) -> Option<&str> {
    let content_type = headers.get(header::CONTENT_TYPE)?.to_str().ok()?;
    content_type.split(';').next().map(str::trim)
}
