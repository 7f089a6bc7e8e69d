//! Tests with a web server in a container. Docker is mocked: a program of that name responds like it and runs the
//! commands meant for the container.

use std::net::{TcpListener, TcpStream};
use std::path::Path;
use std::process::{Command, Stdio};
use std::{fs, thread};

use installer::changes::Changes;
use installer::proxy::{self, Mode};
use testkit::machine::run_on_machine;

use crate::files::{below, write};
use crate::site::{CERTIFICATE, DOMAIN, KEY, PAGE, Site};
use crate::upstream::Upstream;
use crate::{find, nginx, wanted};

const INSPECTED: &str = include_str!("docker/inspect.json");
const START: &str = include_str!("docker/start.sh");
/// The address at which the container reaches the host.
const GATEWAY: &str = "172.18.0.1";

/// Starts a web server in the container, with its port 443 published.
fn start(words: &[&str]) {
    write("/run/inspect.json", INSPECTED);
    write("/var/lib/docker/volumes/edge_pages/_data/index.html", PAGE);
    let started = Command::new("sh")
        .args(["-c", START, "start"])
        .args(words)
        .stdin(Stdio::null())
        .status();
    assert!(started.unwrap().success());
    // Pose as docker-proxy, which listens on a container's published ports.
    fs::write("/proc/self/comm", "docker-proxy").unwrap();
    let listener = TcpListener::bind("0.0.0.0:443").unwrap();
    thread::spawn(move || {
        for client in listener.incoming().map(Result::unwrap) {
            // Connecting fails until the web server listens.
            if let Ok(server) = TcpStream::connect("172.18.0.2:443") {
                pass(&client, &server);
                pass(&server, &client);
            }
        }
    });
}

fn pass(from: &TcpStream, to: &TcpStream) {
    let (mut from, mut to) = (from.try_clone().unwrap(), to.try_clone().unwrap());
    thread::spawn(move || {
        // Copy until either side closes the connection.
        let _ = std::io::copy(&mut from, &mut to);
        let _ = to.shutdown(std::net::Shutdown::Write);
    });
}

/// Installs and uninstalls while the site is visited.
#[track_caller]
fn check(site: &Site, file: &str, can_cut: bool) {
    let before = below(Path::new("/srv/edge"));
    let visit = site.visit(can_cut);
    let upstream = Upstream::start(&format!("{GATEWAY}:18080"));

    let wanted = wanted(Mode::Auto);
    let found = find(&wanted);
    assert_eq!(found.mode, Mode::DockerProxy);
    assert_eq!(found.upstream, format!("{GATEWAY}:18080").parse().unwrap());
    assert_eq!(found.trust_proxy, "172.18.0.0/16");
    assert!(found.name.ends_with(file), "{}", found.name);

    let installed = proxy::install(&wanted, &found, &mut Changes::new()).unwrap();
    assert_eq!(installed.address, "127.0.0.1:443".parse().unwrap());
    site.check_proxying(&upstream);

    proxy::uninstall(&wanted, &mut Changes::new()).unwrap();
    assert_eq!(below(Path::new("/srv/edge")), before);
    site.wait_for("/cluster/", |response| !response.head.contains("ours"));
    visit.end();
}

#[test]
#[ignore = "slow; `cargo xtask deploy-matrix` runs it"]
fn nginx_in_a_container_proxies_base_path() {
    run_on_machine(&nginx::PACKAGES, || {
        let site = site();
        let shop = format!(
            "server {{\r\n  listen 443 ssl;\r\n  server_name {DOMAIN};\r\n  ssl_certificate {CERTIFICATE};\r\n  \
             ssl_certificate_key {KEY};\r\n  root /srv/shop;\r\n}}\r\n"
        );
        write("/srv/edge/conf.d/shop.conf", &shop);
        start(&["nginx", "-g", "daemon off;"]);
        check(&site, ", /etc/nginx/conf.d/shop.conf", false);
    });
}

/// Returns the site, whose visitors arrive through Docker's gateway.
pub(crate) fn site() -> Site {
    Site::with_tls().seen_as(GATEWAY)
}

/// Starts Caddy with a single site without braces.
pub(crate) fn start_caddy() {
    let shop = format!("{{$NAME}}\n\ntls {CERTIFICATE} {KEY}\nroot * /srv/shop\nfile_server\n");
    write("/srv/edge/Caddyfile", &shop);
    start(&["caddy", "run", "--config", "/etc/caddy/Caddyfile"]);
}

#[test]
#[ignore = "slow; `cargo xtask deploy-matrix` runs it"]
fn caddy_in_a_container_proxies_base_path() {
    run_on_machine(&["caddy"], || {
        let site = site();
        start_caddy();
        check(&site, ", /etc/caddy/Caddyfile", true);
    });
}
