//! Memory budget for large responses, which stay buffered until a possibly slow peer has read them. Clients share one
//! budget by key and workers another by address, with a small one for everyone else.
//!
//! Streamed responses are limited by `stream_permit` instead.

use std::sync::{Arc, OnceLock};

use axum::body::{Body, Bytes, HttpBody};
use axum::extract::{Request, State};
use axum::http::request::Parts;
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use quota::{Claim, FairQuota};
use tokio::sync::OwnedSemaphorePermit;

use crate::dispatch::Overloaded;
use crate::http::problem::ApiError;
use crate::net::address::AddressBlock;
use crate::net::proxy::Caller;

/// Smaller responses are not counted, because they fit the kernel's send buffer.
const LARGE_BYTES: u64 = 64 * 1024;
/// Size of the clients' budget and of the workers' budget, in KiB.
const BUDGET_KIB: u32 = 256 * 1024;
const UNAUTHENTICATED_KIB: usize = 32 * 1024;

/// The memory budgets for large responses.
#[derive(Debug)]
pub(crate) struct ResponseBudget {
    keys: FairQuota,
    workers: FairQuota,
    unauthenticated: FairQuota,
}

impl Default for ResponseBudget {
    fn default() -> Self {
        Self {
            keys: FairQuota::new(BUDGET_KIB as usize),
            workers: FairQuota::new(BUDGET_KIB as usize),
            unauthenticated: FairQuota::new(UNAUTHENTICATED_KIB),
        }
    }
}

/// The authenticated caller.
#[derive(Debug)]
pub(crate) enum Requester {
    Key(Claim),
    Worker,
}

type Noted = Arc<OnceLock<Requester>>;

impl Requester {
    /// Charges the request's response to this caller.
    pub(crate) fn note(self, request: &Parts) {
        if let Some(noted) = request.extensions.get::<Noted>() {
            noted.get_or_init(|| self);
        }
    }
}

/// Marks a response whose bytes are in memory anyway.
#[derive(Debug, Clone, Copy)]
pub(crate) struct InMemory;

/// Response bytes with their reservation, because the connection keeps the bytes after it drops the body.
struct Counted {
    bytes: Bytes,
    _permit: OwnedSemaphorePermit,
}

impl AsRef<[u8]> for Counted {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

/// Rejects a large response that exceeds the budget.
pub(crate) async fn count(
    State(budget): State<Arc<ResponseBudget>>,
    mut request: Request,
    next: Next,
) -> Response {
    let (requester, caller) = (Noted::default(), Caller::noted(request.extensions()));
    let is_read_only = request.method().is_safe();
    request.extensions_mut().insert(Arc::clone(&requester));
    let (head, body) = next.run(request).await.into_parts();
    let is_own = head.extensions.get::<InMemory>().is_none();
    let length = body.size_hint().exact();
    let Some(length) = length.filter(|it| is_own && *it >= LARGE_BYTES) else {
        return Response::from_parts(head, body);
    };
    // Charge at most half the budget, so that even the largest response fits on a quiet server.
    let kib = (length / 1024).min(u64::from(BUDGET_KIB / 2)) as u32;
    let of_address = Claim {
        key: format!("{:?}", AddressBlock::of(caller.address)),
        is_contended: true,
    };
    let taken = match requester.get() {
        Some(Requester::Key(claim)) => budget.keys.take(claim, kib),
        Some(Requester::Worker) => budget.workers.take(&of_address, kib),
        None => budget.unauthenticated.take(&of_address, kib),
    };
    let Ok(_permit) = taken else {
        let why = match is_read_only || !head.status.is_success() {
            true => Overloaded::Responses,
            false => Overloaded::ResponsesAfterWrite,
        };
        return ApiError::from(why).into_response();
    };
    match axum::body::to_bytes(body, usize::MAX).await {
        Ok(bytes) => Response::from_parts(
            head,
            Body::from(Bytes::from_owner(Counted { bytes, _permit })),
        ),
        Err(_) => ApiError::Internal.into_response(),
    }
}
