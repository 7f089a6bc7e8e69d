//! Rollback tests: a failure between the first change and the last check is undone without affecting the site.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::Command;

use installer::changes::Changes;
use installer::proxy::{self, Mode};
use testkit::machine::run_on_machine;

use crate::files::{below, write};
use crate::site::Site;
use crate::{caddy, docker, find, nginx, wanted};

/// Replaces a program with a wrapper that fails when it gets `argument`.
fn break_program(path: &str, argument: &str) {
    let real = format!("{path}.real");
    fs::copy(path, &real).unwrap();
    fs::remove_file(path).unwrap();
    let script = format!(
        "#!/bin/sh\nfor word; do [ \"$word\" != {argument} ] || {{ echo no {argument} today; exit 1; }}; done\n\
         exec {real} \"$@\"\n"
    );
    write(path, &script);
    fs::set_permissions(path, fs::Permissions::from_mode(0o755)).unwrap();
}

/// Asserts that installing fails with `words` in the error, and that the rollback restores all files.
fn check_fails(site: &Site, directory: &str, words: &str) {
    let before = below(Path::new(directory));
    // Nothing is reloaded, so no connection may be cut.
    let visit = site.visit(false);
    let wanted = wanted(Mode::Auto);
    let mut changes = Changes::new();
    let error = proxy::install(&wanted, &find(&wanted), &mut changes).unwrap_err();
    assert!(format!("{error:#}").contains(words), "{error:#}");
    assert_eq!(changes.undo(), Vec::<String>::new());
    assert_eq!(below(Path::new(directory)), before);
    visit.end();
}

#[test]
fn failed_nginx_config_check_rolls_back() {
    run_on_machine(&nginx::PACKAGES, || {
        let site = Site::with_tls();
        nginx::start(&nginx::shop());
        break_program("/usr/sbin/nginx", "-t");
        check_fails(
            &site,
            "/etc/nginx",
            "does not accept its changed configuration",
        );
    });
}

#[test]
#[ignore = "slow; `cargo xtask deploy-matrix` runs it"]
fn failed_caddy_reload_rolls_back() {
    run_on_machine(&["caddy"], || {
        let site = Site::with_tls();
        let _caddy = caddy::start(&caddy::shop());
        site.wait_for("/", |response| response.status == 200);
        break_program("/usr/bin/caddy", "reload");
        check_fails(&site, "/etc/caddy", "no reload today");
    });
}

#[test]
fn location_with_dead_upstream_can_be_rolled_back() {
    run_on_machine(&nginx::PACKAGES, || {
        let site = Site::with_tls();
        nginx::start(&nginx::shop());
        let before = below(Path::new("/etc/nginx"));
        let visit = site.visit(false);
        let wanted = wanted(Mode::Auto);
        let mut changes = Changes::new();
        proxy::install(&wanted, &find(&wanted), &mut changes).unwrap();
        // No server listens there.
        site.wait_for("/cluster/", |response| response.status == 502);
        assert_eq!(changes.undo(), Vec::<String>::new());
        site.wait_for("/cluster/", |response| response.status == 404);
        assert_eq!(below(Path::new("/etc/nginx")), before);
        visit.end();
    });
}

#[test]
#[ignore = "slow; `cargo xtask deploy-matrix` runs it"]
fn stale_file_mount_error_suggests_container_restart() {
    run_on_machine(&["caddy"], || {
        let site = docker::site();
        docker::start_caddy();
        site.wait_for("/", |response| response.status == 200);
        // Replace the file with a new inode, as many editors do.
        let replace = "cp Caddyfile new; mv new Caddyfile";
        let mut shell = Command::new("sh");
        let replaced = shell
            .args(["-c", replace])
            .current_dir("/srv/edge")
            .status();
        assert!(replaced.unwrap().success());
        check_fails(&site, "/srv/edge", "docker restart edge");
    });
}
