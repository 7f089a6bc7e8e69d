//! The accept loop, with connection limits and timeouts.
//!
//! This module handles TCP, TLS and HTTP connections. Routes are in `api::router`, upgraded connections in `gateway`,
//! and rate limits in `limits`. A rejected connection is closed without a response. At the file descriptor limit,
//! accepting pauses until a connection closes; open connections continue.

mod file_limit;
mod hyper_errors;
pub(crate) mod settings;
mod timed_io;
mod unreadable;

use std::io::{Error, ErrorKind};
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::body::Body;
use axum::extract::Request;
use axum::http::{Request as HttpRequest, StatusCode};
use axum::response::Response;
use futures_util::future::select_all;
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::{TokioIo, TokioTimer};
use quota::{KeyedSemaphore, Permit};
use socket2::{SockRef, TcpKeepalive};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;
use tower::ServiceExt;

use crate::http::listener::hyper_errors::{
    ErrorRewriter, PendingRequest, PendingRequests, Rephrase, ResponseBody,
};
use crate::http::middleware;
use crate::limits::ReadBudget;
use crate::limits::connections::{
    BACKLOG, HEAD_TIMEOUT, KEEP_ALIVE_IDLE, KEEP_ALIVE_INTERVAL, KEEP_ALIVE_PROBES, MAX_HEAD_BYTES,
    MAX_PER_ADDRESS,
};
use crate::net::address::AddressBlock;
use crate::net::hsts::Hsts;
use crate::net::proxy;
use crate::net::proxy::{Caller, ProxyTrust};
use crate::net::public_address::PublicAddress;
use crate::tls::{self, Acceptor};
use timed_io::TimedIo;

#[cfg(unix)]
pub use file_limit::raise_file_limit;

/// Backoff when the system cannot accept another connection.
const PAUSE: Duration = Duration::from_millis(100);
/// Connection limits and policies.
#[derive(Debug, Clone)]
pub(crate) struct Rules {
    /// Maximum total connections, including workers' WebSockets.
    pub max_connections: usize,
    pub max_per_address: usize,
    /// Time for a TLS handshake, and for the head of a request.
    pub head_timeout: Duration,
    /// The trusted proxies, whose connections carry many clients.
    pub trust: ProxyTrust,
    pub public_address: PublicAddress,
    /// Prefix of every path.
    pub base_path: String,
    /// `Strict-Transport-Security`.
    pub hsts: Hsts,
    /// If set, connections may start with a TLS handshake.
    pub tls: Option<Acceptor>,
}

impl Rules {
    /// Creates the server's rules: as many connections as the file descriptor limit allows, less a reserve.
    pub(crate) fn new(
        trust: ProxyTrust,
        public_address: PublicAddress,
        base_path: String,
        hsts: Hsts,
        tls: Option<Acceptor>,
    ) -> Self {
        Self {
            max_connections: file_limit::connections(),
            max_per_address: MAX_PER_ADDRESS,
            head_timeout: HEAD_TIMEOUT,
            trust,
            public_address,
            base_path,
            hsts,
            tls,
        }
    }
}

/// Serves connections until `stop`, then lets requests in progress finish. Dropping this future aborts the rest.
pub(crate) async fn serve(
    listeners: Vec<TcpListener>,
    router: Router,
    rules: Rules,
    stop: CancellationToken,
) {
    for listener in &listeners {
        if let Err(error) = SockRef::from(listener).listen(BACKLOG) {
            tracing::debug!(%error, "cannot raise the listen backlog");
        }
    }
    let cut = CancellationToken::new();
    let _cut_when_dropped = cut.clone().drop_guard();
    let permits = Arc::new(Semaphore::new(rules.max_connections));
    let per_address = KeyedSemaphore::new(rules.max_per_address);
    let listener = Arc::new(Listener::new(router, rules, stop.clone(), cut));
    let tasks = TaskTracker::new();
    let accepting = async {
        loop {
            let permit = Arc::clone(&permits).acquire_owned().await;
            let permit = permit.expect("the semaphore is never closed");
            let (socket, peer) = accept(&listeners).await;
            match listener.admit(peer.ip(), &per_address) {
                Some(address_permit) => {
                    tasks.spawn(Arc::clone(&listener).attend(socket, peer, address_permit, permit));
                }
                None => tracing::debug!(%peer, "connection limit reached for an address"),
            }
        }
    };
    tokio::select! {
        () = stop.cancelled() => {}
        never = accepting => never,
    }
    drop(listeners);
    tasks.close();
    tasks.wait().await;
}

/// Accepts the next connection, retrying after errors.
async fn accept(listeners: &[TcpListener]) -> (TcpStream, SocketAddr) {
    let mut is_logged = false;
    loop {
        let any = select_all(listeners.iter().map(|it| Box::pin(it.accept())));
        match any.await.0 {
            Ok(accepted) => return accepted,
            Err(error) if is_peer_error(&error) => {}
            Err(error) => {
                if !is_logged {
                    tracing::warn!(%error, "cannot accept connections at the moment");
                    is_logged = true;
                }
                tokio::time::sleep(PAUSE).await;
            }
        }
    }
}

/// Returns whether an accept error only means that one peer gave up, so that no backoff is needed.
fn is_peer_error(error: &Error) -> bool {
    matches!(
        error.kind(),
        ErrorKind::ConnectionAborted | ErrorKind::ConnectionReset | ErrorKind::ConnectionRefused
    )
}

/// A connection, with or without TLS.
trait Socket: AsyncRead + AsyncWrite + Unpin + Send + 'static {}
impl<S: AsyncRead + AsyncWrite + Unpin + Send + 'static> Socket for S {}

/// State shared by all connections.
struct Listener {
    router: Router,
    rules: Rules,
    stop: CancellationToken,
    cut: CancellationToken,
    rephrase: Arc<Rephrase>,
}

/// A permit of the per-address connection limit; `None` for an exempt address.
type Admitted = Option<Permit<AddressBlock>>;

impl Listener {
    fn new(router: Router, rules: Rules, stop: CancellationToken, cut: CancellationToken) -> Self {
        let (hsts, base_path) = (rules.hsts.clone(), rules.base_path.clone());
        Self {
            router,
            rules,
            stop,
            cut,
            rephrase: Arc::new(move |head| unreadable::response(head, &hsts, &base_path)),
        }
    }

    /// Takes a per-address permit, or returns `None` if the address has too many connections. Proxies are exempt
    /// because they carry all their clients', and so is loopback, which may be an unconfigured proxy.
    fn admit(&self, peer: IpAddr, per_address: &KeyedSemaphore<AddressBlock>) -> Option<Admitted> {
        let peer = peer.to_canonical();
        if peer.is_loopback() || self.rules.trust.trusts(peer) {
            return Some(None);
        }
        per_address.try_acquire(AddressBlock::of(peer)).map(Some)
    }

    /// Serves one connection. The global permit stays with the socket after a WebSocket upgrade. The per-address permit
    /// is released then, because the gateway counts workers.
    async fn attend(
        self: Arc<Self>,
        socket: TcpStream,
        peer: SocketAddr,
        _permit: Admitted,
        permit: OwnedSemaphorePermit,
    ) {
        if let Err(error) = prepare(&socket) {
            tracing::debug!(%error, "cannot set socket options");
        }
        let mut first = [0];
        let has_spoken = tokio::select! {
            biased;
            seen = tokio::time::timeout(self.rules.head_timeout, socket.peek(&mut first)) => seen.is_ok(),
            () = self.stop.cancelled() => false,
        };
        // Buffers are allocated only after the first byte, so silent connections stay cheap.
        if !has_spoken {
            return;
        }
        let Ok(local) = socket.local_addr() else {
            return;
        };
        // Limits apply below TLS, where no buffer hides a stalled peer.
        let read_budget = ReadBudget::default();
        let (reader, writer) = socket.into_split();
        let socket = tokio::io::join(read_budget.clone().reader(reader), writer);
        let socket = TimedIo::new(socket, permit);
        match self
            .rules
            .tls
            .as_ref()
            .filter(|_| tls::is_handshake(first[0]))
        {
            Some(tls) => Box::pin(self.serve_tls(tls, socket, local, peer, read_budget)).await,
            None => Box::pin(self.serve(socket, peer, read_budget, false)).await,
        }
    }

    async fn serve_tls(
        &self,
        tls: &Acceptor,
        socket: impl Socket,
        local: SocketAddr,
        peer: SocketAddr,
        read_budget: ReadBudget,
    ) {
        let handshake =
            tokio::time::timeout(self.rules.head_timeout, tls.accept(socket, local.ip()));
        match self.stop.run_until_cancelled(handshake).await {
            Some(Ok(Ok(Some(socket)))) => self.serve(socket, peer, read_budget, true).await,
            Some(Ok(Err(error))) => tracing::debug!(%peer, %error, "TLS handshake failed"),
            Some(Err(_)) => tracing::debug!(%peer, "TLS handshake timed out"),
            Some(Ok(Ok(None))) | None => {}
        }
    }

    async fn serve(
        &self,
        socket: impl Socket,
        peer: SocketAddr,
        read_budget: ReadBudget,
        is_tls: bool,
    ) {
        let pending = PendingRequests::default();
        let handle = |request: HttpRequest<Incoming>| {
            let guard = pending.begin();
            let request = self.noted(
                request.map(Body::new),
                peer.ip(),
                read_budget.clone(),
                is_tls,
            );
            let response = self.router.clone().oneshot(request);
            async move { response.await.map(|response| with_guard(response, guard)) }
        };
        let socket = ErrorRewriter::new(socket, pending.clone(), Arc::clone(&self.rephrase));
        let connection = http1::Builder::new()
            .timer(TokioTimer::new())
            .header_read_timeout(self.rules.head_timeout)
            .max_buf_size(MAX_HEAD_BYTES)
            .serve_connection(TokioIo::new(socket), service_fn(handle))
            .with_upgrades();
        tokio::pin!(connection);
        let served = tokio::select! {
            served = connection.as_mut() => served,
            () = self.cut.cancelled() => return,
            () = self.stop.cancelled() => {
                connection.as_mut().graceful_shutdown();
                tokio::select! {
                    served = connection => served,
                    () = self.cut.cancelled() => return,
                }
            }
        };
        if let Err(error) = served {
            tracing::debug!(%peer, %error, "connection error");
        }
    }

    /// Attaches the caller and the connection's read budget to a request, and normalises its path.
    fn noted(
        &self,
        mut request: Request,
        peer: IpAddr,
        read_budget: ReadBudget,
        is_tls: bool,
    ) -> Request {
        let (trust, public) = (&self.rules.trust, &self.rules.public_address);
        let caller = Caller {
            is_tls,
            ..Caller::of(peer, request.headers(), trust)
        };
        let caller = public.identify(caller, request.headers_mut(), trust);
        request.extensions_mut().insert(caller);
        request.extensions_mut().insert(read_budget);
        let request = middleware::normalise(request, &self.rules.base_path);
        proxy::with_prefix(request, caller, &self.rules.base_path)
    }
}

/// Holds the request guard until the response's last byte, or forever after a protocol upgrade.
fn with_guard(response: Response, guard: PendingRequest) -> axum::http::Response<ResponseBody> {
    if response.status() == StatusCode::SWITCHING_PROTOCOLS {
        return response.map(|body| ResponseBody::new(body, guard.handed_over()));
    }
    response.map(|body| ResponseBody::new(body, guard))
}

/// Sets `TCP_NODELAY`, and TCP keep-alive to detect dead peers.
fn prepare(socket: &TcpStream) -> std::io::Result<()> {
    socket.set_nodelay(true)?;
    // The kernel would accept megabytes per socket, which `DownloadQueue` can neither hold back nor measure. Kernels
    // without the option only lose that order.
    #[cfg(target_os = "linux")]
    let _ = SockRef::from(socket).set_tcp_notsent_lowat(32 << 10);
    let keep_alive = TcpKeepalive::new()
        .with_time(KEEP_ALIVE_IDLE)
        .with_interval(KEEP_ALIVE_INTERVAL)
        .with_retries(KEEP_ALIVE_PROBES);
    SockRef::from(socket).set_tcp_keepalive(&keep_alive)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[cfg(target_os = "linux")]
    #[tokio::test]
    async fn socket_accepts_little_more_than_its_peer_receives() {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let peer = tokio::net::TcpSocket::new_v4().unwrap();
        peer.set_recv_buffer_size(32 << 10).unwrap();
        let _peer = peer.connect(listener.local_addr().unwrap()).await.unwrap();
        let (socket, _) = listener.accept().await.unwrap();
        prepare(&socket).unwrap();
        socket.writable().await.unwrap();
        let writes = std::iter::from_fn(|| socket.try_write(&[0; 16 << 10]).ok());
        let accepted: usize = writes.sum();
        assert!((1..256 << 10).contains(&accepted), "{accepted}");
    }

    #[test]
    fn per_address_limit_exempts_proxies_and_loopback() {
        let trust = ProxyTrust::parse("10.0.0.0/8").expect("a network");
        let listener = Listener::new(
            Router::new(),
            Rules::new(
                trust,
                PublicAddress::default(),
                String::new(),
                Hsts::Auto,
                None,
            ),
            CancellationToken::new(),
            CancellationToken::new(),
        );
        let per_address = KeyedSemaphore::new(2);
        let admit = |peer: &str| listener.admit(peer.parse().unwrap(), &per_address);
        let held = [admit("192.0.2.1"), admit("::ffff:192.0.2.1")];
        assert!(held.iter().all(Option::is_some));
        assert!(admit("192.0.2.1").is_none());
        assert!(admit("192.0.2.2").is_some());
        for many in ["127.0.0.1", "::1", "::ffff:127.0.0.1", "10.1.2.3"] {
            let all: Vec<_> = (0..5).map(|_| admit(many)).collect();
            assert!(all.iter().all(Option::is_some), "{many}");
        }
        drop(held);
        assert!(admit("192.0.2.1").is_some());
    }
}
