//! `cluster doctor` behind real web servers and a real proxy in common configurations: its diagnosis, and
//! that its fix works.
//!
//! Each runs on an isolated machine where `grid.test` resolves to that machine.

use std::net::{Ipv4Addr, TcpStream};
use std::process::{Command, Stdio};
use std::time::Duration;
use std::{fs, thread};

use testkit::machine::run_on_machine;
use testkit::process::OwnedProcess;

use super::{Report, Served, doctor, doctor_with, serve};

const NAME: &str = "grid.test";
const PORT: u16 = 8000;
const NGINX: [&str; 2] = ["nginx", "nginx-common"];
/// The proxy directives that every nginx location needs.
const FORWARDED: &str = "proxy_http_version 1.1; proxy_set_header Host $http_host; proxy_set_header \
     X-Forwarded-For $remote_addr; proxy_set_header X-Forwarded-Proto $scheme; proxy_set_header Upgrade \
     $http_upgrade; proxy_set_header Connection upgrade;";

/// Makes [`NAME`] resolve to loopback on the test machine.
fn name_machine() {
    let hosts = format!("127.0.0.1 localhost {NAME} www.{NAME}\n");
    fs::write("/etc/hosts", hosts).unwrap();
}

/// Waits until the port is open, or closed.
fn wait_for(port: u16, is_open: bool) {
    for _ in 0..200 {
        if TcpStream::connect((Ipv4Addr::LOCALHOST, port)).is_ok() == is_open {
            return;
        }
        thread::sleep(Duration::from_millis(50));
    }
    panic!("port {port} never got to open = {is_open}");
}

fn start(program: &str, arguments: &[&str], port: u16) -> OwnedProcess {
    // The worker processes of a killed nginx keep its socket open for a moment.
    wait_for(port, false);
    let mut command = Command::new(program);
    let log = fs::File::create("/var/log/front.log").unwrap();
    command
        .args(arguments)
        .env("HOME", "/root")
        .stdin(Stdio::null())
        .stdout(log.try_clone().unwrap())
        .stderr(log);
    let started = OwnedProcess::spawn(&mut command).unwrap();
    wait_for(port, true);
    started
}

/// Starts nginx with `lines` in its server block.
fn nginx(listen: &str, lines: &str) -> OwnedProcess {
    let text = format!(
        "events {{}}\nhttp {{\n include /etc/nginx/mime.types;\n access_log off;\n server {{\n  listen {listen};\n  \
         {lines}\n }}\n}}\n"
    );
    fs::write("/etc/nginx/nginx.conf", text).unwrap();
    start("nginx", &["-g", "daemon off;"], PORT)
}

/// Returns an nginx location that proxies `path` to the server. `end` is the URI part of `proxy_pass`.
fn passing(served: &Served, path: &str, end: &str, more: &str) -> String {
    let server = served.server.address().unwrap();
    format!("location {path} {{ proxy_pass http://{server}{end}; {FORWARDED} {more} }}")
}

fn host(path: &str) -> String {
    format!("http://{NAME}:{PORT}{path}")
}

#[track_caller]
fn assert_no_failures(report: &Report) {
    assert_eq!(report.failed(), Vec::<&str>::new(), "{report:?}");
}

#[test]
fn nginx_stripping_base_path_is_diagnosed_and_fix_works() {
    run_on_machine(&NGINX, || {
        name_machine();
        let trusting = |setup: testkit::ServerSetup| setup.env("TRUST_PROXY", "1");
        let based = serve(|setup| trusting(setup).env("BASE_PATH", "/grid")).unwrap();
        let plain = serve(trusting).unwrap();
        let listen = PORT.to_string();
        {
            let _front = nginx(&listen, &passing(&based, "/grid/", "/", ""));
            let report = doctor(&host("/grid"), &[]).unwrap();
            report.assert_fails(
                "server",
                "a proxy takes /grid off the path, below which the server is (BASE_PATH)",
                "`proxy_pass http://ADDRESS;` without a slash",
            );
        }
        {
            let _front = nginx(&listen, &passing(&based, "/grid/", "", ""));
            assert_no_failures(&doctor(&host("/grid"), &[]).unwrap());
        }
        let _front = nginx(&listen, &passing(&plain, "/grid/", "/", ""));
        let report = doctor(&host("/grid"), &[]).unwrap();
        let (_, fix) = report.lines_of("address");
        assert!(
            fix.starts_with("set BASE_PATH=/grid on the server"),
            "{report:?}"
        );
    });
}

#[test]
fn nginx_altering_pages_or_buffering_events_is_diagnosed() {
    run_on_machine(&NGINX, || {
        name_machine();
        let served = serve(|setup| setup.env("TRUST_PROXY", "1")).unwrap();
        let cases = [
            (
                "expires 30d;",
                "",
                "pages",
                "fail a proxy sets their cache lifetime",
                "expires off;",
            ),
            (
                "add_header Content-Security-Policy \"default-src 'self'\" always;",
                "",
                "pages",
                "fail a proxy adds a Content-Security-Policy",
                "add_header X-Site \"\";",
            ),
            (
                "",
                "sub_filter const let; sub_filter_types *; sub_filter_once off;",
                "pages",
                "fail a proxy changes ",
                "",
            ),
            (
                "",
                "proxy_ignore_headers X-Accel-Buffering; gzip on; gzip_proxied any; gzip_types *;",
                "events",
                "warn they are buffered",
                "proxy_buffering off;",
            ),
        ];
        for (site, location, check, seen, remedy) in cases {
            let lines = |more: &str| format!("{site} {}", passing(&served, "/", "", more));
            {
                let _front = nginx(&PORT.to_string(), &lines(location));
                let report = doctor(&host(""), &[]).unwrap();
                let (line, fix) = report.lines_of(check);
                assert!(line.starts_with(seen), "{report:?}");
                assert!(fix.contains(remedy), "{remedy}: {fix}");
            }
            if !remedy.is_empty() {
                let _front = nginx(&PORT.to_string(), &lines(&format!("{location} {remedy}")));
                let report = doctor(&host(""), &[]).unwrap();
                assert!(report.lines_of(check).0.starts_with("ok"), "{report:?}");
            }
        }
    });
}

#[test]
fn nginx_basic_auth_is_diagnosed_and_url_credentials_work() {
    run_on_machine(&NGINX, || {
        name_machine();
        let served = serve(|setup| setup.env("TRUST_PROXY", "1")).unwrap();
        fs::write("/etc/nginx/people", "ada:{PLAIN}secret\n").unwrap();
        let login = "auth_basic cluster; auth_basic_user_file /etc/nginx/people;";
        let _front = nginx(&PORT.to_string(), &passing(&served, "/", "", login));
        let report = doctor(&host(""), &[]).unwrap();
        report.assert_fails(
            "server",
            "something in front of the server wants a login (status 401)",
            "--host http://NAME:PASSWORD@grid.test:8000",
        );
        let with_login = |login: &str| host("").replace("://", &format!("://{login}@"));
        assert_no_failures(&doctor(&with_login("ada:secret"), &[]).unwrap());
        let wrong = doctor(&with_login("ada:wrong"), &[]).unwrap();
        assert!(
            wrong
                .lines_of("server")
                .0
                .contains("does not accept the login")
        );
    });
}

#[test]
fn private_ca_works_once_trusted_including_via_http_redirect() {
    run_on_machine(&NGINX, || {
        name_machine();
        let served = serve(|setup| setup.env("TRUST_PROXY", "1")).unwrap();
        make_certificate();
        let tls = "ssl_certificate /etc/nginx/grid.pem; ssl_certificate_key /etc/nginx/grid.key;";
        let lines = format!(
            "{tls} {}\n }}\n server {{\n  listen 80;\n  return 301 https://$host:{PORT}$request_uri;",
            passing(&served, "/", "", "")
        );
        let _front = nginx(&format!("{PORT} ssl"), &lines);
        let secure = host("").replace("http://", "https://");
        let report = doctor(&secure, &[]).unwrap();
        report.assert_fails(
            "server",
            "its certificate is not signed by a certificate authority (CA) that this machine trusts",
            "SSL_CERT_FILE",
        );
        let trusts = [("SSL_CERT_FILE", "/etc/nginx/authority.pem")];
        assert_no_failures(&doctor_with(&secure, &[], &trusts).unwrap());
        let mut command = Command::new(testkit::artifacts::program("cluster").unwrap());
        let listed = command
            .args(["workers", "--json", "--host", &format!("http://{NAME}")])
            .env_clear()
            .envs(trusts)
            .env("CLIENT_API_KEY", crate::cluster::KEY)
            .output()
            .unwrap();
        assert!(listed.status.success(), "{listed:?}");
    });
}

/// Creates a private CA and a certificate signed by it.
fn make_certificate() {
    let script = format!(
        "cd /etc/nginx; openssl req -x509 -newkey rsa:2048 -nodes -days 9 -subj /CN=Authority -keyout authority.key \
         -out authority.pem -addext basicConstraints=critical,CA:TRUE; openssl req -newkey rsa:2048 -nodes -subj \
         /CN={NAME} -keyout grid.key -out grid.csr; printf 'subjectAltName=DNS:{NAME}\\n' > names; openssl x509 -req \
         -in grid.csr -CA authority.pem -CAkey authority.key -CAcreateserial -days 9 -extfile names -out grid.pem"
    );
    let made = Command::new("sh").args(["-ec", &script]).output().unwrap();
    assert!(made.status.success(), "{made:?}");
}

#[test]
fn caddy_stripping_base_path_is_diagnosed_and_fix_works() {
    run_on_machine(&["caddy"], || {
        name_machine();
        let based = serve(|setup| setup.env("BASE_PATH", "/grid").env("TRUST_PROXY", "1")).unwrap();
        let server = based.server.address().unwrap();
        let caddy = |directive: &str| {
            let text = format!(
                "{{\n admin off\n}}\nhttp://{NAME}:{PORT} {{\n {directive} /grid/* {{\n  reverse_proxy {server}\n }}\n}}\n"
            );
            fs::write("/etc/Caddyfile", text).unwrap();
            start(
                "caddy",
                &[
                    "run",
                    "--config",
                    "/etc/Caddyfile",
                    "--adapter",
                    "caddyfile",
                ],
                PORT,
            )
        };
        {
            let _front = caddy("handle_path");
            let report = doctor(&host("/grid"), &[]).unwrap();
            let words = "a proxy takes /grid off the path, below which the server is (BASE_PATH)";
            report.assert_fails("server", words, "`handle` instead of `handle_path`");
        }
        let _front = caddy("handle");
        assert_no_failures(&doctor(&host("/grid"), &[]).unwrap());
    });
}

const SQUID_PACKAGES: [&str; 7] = [
    "squid",
    "squid-common",
    "squid-langpack",
    "libecap3",
    "libltdl7",
    "libnetfilter-conntrack3",
    "libnfnetlink0",
];

/// The configuration of a corporate forward proxy, with Squid's default access rules.
const SQUID: &str = "\
http_port 127.0.0.1:3128
acl SSL_ports port 443
acl CONNECT method CONNECT
http_access deny CONNECT !SSL_ports
http_access allow localhost
http_access deny all
cache deny all
pid_filename none
cache_log /var/log/squid.log
access_log none
visible_hostname proxy.test
";

#[test]
fn squid_blocking_websocket_tunnel_is_diagnosed() {
    run_on_machine(&SQUID_PACKAGES, || {
        name_machine();
        let served = serve(|setup| setup).unwrap();
        let port = served.server.address().unwrap().port();
        let host = format!("http://{NAME}:{port}");
        fs::write("/etc/squid.conf", SQUID).unwrap();
        let _proxy = start("squid", &["-N", "-f", "/etc/squid.conf"], 3128);
        let named = [("HTTP_PROXY", "http://127.0.0.1:3128")];
        let report = doctor_with(&host, &["--allow-plain-http"], &named).unwrap();
        let (line, fix) = report.lines_of("websocket");
        assert!(
            line.starts_with(&format!(
                "fail the proxy 127.0.0.1:3128, which HTTP_PROXY names, opens no tunnel to {NAME}:{port} (status 403)"
            )),
            "{report:?}"
        );
        assert!(fix.contains(&format!("export NO_PROXY={NAME}")), "{fix}");
        assert_eq!(report.failed().len(), 1, "{report:?}");
        let [name, value] = ["NO_PROXY", "localhost, grid.test"];
        assert_no_failures(&doctor_with(&host, &[], &[named[0], (name, value)]).unwrap());
        let dead = [("HTTP_PROXY", "http://127.0.0.1:3129")];
        let report = doctor_with(&host, &[], &dead).unwrap();
        report.assert_fails(
            "server",
            "nothing listens at the proxy 127.0.0.1:3129, which HTTP_PROXY names",
            &format!("export NO_PROXY={NAME}"),
        );
        let here = format!("http://127.0.0.1:{port}");
        assert_no_failures(&doctor_with(&here, &[], &dead).unwrap());
    });
}
