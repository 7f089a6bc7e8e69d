//! Tests of repeated runs and dry runs.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::Path;
use std::time::{Duration, Instant};

use installer::changes::Changes;
use installer::proxy::{self, Mode, Wanted};
use testkit::machine::run_on_machine;

use crate::files::below;
use crate::{find, nginx, wanted};

const SITE: &str = "server {\n    listen 80;\n    server_name grid.example;\n}\n";

#[test]
#[ignore = "slow; `cargo xtask deploy-matrix` runs it"]
fn domain_and_path_can_be_changed_within_a_site() {
    run_on_machine(&nginx::PACKAGES, || {
        nginx::start("server {\n    server_name grid.example shop.example;\n}\n");
        let before = below(Path::new("/etc/nginx"));
        let mut wanted = wanted(Mode::Auto);
        for (domain, path) in [
            ("grid.example", "/cluster/two"),
            ("grid.example", "/cluster"),
            ("shop.example", "/cluster"),
        ] {
            wanted.earlier = Some((wanted.domain, wanted.base_path));
            (wanted.domain, wanted.base_path) = (domain.into(), path.into());
            proxy::install(&wanted, &find(&wanted), &mut Changes::new()).unwrap();
            let text = fs::read_to_string("/etc/nginx/sites-available/shop").unwrap();
            assert_eq!(text.matches("# BEGIN").count(), 1, "{text}");
        }
        proxy::uninstall(&wanted, &mut Changes::new()).unwrap();
        assert_eq!(below(Path::new("/etc/nginx")), before);
    });
}

#[test]
fn base_path_of_another_installation_is_rejected() {
    run_on_machine(&nginx::PACKAGES, || {
        nginx::start(SITE);
        let first = wanted(Mode::Auto);
        proxy::install(&first, &find(&first), &mut Changes::new()).unwrap();
        let with_first = below(Path::new("/etc/nginx"));
        let second = Wanted {
            upstream: "127.0.0.1:18081".parse().unwrap(),
            ..first.clone()
        };
        let rejection = proxy::find(&second).unwrap_err().to_string();
        assert!(
            rejection.contains(
                "belongs to another installation, whose server listens at 127.0.0.1:18080"
            ),
            "{rejection}"
        );
        assert_eq!(below(Path::new("/etc/nginx")), with_first);
        // The installation that owns the path may move to another port.
        let earlier = Some((first.domain, first.base_path));
        find(&Wanted { earlier, ..second });
    });
}

#[test]
#[ignore = "slow; `cargo xtask deploy-matrix` runs it"]
fn file_included_through_two_symlinks_is_edited_once() {
    run_on_machine(&nginx::PACKAGES, || {
        fs::create_dir_all("/etc/nginx/sites-enabled").unwrap();
        symlink("../sites-available/shop", "/etc/nginx/sites-enabled/again").unwrap();
        nginx::start(SITE);
        let before = below(Path::new("/etc/nginx"));
        let wanted = wanted(Mode::Auto);
        proxy::install(&wanted, &find(&wanted), &mut Changes::new()).unwrap();
        let mut again = Changes::new();
        proxy::install(&wanted, &find(&wanted), &mut again).unwrap();
        assert_eq!(again.kept(), Vec::<String>::new());
        proxy::uninstall(&wanted, &mut Changes::new()).unwrap();
        assert_eq!(below(Path::new("/etc/nginx")), before);
    });
}

#[test]
#[ignore = "slow; `cargo xtask deploy-matrix` runs it"]
fn dry_run_does_not_wait_for_nginx_reload() {
    run_on_machine(&nginx::PACKAGES, || {
        nginx::start(SITE);
        let wanted = wanted(Mode::Auto);
        let found = find(&wanted);
        let start = Instant::now();
        proxy::install(&wanted, &found, &mut Changes::dry()).unwrap();
        assert!(start.elapsed() < Duration::from_secs(5));
    });
}
