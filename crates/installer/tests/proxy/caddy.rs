use std::fs;
use std::path::Path;
use std::process::{Command, Stdio};

use installer::changes::Changes;
use installer::proxy::{self, Mode};
use testkit::machine::run_on_machine;
use testkit::process::OwnedProcess;

use crate::files::{below, write};
use crate::site::{CERTIFICATE, DOMAIN, KEY, PAGE, Site};
use crate::upstream::Upstream;
use crate::{UPSTREAM, find, wanted};

/// Returns a single-page site that rewrites unknown paths to its index and writes an access log.
pub(crate) fn shop() -> String {
    format!(
        r#"(common) {{
	header Content-Security-Policy "default-src 'self'"
	encode gzip
}}

{{$NAME}} {{
	import common
	tls {CERTIFICATE} {KEY}
	root * /srv/shop
	log {{
		output file /var/log/shop.log
	}}
	handle /cart* {{
		respond "an empty cart"
	}}
	try_files {{path}} /index.html
	file_server
}}
"#
    )
}

/// Starts Caddy with the site in an imported file. Dropping the result stops Caddy.
pub(crate) fn start(site: &str) -> OwnedProcess {
    write("/srv/shop/index.html", PAGE);
    write(
        "/etc/caddy/Caddyfile",
        "{\n\tadmin localhost:2019\n}\nimport sites/*\n",
    );
    write("/etc/caddy/sites/shop", site);
    let log = fs::File::create("/var/log/caddy.log").unwrap();
    let mut caddy = Command::new("caddy");
    caddy
        .args(["run", "--config", "/etc/caddy/Caddyfile"])
        .env("HOME", "/root")
        .env("NAME", DOMAIN)
        .stdout(Stdio::null())
        .stderr(log);
    OwnedProcess::spawn(&mut caddy).unwrap()
}

#[test]
fn caddy_proxies_base_path_without_disturbing_the_site() {
    run_on_machine(&["caddy"], || {
        let site = Site::with_tls();
        let _caddy = start(&shop());
        let before = below(Path::new("/etc/caddy"));
        let visit = site.visit(true);
        let upstream = Upstream::start(UPSTREAM);

        let wanted = wanted(Mode::Auto);
        let found = find(&wanted);
        assert_eq!((found.mode, &*found.trust_proxy), (Mode::HostCaddy, "1"));
        assert!(
            found.name.ends_with(", /etc/caddy/sites/shop"),
            "{}",
            found.name
        );

        let installed = proxy::install(&wanted, &found, &mut Changes::new()).unwrap();
        assert_eq!(installed.address, "127.0.0.1:443".parse().unwrap());
        assert!(
            installed.notes[0].contains("closes all worker WebSockets"),
            "{:?}",
            installed.notes
        );
        site.check_proxying(&upstream);
        let log = fs::read_to_string("/var/log/shop.log").unwrap();
        assert!(log.contains(r#""uri":"/""#) && !log.contains("SECRET"));

        let mut again = Changes::new();
        proxy::install(&wanted, &find(&wanted), &mut again).unwrap();
        assert_eq!(again.kept(), Vec::<String>::new());

        proxy::uninstall(&wanted, &mut Changes::new()).unwrap();
        assert_eq!(below(Path::new("/etc/caddy")), before);
        site.wait_for("/cluster/", |response| response.body == PAGE);
        visit.end();
    });
}
