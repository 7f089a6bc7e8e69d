//! The three programs that send a key and a file, and a relay on loopback that stands for the network on their way.

use std::io::{self, Read, Write};
use std::net::{Shutdown, SocketAddr, TcpListener, TcpStream};
use std::process::Command;
use std::sync::{Arc, Condvar, Mutex};
use std::{fs, thread};

use anyhow::Result;
use testkit::artifacts;

use super::{Home, LIMIT};

const PYTHON: &str = "
import pathlib
from cluster_client import Cluster
from cluster_client._transport._storage import store
with Cluster(retry_seconds=20) as cluster:
    store(cluster._api, pathlib.Path('scan.bin').read_bytes())
";
const JAVASCRIPT: &str = "
const sources = ['http', 'settings', 'storage'].map((name) => import(`${process.env.SOURCES}/${name}.ts`));
const [{ Http }, { account }, { storeAll }] = await Promise.all(sources);
const { host, key } = account();
await storeAll(new Http(host, key, 20_000), [new Uint8Array(fs.readFileSync('scan.bin'))]);
";
const TOO_LARGE: &[u8] =
    b"HTTP/1.1 413 Content Too Large\r\ncontent-length: 0\r\nconnection: close\r\n\r\n";

#[derive(Debug, Clone, Copy)]
pub(super) enum Sender {
    Command,
    Python,
    JavaScript,
}

impl Sender {
    pub(super) const ALL: [Self; 3] = [Self::Command, Self::Python, Self::JavaScript];

    /// Returns the command that uploads the file of [`new_file`].
    pub(super) fn upload(self, home: &Home) -> Command {
        let (program, words, script) = match self {
            Self::Command => {
                return home.command("map size.js --input scan.bin --format files --detach");
            }
            Self::Python => ("python3", "-c", PYTHON),
            Self::JavaScript => ("node", "--input-type=module --eval", JAVASCRIPT),
        };
        let mut command = home.command_of(program.into(), words);
        command
            .arg(script)
            .env("PYTHONPATH", artifacts::root().join("clients/python/src"))
            .env("SOURCES", artifacts::root().join("clients/js/src"));
        command
    }
}

/// Writes a file that no server has, and that does not compress. Returns its content.
pub(super) fn new_file(home: &Home, bytes: usize) -> Result<Vec<u8>> {
    let mut content = vec![0; bytes];
    fs::File::open("/dev/urandom")?.read_exact(&mut content)?;
    fs::write(home.at("scan.bin"), &content)?;
    fs::write(
        home.at("size.js"),
        "export default (item) => item.file.size;",
    )?;
    Ok(content)
}

/// How a relay treats requests.
#[derive(Debug, Clone, Copy)]
pub(super) enum Policy {
    Passes,
    /// Passes nothing more on a connection once it has carried this many bytes, and keeps it open.
    StallsAfter(usize),
    /// Responds with 413 to a larger body, as nginx does.
    RejectsAbove(usize),
}

pub(super) struct Relay {
    pub(super) address: SocketAddr,
    /// The bytes that it has passed on to the server.
    seen: Arc<(Mutex<Vec<u8>>, Condvar)>,
}

impl Relay {
    pub(super) fn to(server: SocketAddr, policy: Policy) -> Result<Self> {
        let listener = TcpListener::bind("127.0.0.1:0")?;
        let (address, seen) = (listener.local_addr()?, Arc::default());
        let shared = Arc::clone(&seen);
        thread::spawn(move || {
            for client in listener.incoming().flatten() {
                let seen = Arc::clone(&shared);
                thread::spawn(move || pass_on(client, server, policy, &seen));
            }
        });
        Ok(Self { address, seen })
    }

    pub(super) fn seen(&self) -> Vec<u8> {
        self.seen.0.lock().unwrap().clone()
    }

    pub(super) fn wait_for_bytes(&self, bytes: usize) {
        let (seen, grown) = &*self.seen;
        let waited = grown.wait_timeout_while(seen.lock().unwrap(), LIMIT, |it| it.len() < bytes);
        assert!(!waited.unwrap().1.timed_out());
    }
}

fn pass_on(
    mut client: TcpStream,
    server: SocketAddr,
    policy: Policy,
    (seen, grown): &(Mutex<Vec<u8>>, Condvar),
) -> io::Result<()> {
    let mut server = TcpStream::connect(server)?;
    let (mut from, mut to) = (server.try_clone()?, client.try_clone()?);
    thread::spawn(move || io::copy(&mut from, &mut to).and_then(|_| to.shutdown(Shutdown::Write)));
    let (mut buffer, mut carried) = (vec![0; 64 << 10], 0);
    while let bytes @ 1.. = client.read(&mut buffer)? {
        let chunk = &buffer[..bytes];
        match policy {
            Policy::StallsAfter(most) if carried >= most => continue,
            Policy::RejectsAbove(most) if announced(chunk).is_some_and(|it| it > most) => {
                client.write_all(TOO_LARGE)?;
                client.shutdown(Shutdown::Write)?;
                return io::copy(&mut client, &mut io::sink()).map(drop);
            }
            Policy::Passes | Policy::StallsAfter(_) | Policy::RejectsAbove(_) => {}
        }
        server.write_all(chunk)?;
        carried += bytes;
        seen.lock().unwrap().extend(chunk);
        grown.notify_all();
    }
    match policy {
        Policy::StallsAfter(most) if carried >= most => Ok(()),
        Policy::Passes | Policy::StallsAfter(_) | Policy::RejectsAbove(_) => {
            server.shutdown(Shutdown::Write)
        }
    }
}

/// Returns the `Content-Length` in a chunk that has a request's head.
fn announced(chunk: &[u8]) -> Option<usize> {
    let head = String::from_utf8_lossy(&chunk[..chunk.len().min(2048)]).to_lowercase();
    let (_, rest) = head.split_once("\r\ncontent-length: ")?;
    rest.lines().next()?.parse().ok()
}
