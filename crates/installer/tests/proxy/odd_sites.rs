//! Tests with unusual nginx configurations. Anything that nginx accepts must be parsed and preserved.

use std::fs;
use std::net::TcpListener;
use std::path::Path;
use std::process::Command;

use installer::changes::Changes;
use installer::proxy::{self, Mode, Wanted};
use testkit::machine::run_on_machine;

use crate::files::{below, write};
use crate::site::Site;
use crate::upstream::Upstream;
use crate::{UPSTREAM, find, nginx, wanted};

/// A test configuration: the content of the `http` block, and further files.
struct Odd {
    http: &'static str,
    files: &'static [(&'static str, &'static str)],
    /// The site's expected address, or a part of the expected error.
    expected: Result<&'static str, &'static str>,
}

const fn alone(http: &'static str, expected: Result<&'static str, &'static str>) -> Odd {
    Odd {
        http,
        files: &[],
        expected,
    }
}

const ODD: [Odd; 19] = [
    alone(
        "server { listen 80; server_name grid.example; }",
        Ok("127.0.0.1:80"),
    ),
    alone(
        "server {\r\n\tlisten [::]:80 ipv6only=on; # only\r\n\tserver_name GRID.example;\r\n}\r\n",
        Ok("[::1]:80"),
    ),
    alone(
        "server { listen 80 default_server; return 444; }
         server\n{\n  listen 127.0.0.1:80;\n  server_name *.example;\n}",
        Ok("127.0.0.1:80"),
    ),
    alone(
        "server { server_name ~^(?<name>\\w+)\\.example$; location / { return 200 $name; } }",
        Ok("127.0.0.1:80"),
    ),
    alone("server { listen 8080; }", Ok("127.0.0.1:8080")),
    Odd {
        http: "include sites/*.conf;",
        files: &[
            (
                "sites/a.conf",
                "server {\n    include sites/names;\n    listen 80;\n}",
            ),
            ("sites/names", "server_name \"grid.example\";\n"),
            (
                "sites/b.conf",
                "server { listen 80 default_server; server_name b.example; }",
            ),
        ],
        expected: Ok("127.0.0.1:80"),
    },
    Odd {
        http: "server { include taken; }",
        files: &[("taken", "\nlocation /cluster/ { return 200 mine; }")],
        expected: Err("`location /cluster/ (/etc/nginx/taken:2)`: choose another --base-path"),
    },
    alone(
        "server { location ~ ^/cluster { return 200 mine; } }",
        Err("is taken by `location ~ ^/cluster"),
    ),
    alone(
        "server { location ~ ^/(cluster|api)/ { return 200 mine; } }",
        Err("is taken by `location ~ ^/(cluster|api)/"),
    ),
    alone(
        "server { location ~* \"^/Cluster\" { return 200 mine; } }",
        Err("is taken by `location ~* ^/Cluster"),
    ),
    alone(
        "server { location / { location /cluster/ { return 200 mine; } } }",
        Err("is taken by `location /cluster/"),
    ),
    Odd {
        http: "server { root /etc/nginx/www; }",
        files: &[("www/cluster/index.html", "mine")],
        expected: Err("something else answers at http://grid.example/cluster/"),
    },
    Odd {
        http: "server { server_name grid.example shop.example; root /etc/nginx/$host; }",
        files: &[("shop.example/cluster/index.html", "mine")],
        expected: Err("something else answers at http://shop.example/cluster/"),
    },
    // A site that responds alike to every path has no content at the base path.
    alone(
        "server { location / { return 200 \"$request_id $uri\"; } }",
        Ok("127.0.0.1:80"),
    ),
    alone(
        "server { location / { return 301 https://www.grid.example$request_uri; } }",
        Ok("127.0.0.1:80"),
    ),
    alone(
        "server { server_name grid.example; return 301 http://www.grid.example$request_uri; }",
        Err("`return 301 http://www.grid.example$request_uri` answers every request"),
    ),
    alone(
        "server { server_name shop.example; }",
        Err("add one with `server_name grid.example;`"),
    ),
    // The test breaks the included file after nginx has loaded it.
    Odd {
        http: "server { } include later;",
        files: &[("later", "")],
        expected: Err("fix that first"),
    },
    alone(
        "server { listen unix:/run/nginx.sock; } server { }",
        Ok("127.0.0.1:80"),
    ),
];

#[test]
#[ignore = "slow; `cargo xtask deploy-matrix` runs it"]
fn unusual_nginx_configs_are_configured_or_rejected() {
    run_on_machine(&nginx::PACKAGES, || {
        let _upstream = Upstream::start(UPSTREAM);
        for odd in &ODD {
            for (name, text) in odd.files {
                write(&format!("/etc/nginx/{name}"), text);
            }
            let main = format!(
                "error_log /dev/null;\nevents {{}}\nhttp {{ {} }}\n",
                odd.http
            );
            write("/etc/nginx/nginx.conf", &main);
            run(&[]);
            if odd.expected == Err("fix that first") {
                write("/etc/nginx/later", "nonsense on;");
            }
            check(odd);
            write("/etc/nginx/later", "");
            run(&["-s", "stop"]);
            while Path::new("/run/nginx.pid").exists() {
                std::thread::yield_now();
            }
        }
    });
}

fn run(arguments: &[&str]) {
    let ended = Command::new("nginx").args(arguments).status().unwrap();
    assert!(ended.success());
}

fn check(odd: &Odd) {
    let before = below(Path::new("/etc/nginx"));
    let wanted = wanted(Mode::HostNginx);
    match (proxy::find(&wanted), odd.expected) {
        (Ok(found), Ok(address)) => {
            let found = found.unwrap();
            let installed = proxy::install(&wanted, &found, &mut Changes::new()).unwrap();
            assert_eq!(installed.address.to_string(), address, "{}", odd.http);
            let site = Site::plain(installed.address);
            site.wait_for("/cluster/", |response| response.head.contains("ours"));
            proxy::uninstall(&wanted, &mut Changes::new()).unwrap();
        }
        (Err(error), Err(expected)) => {
            let error = format!("{error:#}");
            assert!(error.contains(expected), "{error}");
        }
        (found, expected) => panic!("{found:?} instead of {expected:?}: {}", odd.http),
    }
    assert_eq!(below(Path::new("/etc/nginx")), before, "{}", odd.http);
}

#[test]
#[ignore = "slow; `cargo xtask deploy-matrix` runs it"]
fn note_lists_other_server_names() {
    run_on_machine(&nginx::PACKAGES, || {
        let names = "*.shop.example Grid.example blog.example";
        nginx::start(&format!("server {{ server_name {names}; }}"));
        let wanted = wanted(Mode::Auto);
        let found = proxy::find(&wanted).unwrap().unwrap();
        let notes = proxy::install(&wanted, &found, &mut Changes::dry())
            .unwrap()
            .notes;
        let is_listed = notes
            .iter()
            .any(|note| note.ends_with(": *.shop.example, blog.example"));
        assert!(is_listed, "{notes:?}");
    });
}

#[test]
#[ignore = "slow; `cargo xtask deploy-matrix` runs it"]
fn supported_proxy_is_preferred_on_shared_port() {
    run_on_machine(&nginx::PACKAGES, || {
        fs::write("/proc/self/comm", "tailscaled").unwrap();
        let _listener = TcpListener::bind("127.0.0.2:443").unwrap();
        nginx::start("server { listen 127.0.0.1:443; server_name grid.example; }");
        assert_eq!(find(&wanted(Mode::Auto)).mode, Mode::HostNginx);
        run(&["-s", "stop"]);
    });
}

#[test]
#[ignore = "slow; `cargo xtask deploy-matrix` runs it"]
fn missing_or_unsupported_web_server_is_reported() {
    run_on_machine(&nginx::PACKAGES, || {
        let rejection = |wanted: &Wanted| format!("{:#}", proxy::find(wanted).unwrap_err());
        assert!(rejection(&wanted(Mode::Auto)).contains("start nginx or Caddy"));
        assert!(rejection(&wanted(Mode::HostNginx)).contains("no nginx listens"));
        assert!(rejection(&wanted(Mode::DockerProxy)).contains("no container publishes"));

        fs::write("/proc/self/comm", "apache2").unwrap();
        let _listener = TcpListener::bind("0.0.0.0:80").unwrap();
        let error = rejection(&wanted(Mode::Auto));
        assert!(
            error.contains("apache2 (process 1) listens on port 80"),
            "{error}"
        );
        assert_eq!(proxy::find(&wanted(Mode::None)).unwrap(), None);
    });
}
