//! Tests with unusual Caddyfiles. Anything that Caddy accepts must be parsed and preserved.

use std::fs;
use std::path::Path;
use std::process::{Command, Stdio};

use installer::changes::Changes;
use installer::proxy::{self, Mode};
use testkit::artifacts;
use testkit::machine::run_on_machine;
use testkit::process::OwnedProcess;

use crate::files::{below, write};
use crate::site::Site;
use crate::upstream::Upstream;
use crate::{UPSTREAM, find, wanted};

/// Caddyfiles, each with a part of the expected error, if any.
const ODD: [(&str, Option<&str>); 7] = [
    ("http://grid.example\n{\n\trespond hi\n}\n", None),
    (
        "http://shop.example\n{\n\trespond shop\n}\n\nhttp://grid.example\n{\n\trespond hi\n}\n",
        None,
    ),
    (
        "{\n\tadmin localhost:2019\n}\nhttp://grid.example\nrespond hi\n",
        None,
    ),
    (
        "(site) {\n\thttp://grid.example {\n\t\trespond hi\n\t}\n}\nimport site\n",
        Some("from a snippet"),
    ),
    (
        "(app) {\n\thandle /cluster/* {\n\t\trespond mine\n\t}\n}\nhttp://grid.example {\n\timport app\n}\n",
        Some("is taken by `handle /cluster/*"),
    ),
    (
        "http://grid.example {\n\timport app.conf\n}\n",
        Some("something else answers at http://grid.example/cluster/"),
    ),
    (
        "http://grid.example {\n\trespond \"{http.request.uuid} {uri}\"\n}\n",
        None,
    ),
];

fn start(caddyfile: &str) -> OwnedProcess {
    write("/etc/caddy/Caddyfile", caddyfile);
    let mut caddy = Command::new("caddy");
    caddy
        .args(["run", "--config", "/etc/caddy/Caddyfile"])
        .env("HOME", "/root")
        .stdout(Stdio::null())
        .stderr(fs::File::create("/var/log/caddy.log").unwrap());
    let caddy = OwnedProcess::spawn(&mut caddy).unwrap();
    site().wait_for("/", |response| response.status == 200);
    caddy
}

fn site() -> Site {
    Site::plain("127.0.0.1:80".parse().unwrap())
}

#[test]
#[ignore = "slow; `cargo xtask deploy-matrix` runs it"]
fn unusual_caddyfiles_are_configured_or_rejected() {
    run_on_machine(&["caddy"], || {
        let _upstream = Upstream::start(UPSTREAM);
        write("/etc/caddy/app.conf", "respond /cluster/* mine\n");
        check_all();
        let newer = artifacts::newer_caddy().unwrap();
        fs::copy(newer, "/usr/bin/caddy").unwrap();
        check_all();
    });
}

fn check_all() {
    for (caddyfile, expected_error) in ODD {
        let _caddy = start(caddyfile);
        check(caddyfile, expected_error);
    }
}

fn check(caddyfile: &str, expected_error: Option<&str>) {
    let before = below(Path::new("/etc/caddy"));
    let wanted = wanted(Mode::HostCaddy);
    match (proxy::find(&wanted), expected_error) {
        (Ok(found), None) => {
            proxy::install(&wanted, &found.unwrap(), &mut Changes::new()).unwrap();
            site().wait_for("/cluster/", |response| response.head.contains("ours"));
            proxy::uninstall(&wanted, &mut Changes::new()).unwrap();
        }
        (Err(error), Some(expected_error)) => {
            let error = format!("{error:#}");
            assert!(error.contains(expected_error), "{error}: {caddyfile}");
        }
        (found, _) => panic!("{found:?} instead of {expected_error:?}: {caddyfile}"),
    }
    assert_eq!(below(Path::new("/etc/caddy")), before, "{caddyfile}");
}

#[test]
#[ignore = "slow; `cargo xtask deploy-matrix` runs it"]
fn caddy_route_does_not_affect_other_host_names() {
    run_on_machine(&["caddy"], || {
        let _upstream = Upstream::start(UPSTREAM);
        let _caddy = start(
            "http://*.example {\n\t@shop host shop.example\n\thandle @shop {\n\t\trespond shop\n\t}\n}\n",
        );
        let wanted = wanted(Mode::Auto);
        proxy::install(&wanted, &find(&wanted), &mut Changes::new()).unwrap();
        site().wait_for("/cluster/", |response| response.head.contains("ours"));
        assert_eq!(site().called("shop.example").get("/cluster/x").body, "shop");
    });
}
