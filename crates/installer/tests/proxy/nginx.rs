use std::fs;
use std::net::SocketAddr;
use std::path::Path;
use std::process::Command;

use installer::changes::Changes;
use installer::proxy::{self, Mode};
use testkit::machine::run_on_machine;

use crate::files::{below, write};
use crate::site::{CERTIFICATE, DOMAIN, KEY, PAGE, Site};
use crate::upstream::Upstream;
use crate::{UPSTREAM, find, wanted};

pub(crate) const PACKAGES: [&str; 2] = ["nginx", "nginx-common"];

/// Returns a site with settings that could interfere with ours: locations by file extension, headers and error pages.
pub(crate) fn shop() -> String {
    format!(
        r#"server {{
    listen 80;
    listen [::]:80;
    server_name {DOMAIN};
    return 301 https://$host$request_uri;
}}
server {{
    listen 443 ssl;
    listen [::]:443 ssl;
    server_name {DOMAIN};
    ssl_certificate {CERTIFICATE};
    ssl_certificate_key {KEY};
    root /srv/shop;
    add_header Content-Security-Policy "default-src 'self'" always;
    expires 30d;
    error_page 503 /sorry.html;
    proxy_intercept_errors on;
    access_log /var/log/nginx/shop.log;
    location ~* \.(css|js)$ {{ expires 30d; }}
    location / {{ try_files $uri $uri/ =404; }}
}}
"#
    )
}

/// Starts nginx with a site.
pub(crate) fn start(site: &str) {
    write("/srv/shop/index.html", PAGE);
    fs::remove_file("/etc/nginx/sites-enabled/default").ok();
    write("/etc/nginx/sites-available/shop", site);
    let link = Path::new("/etc/nginx/sites-enabled/shop");
    fs::create_dir_all(link.parent().unwrap()).unwrap();
    std::os::unix::fs::symlink("../sites-available/shop", link).unwrap();
    assert!(Command::new("nginx").status().unwrap().success());
}

#[test]
fn nginx_proxies_base_path_without_disturbing_the_site() {
    run_on_machine(&PACKAGES, || {
        let site = Site::with_tls();
        start(&shop());
        let before = below(Path::new("/etc/nginx"));
        let visit = site.visit(false);
        let upstream = Upstream::start(UPSTREAM);

        let wanted = wanted(Mode::Auto);
        let found = find(&wanted);
        assert_eq!((found.mode, &*found.trust_proxy), (Mode::HostNginx, "1"));
        assert!(
            found.name.ends_with(", /etc/nginx/sites-enabled/shop"),
            "{}",
            found.name
        );
        assert_eq!(
            below(Path::new("/etc/nginx")),
            before,
            "`find` must not change any file"
        );

        let installed = proxy::install(&wanted, &found, &mut Changes::new()).unwrap();
        let expected: SocketAddr = "127.0.0.1:443".parse().unwrap();
        assert_eq!((installed.address, installed.is_tls), (expected, true));
        site.check_proxying(&upstream);
        let log = fs::read_to_string("/var/log/nginx/shop.log").unwrap();
        assert!(log.contains("GET / ") && !log.contains("SECRET"));

        let mut again = Changes::new();
        proxy::install(&wanted, &find(&wanted), &mut again).unwrap();
        assert_eq!(again.kept(), Vec::<String>::new());

        proxy::uninstall(&wanted, &mut Changes::new()).unwrap();
        assert_eq!(below(Path::new("/etc/nginx")), before);
        site.wait_for("/cluster/", |response| response.status == 404);
        visit.end();
    });
}
