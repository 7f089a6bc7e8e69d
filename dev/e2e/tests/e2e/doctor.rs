//! `cluster doctor` against the real server, through a proxy that breaks one thing per test.
//!
//! An unreachable server is covered by `crates/cli/tests/cli/doctor.rs`.

mod fronts;
mod jobs;
mod proxy;

use std::process::{Command, Stdio};
use std::sync::Arc;

use anyhow::Result;
use tempfile::TempDir;
use testkit::{ApiClient, ServerProcess, ServerSetup, artifacts};

use crate::cluster::{self, KEY};
use proxy::Rules;

/// The client address that the test proxies put in `X-Forwarded-For`.
const CLIENT: &str = "198.51.100.4";

/// A server and its data directory.
struct Served {
    server: ServerProcess,
    data: TempDir,
}

fn serve(change: impl FnOnce(ServerSetup) -> ServerSetup) -> Result<Served> {
    let data = TempDir::with_prefix("cluster-test-")?;
    let server = change(cluster::setup(&data)?).start()?;
    Ok(Served { server, data })
}

/// The exit code and output of `cluster doctor`.
#[derive(Debug)]
struct Report {
    code: Option<i32>,
    stdout: String,
}

/// Runs `cluster doctor` in an empty directory.
fn doctor(host: &str, arguments: &[&str]) -> Result<Report> {
    doctor_with(host, arguments, &[])
}

/// Runs `cluster doctor` with extra environment variables.
fn doctor_with(host: &str, arguments: &[&str], environment: &[(&str, &str)]) -> Result<Report> {
    let directory = TempDir::new()?;
    let output = Command::new(artifacts::program("cluster")?)
        .args(["doctor", "--host", host])
        .args(arguments)
        .env_clear()
        .env("CLIENT_API_KEY", KEY)
        .envs(environment.iter().copied())
        .current_dir(directory.path())
        .stdin(Stdio::null())
        .output()?;
    assert_eq!(String::from_utf8(output.stderr)?, "");
    Ok(Report {
        code: output.status.code(),
        stdout: String::from_utf8(output.stdout)?,
    })
}

impl Report {
    /// Returns a check's verdict with its message, and its suggested fix (empty if none).
    #[track_caller]
    fn lines_of(&self, check: &str) -> (String, String) {
        let mut lines = self.stdout.lines();
        let is_its = |line: &&str| line.get(6..).is_some_and(|rest| rest.starts_with(check));
        let line = lines
            .find(is_its)
            .unwrap_or_else(|| panic!("{check}: {self:?}"));
        let fix = lines
            .next()
            .and_then(|next| next.trim().strip_prefix("Fix: "));
        let verdict = line.split(' ').next().unwrap_or_default();
        let seen = line[6 + check.len()..].trim();
        (
            format!("{verdict} {seen}"),
            fix.unwrap_or_default().to_owned(),
        )
    }

    /// Asserts exit code 1, and that `check` failed with this message and fix.
    #[track_caller]
    fn assert_fails(&self, check: &str, seen: &str, fix: &str) {
        assert_eq!(self.code, Some(1), "{self:?}");
        let (line, advice) = self.lines_of(check);
        assert_eq!(line, format!("fail {seen}"), "{self:?}");
        assert!(advice.contains(fix), "{fix}: {advice}");
    }

    /// Asserts exit code 0, and that `check` has this verdict and message and no fix.
    #[track_caller]
    fn assert_fine(&self, check: &str, seen: &str) {
        assert_eq!(self.code, Some(0), "{self:?}");
        let (line, fix) = self.lines_of(check);
        assert_eq!((line, fix), (seen.to_owned(), String::new()), "{self:?}");
    }

    fn failed(&self) -> Vec<&str> {
        let lines = self.stdout.lines();
        lines.filter(|line| line.starts_with("fail")).collect()
    }
}

/// Returns rules that imitate nginx with the recommended configuration.
fn good_proxy() -> Rules {
    Rules::of_requests(|head| head.append("X-Forwarded-For", CLIENT))
}

#[test]
fn healthy_server_only_warns_about_missing_workers() -> Result<()> {
    let served = serve(|setup| setup.env("BASE_PATH", "/grid"))?;
    let host = served.server.base();
    let invite = served.server.api().invite_url()?;
    let report = doctor(host, &["--invite", &invite])?;
    assert_eq!(report.code, Some(0), "{report:?}");
    let port = host.split([':', '/']).nth(4).unwrap();
    let lines: Vec<String> = report
        .stdout
        .lines()
        .map(|line| masked(line, &["answers in ", "its id ", "valid for "]))
        .collect();
    assert_eq!(
        lines,
        [
            &format!("ok    server      {host} answers in … ms"),
            "ok    clock       the server's agrees with this one",
            "ok    store       ready: jobs are accepted and stored",
            "ok    pages       they arrive as the server sends them",
            "ok    key         the server accepts it",
            "ok    signing key its id … matches",
            "ok    invite      it names the server's signing key, lets devices in, and is valid for … s",
            "ok    websocket   /ws/worker opens, and a ping comes back",
            &format!("ok    origin      pages of http://127.0.0.1:{port} may open it"),
            "ok    events      they arrive as they happen",
            "warn  workers     none is connected",
            "                  Fix: with an admin key, `cluster invite --qr` makes a link for devices to join by",
            "ok    proxy       none in between; the server sees this machine as 127.0.0.1, and ignores forged X-Forwarded-For headers",
            &format!(
                "ok    address     invites begin with {host}, which opens only on this machine; other devices need its network address, `cluster up --tunnel` or PUBLIC_URL"
            ),
            "13 checks: 12 ok, 1 warn",
        ]
    );
    Ok(())
}

/// Replaces the word after one of the `before` strings with `…`.
fn masked(line: &str, before: &[&str]) -> String {
    for word in before {
        if let Some((start, rest)) = line.split_once(word) {
            let rest = rest.split_once(' ').map_or("", |(_, rest)| rest);
            return format!("{start}{word}… {rest}");
        }
    }
    line.to_owned()
}

#[test]
fn findings_are_available_as_json() -> Result<()> {
    let served = serve(|setup| setup)?;
    let report = doctor(served.server.base(), &["--json", "--client-token", "wrong"])?;
    assert_eq!(report.code, Some(1));
    let json: serde_json::Value = serde_json::from_str(&report.stdout)?;
    assert_eq!(
        (&json["ok"], &json["host"]),
        (&false.into(), &served.server.base().into())
    );
    let checks = json["checks"].as_array().unwrap();
    let named = |name: &str| checks.iter().find(|check| check["name"] == name).unwrap();
    assert_eq!(named("key")["verdict"], "fail");
    assert!(
        named("key")["fix"]
            .as_str()
            .unwrap()
            .contains("CLIENT_API_KEY")
    );
    assert_eq!(named("websocket")["verdict"], "ok");
    assert_eq!(named("proxy")["verdict"], "skip");
    assert_eq!(checks.len(), 13);
    Ok(())
}

#[test]
fn missing_or_wrong_base_path_is_diagnosed() -> Result<()> {
    let based = serve(|setup| setup.env("BASE_PATH", "/grid"))?;
    let host = based.server.base();
    let root = host.trim_end_matches("/grid");
    let report = doctor(root, &[])?;
    report.assert_fails(
        "server",
        &format!("{root} answers, but not below /"),
        &format!("--host {host}"),
    );
    let plain = serve(|setup| setup)?;
    let root = plain.server.base();
    let report = doctor(&format!("{root}/grid"), &[])?;
    report.assert_fails(
        "server",
        &format!("{root} answers, but not below /grid/"),
        &format!("--host {root},"),
    );
    Ok(())
}

#[test]
fn missing_wrong_and_throttled_keys_are_distinguished() -> Result<()> {
    let served = serve(|setup| setup.env("TRUST_PROXY", "1"))?;
    let host = proxy::start(served.server.base(), good_proxy())?;
    let none = doctor(&host, &["--client-token", ""])?;
    // An empty flag means no key, with no fallback to the environment.
    none.assert_fails("key", "there is none", "export CLIENT_API_KEY");
    let wrong = doctor(&host, &["--client-token", "wrong"])?;
    wrong.assert_fails(
        "key",
        "the server does not accept it",
        "whoever runs the cluster gives you one",
    );
    let secrets = served.data.path().join("secrets.env");
    std::fs::write(&secrets, format!("CLIENT_API_KEY={KEY}\n"))?;
    let file = secrets.to_str().unwrap();
    let other = doctor(&host, &["--client-token", "wrong", "--env-file", file])?;
    other.assert_fails(
        "key",
        &format!("the server does not accept it, and {file} has another"),
        "export CLIENT_API_KEY=\"$(sed",
    );
    let guesser = ApiClient::new(&host, "guess");
    while guesser.get("/api/auth/check")?.status != 429 {}
    let throttled = doctor(&host, &[])?;
    throttled.assert_fails(
        "key",
        "this address has sent too many wrong keys (status 429)",
        "then use the right one",
    );
    Ok(())
}

#[test]
fn rate_limited_address_is_diagnosed() -> Result<()> {
    let served = serve(|setup| setup.env("TRUST_PROXY", "1").env("API_RATE_LIMIT_MAX", "1"))?;
    let host = proxy::start(served.server.base(), good_proxy())?;
    let report = doctor(&host, &[])?;
    report.assert_fails(
        "key",
        "this address is rate limited (status 429)",
        "API_RATE_LIMIT_MAX",
    );
    Ok(())
}

#[test]
fn stripped_authorization_header_is_diagnosed() -> Result<()> {
    let served = serve(|setup| setup)?;
    let rules = Rules::of_requests(|head| head.remove("Authorization"));
    let report = doctor(&proxy::start(served.server.base(), rules)?, &[])?;
    report.assert_fails(
        "key",
        "the key is good, but the Authorization header does not arrive as it was sent",
        "pass Authorization on",
    );
    Ok(())
}

#[test]
fn clock_skew_is_attributed_to_proxy_or_server() -> Result<()> {
    let served = serve(|setup| setup)?;
    let dated = Rules::of_responses(|head, _| head.set("Date", "Thu, 01 Jan 2015 00:00:00 GMT"));
    let report = doctor(&proxy::start(served.server.base(), dated)?, &[])?;
    assert_eq!(report.code, Some(0), "{report:?}");
    let (line, fix) = report.lines_of("clock");
    assert!(
        line.starts_with("warn the server's agrees with this one, but its responses are dated "),
        "{line}"
    );
    assert!(line.ends_with(" h behind it"), "{line}");
    assert_eq!(fix, "set the clock of the proxy in front (NTP)");

    let late = Rules::of_responses(|_, body| {
        if let Ok(mut health) = serde_json::from_slice::<serde_json::Value>(body)
            && health["now"].is_string()
        {
            health["now"] = "2015-01-01T00:00:00.000Z".into();
            *body = health.to_string().into_bytes();
        }
    });
    let report = doctor(&proxy::start(served.server.base(), late)?, &[])?;
    assert_eq!(report.code, Some(1), "{report:?}");
    let (line, fix) = report.lines_of("clock");
    assert!(
        line.ends_with(" h behind this one: invites seem to expire too early or too late"),
        "{line}"
    );
    assert!(fix.contains("the server's machine"), "{fix}");
    assert_eq!(report.failed().len(), 1, "{report:?}");
    Ok(())
}

#[test]
fn redirect_login_web_page_and_502_are_distinguished() -> Result<()> {
    let served = serve(|setup| setup)?;
    let base = served.server.base();
    let through = |response: &'static str| -> Result<(String, Report)> {
        let rules = Rules::responding(move |_| Some(response.to_owned()));
        let host = proxy::start(base, rules)?;
        let report = doctor(&host, &[])?;
        Ok((host, report))
    };
    let (_, page) = through(
        "HTTP/1.1 200 OK\r\ncontent-type: text/html\r\nconnection: close\r\n\r\n\
         <html><h1>Welcome to nginx!</h1></html>",
    )?;
    page.assert_fails(
        "server",
        "a web page (status 200) came instead of the server's response: <html><h1>Welcome to \
         nginx!</h1></html>",
        "let the proxy pass on all below it",
    );
    let (_, login) = through("HTTP/1.1 401 X\r\nconnection: close\r\n\r\n<html>Log in</html>")?;
    login.assert_fails(
        "server",
        "something in front of the server wants a login (status 401)",
        "without a login",
    );
    let (_, dead) = through("HTTP/1.1 502 X\r\nconnection: close\r\n\r\n<html>Bad Gateway</html>")?;
    dead.assert_fails(
        "server",
        "a proxy answers, but it does not reach the server (status 502)",
        "start the server",
    );
    let (_, elsewhere) = through(
        "HTTP/1.1 302 Found\r\nlocation: https://login.example/?next=x\r\nconnection: close\r\n\r\n",
    )?;
    elsewhere.assert_fails(
        "server",
        "the request is redirected to https://login.example/?next=x",
        "login page",
    );
    Ok(())
}

#[test]
fn https_redirect_suggests_the_https_host() -> Result<()> {
    let served = serve(|setup| setup)?;
    let rules = Rules {
        request: Arc::new(|head| {
            let path = head.first.split(' ').nth(1)?;
            let to = format!("https://{}{path}", head.get("host")?);
            Some(format!(
                "HTTP/1.1 308 X\r\nlocation: {to}\r\nconnection: close\r\n\r\n"
            ))
        }),
        ..Rules::none()
    };
    let host = proxy::start(served.server.base(), rules)?;
    let report = doctor(&host, &[])?;
    report.assert_fails(
        "server",
        "plain http is redirected to https",
        &format!("--host {}", host.replacen("http", "https", 1)),
    );
    Ok(())
}

#[test]
fn stripped_upgrade_header_is_diagnosed() -> Result<()> {
    let served = serve(|setup| setup.env("BASE_PATH", "/grid"))?;
    let strips = Rules::of_requests(|head| {
        head.remove("Upgrade");
        head.set("Connection", "close");
    });
    let report = doctor(&proxy::start(served.server.base(), strips)?, &[])?;
    report.assert_fails(
        "websocket",
        "the handshake arrives as a plain request: Upgrade, Connection or Sec-WebSocket-Protocol is \
         lost on the way",
        "proxy_set_header Upgrade $http_upgrade",
    );
    assert!(
        report.lines_of("origin").0.starts_with("skip"),
        "{report:?}"
    );
    assert_eq!(report.failed().len(), 1, "{report:?}");
    Ok(())
}

#[test]
fn websocket_broken_by_proxy_is_diagnosed() -> Result<()> {
    let served = serve(|setup| setup)?;
    let base = served.server.base();
    let nameless = Rules::of_responses(|head, _| head.remove("Sec-WebSocket-Protocol"));
    let report = doctor(&proxy::start(base, nameless)?, &[])?;
    report.assert_fails(
        "websocket",
        "it opens, but without the subprotocol cluster.v1",
        "Sec-WebSocket-Protocol",
    );
    let mute = Rules {
        passes_frames: false,
        ..Rules::none()
    };
    let report = doctor(&proxy::start(base, mute)?, &[])?;
    assert_eq!(report.code, Some(1), "{report:?}");
    let (line, fix) = report.lines_of("websocket");
    assert!(
        line.starts_with("fail it opens, but what is sent does not come back"),
        "{line}"
    );
    assert!(fix.contains("in both directions"), "{fix}");
    let page = Rules::responding(|path| {
        let response = "HTTP/1.1 404 X\r\nconnection: close\r\n\r\n<html>nothing here</html>";
        path.starts_with("/ws/").then(|| response.to_owned())
    });
    let report = doctor(&proxy::start(base, page)?, &[])?;
    report.assert_fails(
        "websocket",
        "something other than the server answers the handshake, with status 404",
        "pass /ws/worker on",
    );
    Ok(())
}

#[test]
fn rewritten_host_fails_only_origin_and_address_checks() -> Result<()> {
    let served = serve(|setup| setup)?;
    let rules = Rules::of_requests(|head| head.set("Host", "backend:8080"));
    let host = proxy::start(served.server.base(), rules)?;
    let report = doctor(&host, &[])?;
    report.assert_fails(
        "origin",
        &format!("the server rejects Origin {host} (403)"),
        &format!("ALLOWED_ORIGINS={host}"),
    );
    report.assert_fails(
        "address",
        &format!(
            "invites begin with http://backend:8080, which is not how clients reach it, {host}"
        ),
        "proxy_set_header Host $http_host",
    );
    assert!(
        report.lines_of("websocket").0.starts_with("ok"),
        "{report:?}"
    );
    assert_eq!(report.failed().len(), 2, "{report:?}");
    Ok(())
}

#[test]
fn trust_proxy_misconfigurations_are_diagnosed() -> Result<()> {
    let distrustful = serve(|setup| setup)?;
    let report = doctor(&proxy::start(distrustful.server.base(), good_proxy())?, &[])?;
    report.assert_fails(
        "proxy",
        "a proxy at 127.0.0.1 says that it serves 198.51.100.4, but is not trusted: all its clients \
         count as 127.0.0.1, which is exempt from rate limits",
        "set TRUST_PROXY=127.0.0.1, or to 1",
    );
    let trusting = serve(|setup| setup.env("TRUST_PROXY", "1"))?;
    let base = trusting.server.base();
    let report = doctor(&proxy::start(base, good_proxy())?, &[])?;
    report.assert_fine(
        "proxy",
        "ok one proxy is in front of the server, which counts this machine as 198.51.100.4 and ignores forged X-Forwarded-For headers",
    );
    let parrot = Rules::of_requests(|head| head.set("Via", "1.1 parrot"));
    let report = doctor(&proxy::start(base, parrot)?, &[])?;
    report.assert_fails(
        "proxy",
        "the proxy at 127.0.0.1 passes X-Forwarded-For on unchanged, and the server trusts it: \
         any client can spoof its address",
        "$proxy_add_x_forwarded_for",
    );
    let silent = Rules::of_requests(|head| head.remove("X-Forwarded-For"));
    let report = doctor(&proxy::start(base, silent)?, &[])?;
    report.assert_fails(
        "proxy",
        "a proxy at 127.0.0.1 does not forward the client address: all its clients count as 127.0.0.1",
        "$proxy_add_x_forwarded_for",
    );
    let second = Rules::of_requests(|head| head.append("X-Forwarded-For", "192.0.2.9"));
    let inner = proxy::start(base, second)?;
    let report = doctor(&proxy::start(&inner, good_proxy())?, &[])?;
    report.assert_fails(
        "proxy",
        "2 proxies are chained, but only one is trusted: all clients count as 192.0.2.9, which is the \
         outer one",
        "set TRUST_PROXY=127.0.0.1,192.0.2.9",
    );
    let direct = doctor(base, &[])?;
    assert_eq!(direct.code, Some(0), "{direct:?}");
    let (line, fix) = direct.lines_of("proxy");
    assert!(
        line.starts_with("warn asked on the server's own machine"),
        "{line}"
    );
    assert_eq!(fix, "set --host to the address that clients use");
    Ok(())
}

#[test]
fn trusted_proxy_networks_are_checked_per_hop() -> Result<()> {
    let served = serve(|setup| setup.env("TRUST_PROXY", "127.0.0.1,192.0.2.9"))?;
    let row = Rules::of_requests(|head| {
        head.append("X-Forwarded-For", CLIENT);
        head.append("X-Forwarded-For", "192.0.2.9");
    });
    let report = doctor(&proxy::start(served.server.base(), row)?, &[])?;
    report.assert_fine(
        "proxy",
        "ok 2 proxies are in front of the server, which counts this machine as 198.51.100.4 and ignores forged X-Forwarded-For headers",
    );
    let elsewhere = serve(|setup| setup.env("TRUST_PROXY", "10.0.0.0/8"))?;
    let report = doctor(&proxy::start(elsewhere.server.base(), good_proxy())?, &[])?;
    report.assert_fails(
        "proxy",
        "the proxy at 127.0.0.1 is in none of the networks of TRUST_PROXY",
        "add 127.0.0.1 to TRUST_PROXY",
    );
    Ok(())
}

#[test]
fn foreign_signing_key_is_detected_in_env_files_and_invites() -> Result<()> {
    let ours = serve(|setup| setup)?;
    let other_data = TempDir::new()?;
    let other = cluster::setup_with_own_key(&other_data)?.start()?;
    let host = ours.server.base();
    let own = ours.data.path().join("secrets.env");
    let report = doctor(host, &["--env-file", own.to_str().unwrap()])?;
    assert_eq!(report.code, Some(0), "{report:?}");
    let (line, _) = report.lines_of("signing key");
    assert!(
        line.ends_with(&format!("and {} has the same key", own.display())),
        "{line}"
    );

    let foreign = other_data.path().join("secrets.env");
    let report = doctor(host, &["--env-file", foreign.to_str().unwrap()])?;
    assert_eq!(report.code, Some(1), "{report:?}");
    let (line, fix) = report.lines_of("signing key");
    assert!(line.starts_with("fail the server signs with "), "{line}");
    assert!(
        line.ends_with(&format!("which is not the key in {}", foreign.display())),
        "{line}"
    );
    assert!(
        fix.contains("start the server again with that file"),
        "{fix}"
    );

    let invite = other.api().invite_url()?;
    let report = doctor(host, &["--invite", &invite])?;
    assert_eq!(report.code, Some(1), "{report:?}");
    let (line, _) = report.lines_of("invite");
    assert!(line.starts_with("fail it names the signing key "), "{line}");
    assert!(line.ends_with("workers refuse that"), "{line}");
    let replaced = ours.server.api().invite_url()?;
    ours.server.api().invite()?;
    let report = doctor(host, &["--invite", &replaced])?;
    report.assert_fails("invite", "it was replaced by a newer one", "cluster invite");
    let gone = format!("{host}/j/zzzzzzz");
    let report = doctor(host, &["--invite", &gone])?;
    report.assert_fails(
        "invite",
        "the server does not know this link",
        "cluster invite",
    );
    Ok(())
}
