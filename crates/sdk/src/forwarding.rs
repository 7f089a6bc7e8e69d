//! Plain HTTP through a forward proxy, with absolute-form requests (RFC 9112, 3.2.2).
//!
//! ureq would use CONNECT, which many proxies allow only for port 443.

use ureq::Error;
use ureq::unversioned::transport::{Buffers, ConnectionDetails, Connector, NextTimeout, Transport};

use crate::proxy::Proxy;

/// A connector that rewrites requests to absolute form for a forward proxy.
#[derive(Debug)]
pub(crate) struct Forwarding {
    /// The `Proxy-Authorization` header line with its CRLF, or empty.
    login: String,
}

impl Forwarding {
    pub(crate) fn by(proxy: &Proxy) -> Self {
        Self {
            login: proxy.login(),
        }
    }
}

impl<T: Transport> Connector<T> for Forwarding {
    type Out = Forwarded<T>;

    fn connect(
        &self,
        details: &ConnectionDetails<'_>,
        chained: Option<T>,
    ) -> Result<Option<Forwarded<T>>, Error> {
        let authority = details.uri.authority();
        let authority = authority.map_or("", |authority| authority.as_str());
        Ok(chained.map(|proxy| Forwarded {
            proxy,
            pending: Some((format!("http://{authority}"), self.login.clone())),
        }))
    }
}

/// A connection for one request.
#[derive(Debug)]
pub(crate) struct Forwarded<T> {
    proxy: T,
    /// The origin and login line to insert into the request head; `None` once the head is sent.
    pending: Option<(String, String)>,
}

impl<T: Transport> Transport for Forwarded<T> {
    fn buffers(&mut self) -> &mut dyn Buffers {
        self.proxy.buffers()
    }

    fn transmit_output(&mut self, amount: usize, timeout: NextTimeout) -> Result<(), Error> {
        let Some((origin, login)) = self.pending.take() else {
            return self.proxy.transmit_output(amount, timeout);
        };
        let head = &self.proxy.buffers().output()[..amount];
        let head = with_origin(head, &origin, &login);
        let capacity = self.proxy.buffers().output().len();
        for part in head.chunks(capacity) {
            self.proxy.buffers().output()[..part.len()].copy_from_slice(part);
            self.proxy.transmit_output(part.len(), timeout)?;
        }
        Ok(())
    }

    fn await_input(&mut self, timeout: NextTimeout) -> Result<bool, Error> {
        self.proxy.await_input(timeout)
    }

    /// Prevents reuse of the connection, because this layer cannot tell where the next request head starts.
    fn is_open(&mut self) -> bool {
        false
    }
}

/// Inserts `origin` before the path in a request head, and `login` after the request line.
fn with_origin(head: &[u8], origin: &str, login: &str) -> Vec<u8> {
    let after = |byte| {
        head.iter()
            .position(|it| *it == byte)
            .map_or(0, |at| at + 1)
    };
    let (path, second_line) = (after(b' '), after(b'\n'));
    [
        &head[..path],
        origin.as_bytes(),
        &head[path..second_line],
        login.as_bytes(),
        &head[second_line..],
    ]
    .concat()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn request_head_is_rewritten_to_absolute_form() {
        let head = b"GET /x?a=b HTTP/1.1\r\nhost: h:1\r\n\r\n";
        let rewritten = with_origin(head, "http://h:1", "Proxy-Authorization: Basic eA==\r\n");
        assert_eq!(
            String::from_utf8(rewritten).unwrap(),
            "GET http://h:1/x?a=b HTTP/1.1\r\nProxy-Authorization: Basic eA==\r\nhost: h:1\r\n\r\n"
        );
    }
}
