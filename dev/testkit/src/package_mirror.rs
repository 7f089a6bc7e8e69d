//! A stand-in for Pyodide's package CDN, on the loopback address.

use std::io::{self, BufRead, BufReader, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError, Weak};
use std::{fs, thread};

use anyhow::Result;

use crate::{ServerSetup, artifacts};

/// An HTTP server for the files of a directory, running until dropped. A file `NAME.redirect` redirects `NAME` to the
/// URL in it, and a file `NAME.once` fails one request with the status in it. It also works as a forward proxy.
#[derive(Debug)]
pub struct PackageMirror {
    address: SocketAddr,
    directory: PathBuf,
    requests: Arc<Mutex<Vec<String>>>,
}

impl PackageMirror {
    /// Starts a mirror with the real NumPy, SciPy, pandas, scikit-learn and Matplotlib wheels.
    pub fn scientific() -> Result<Self> {
        Self::of(&artifacts::python_wheels()?)
    }

    /// Starts a mirror of `directory`, which must contain a `pyodide-lock.json`.
    pub fn of(directory: &Path) -> Result<Self> {
        let listener = TcpListener::bind("127.0.0.1:0")?;
        let mirror = Self {
            address: listener.local_addr()?,
            directory: directory.to_owned(),
            requests: Arc::default(),
        };
        let (directory, requests) = (directory.to_owned(), Arc::downgrade(&mirror.requests));
        thread::spawn(move || serve(&listener, &directory, &requests));
        Ok(mirror)
    }

    pub fn url(&self) -> String {
        format!("http://{}/", self.address)
    }

    /// Returns the path of the lock file.
    pub fn lock(&self) -> PathBuf {
        self.directory.join("pyodide-lock.json")
    }

    /// Configures a server to use this mirror.
    pub fn used_by(&self, setup: ServerSetup) -> ServerSetup {
        setup
            .env("PYTHON_PACKAGES_URL", self.url())
            .env("PYTHON_PACKAGES_LOCK", self.lock())
    }

    /// Returns the requested file names, in order.
    pub fn requests(&self) -> Vec<String> {
        self.requests
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .clone()
    }
}

impl Drop for PackageMirror {
    fn drop(&mut self) {
        // The thread exits at its next connection, once its weak reference to the list is dead.
        self.requests = Arc::default();
        let _ = TcpStream::connect(self.address);
    }
}

fn serve(listener: &TcpListener, directory: &Path, requests: &Weak<Mutex<Vec<String>>>) {
    for stream in listener.incoming().flatten() {
        let Some(requests) = requests.upgrade() else {
            return;
        };
        // A client may disconnect early.
        let _ = respond(&stream, directory, &requests);
    }
}

fn respond(
    mut stream: &TcpStream,
    directory: &Path,
    requests: &Mutex<Vec<String>>,
) -> io::Result<()> {
    let lines = BufReader::new(stream).lines().map_while(Result::ok);
    let head = Vec::from_iter(lines.take_while(|line| !line.is_empty()));
    let path = head.first().and_then(|line| line.split(' ').nth(1));
    let name = path
        .and_then(|path| path.rsplit('/').next())
        .unwrap_or_default();
    requests
        .lock()
        .unwrap_or_else(PoisonError::into_inner)
        .push(name.to_owned());
    let redirect = fs::read_to_string(directory.join(format!("{name}.redirect")));
    let once = directory.join(format!("{name}.once"));
    let (status, body) = match (redirect, fs::read(directory.join(name))) {
        _ if once.exists() => {
            let status = fs::read_to_string(&once)?;
            fs::remove_file(once)?;
            (status, Vec::new())
        }
        (Ok(url), _) => (format!("302 Found\r\nLocation: {url}"), Vec::new()),
        (Err(_), Ok(body)) => ("200 OK".into(), body),
        (Err(_), Err(_)) => ("404 Not Found".into(), Vec::new()),
    };
    // A browser needs the types of these to run Pyodide itself.
    let content_type = match name.rsplit_once('.') {
        Some((_, "mjs")) => "Content-Type: text/javascript\r\n",
        Some((_, "wasm")) => "Content-Type: application/wasm\r\n",
        Some((_, "json")) => "Content-Type: application/json\r\n",
        _ => "",
    };
    write!(
        stream,
        "HTTP/1.1 {status}\r\n{content_type}Connection: close\r\nContent-Length: {}\r\n\r\n",
        body.len()
    )?;
    stream.write_all(&body)
}
