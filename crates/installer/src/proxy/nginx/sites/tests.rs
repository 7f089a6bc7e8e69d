use super::*;

fn files(texts: &[(&str, &str)]) -> Files {
    let main = PathBuf::from("/etc/nginx/nginx.conf");
    let texts = texts
        .iter()
        .map(|(name, text)| (Path::new("/etc/nginx").join(name), text.as_bytes().to_vec()))
        .collect();
    Files::new(main, &texts)
}

/// Parses the sites of a configuration whose `http` block has this text.
fn sites(http: &str) -> Vec<Site> {
    files(&[("nginx.conf", &format!("events {{}}\nhttp {{\n{http}\n}}"))]).sites()
}

/// Asserts which blocks serve grid.example, each written as `line@socket`.
#[track_caller]
fn assert_serves(http: &str, expected: &str) {
    let sites = sites(http);
    let all = serving_sites(&sites, "grid.example");
    let shown: Vec<String> = all
        .iter()
        .map(|it| format!("{}@{}", it.site.line, it.listen.address))
        .collect();
    assert_eq!(shown.join(" "), expected, "{http}");
}

#[test]
fn https_block_is_preferred_over_http() {
    assert_serves(
        "server { listen 80; listen [::]:80; server_name grid.example; return 301 https://$host$request_uri; }
         server { listen [::]:443 ssl ipv6only=on; listen 443 ssl; server_name grid.example www.grid.example; }",
        "4@0.0.0.0:443 4@[::]:443",
    );
    assert_serves("server { server_name GRID.example; }", "3@0.0.0.0:80");
}

#[test]
fn each_socket_may_have_a_block_of_its_own() {
    assert_serves(
        "server { listen 443 ssl; server_name grid.example; }
         server { listen [::]:443 ssl; server_name grid.example; }
         server { listen [::]:443 ssl; server_name grid.example; } # nginx ignores this one",
        "3@0.0.0.0:443 4@[::]:443",
    );
}

#[test]
fn ipv6_only_block_is_selected() {
    assert_serves(
        "server { listen [::]:80; server_name grid.example; }",
        "3@[::]:80",
    );
    assert_serves(
        "server { listen [2001:db8::1]:443 ssl; server_name grid.example; }",
        "3@[2001:db8::1]:443",
    );
}

#[test]
fn the_best_name_wins_as_in_nginx() {
    let others = "server { listen 80 default_server; server_name _; }
         server { listen 80; server_name ~^gr.d\\.example$; }
         server { listen 80; server_name grid.*; }
         server { listen 80; server_name *.example; }";
    assert_serves(others, "6@0.0.0.0:80");
    let exact = format!("{others}\nserver {{ listen 80; server_name .grid.example; }}");
    assert_serves(&exact, "7@0.0.0.0:80");
    let without = others.replace("*.example", "*.grid.example");
    assert_serves(&without, "5@0.0.0.0:80");
    let pattern = without.replace("grid.*", "x");
    assert_serves(&pattern, "4@0.0.0.0:80");
}

#[test]
fn catch_all_block_matches_but_other_domain_does_not() {
    assert_serves(
        "server { listen 80 default_server; root /var/www; }",
        "3@0.0.0.0:80",
    );
    assert_serves("server { listen 80; server_name shop.example; }", "");
    assert_serves(
        "server { listen 80; server_name shop.example; }
         server { listen 80 default_server; server_name _; }",
        "4@0.0.0.0:80",
    );
}

#[test]
fn rejecting_default_server_is_skipped() {
    assert_serves(
        "server { listen 443 ssl default_server; ssl_reject_handshake on; }
         server { listen 80 default_server; }",
        "4@0.0.0.0:80",
    );
    assert_serves(
        "server { listen 443 ssl default_server; return 444; }
         server { listen 80; server_name grid.example; }",
        "4@0.0.0.0:80",
    );
}

#[test]
fn server_level_return_is_detected() {
    let sites = sites(
        "server { server_name grid.example; return 301 https://www.grid.example$request_uri; }",
    );
    let found = serving_sites(&sites, "grid.example");
    let why = found[0].site.rejected_by.as_deref();
    assert_eq!(why, Some("return 301 https://www.grid.example$request_uri"));
}

#[test]
fn included_files_are_read_where_they_are_included() {
    let files = files(&[
        (
            "nginx.conf",
            "http { include conf.d/*.conf; include /etc/nginx/sites-enabled/*; }",
        ),
        (
            "conf.d/a.conf",
            "server { include snippets/names; include snippets/tls.conf; }",
        ),
        ("conf.d/.hidden.conf", "server { server_name hidden; }"),
        ("conf.d/deep/b.conf", "server { server_name deep; }"),
        ("conf.d/c.disabled", "server { server_name disabled; }"),
        ("sites-enabled/shop", "server { server_name shop; }"),
        (
            "snippets/names",
            "server_name grid.example;\nlocation /cluster/ws { }",
        ),
        ("snippets/tls.conf", "listen 443 ssl;"),
        ("stream.conf", "stream { server { listen 443; } }"),
    ]);
    let sites = files.sites();
    assert_eq!(sites.len(), 2);
    let found = serving_sites(&sites, "grid.example");
    assert_eq!(found[0].site.file, Path::new("/etc/nginx/conf.d/a.conf"));
    assert!(found[0].listen.is_tls);
    assert_eq!(
        found[0].site.taken("/cluster").unwrap(),
        "location /cluster/ws (/etc/nginx/snippets/names:2)"
    );
}

#[test]
fn locations_under_base_path_are_conflicts() {
    let taken = |location: &str, base: &str| {
        let sites = sites(&format!("server {{ {location} }}"));
        sites[0].taken(base).is_some()
    };
    for location in [
        "location /cluster { }",
        "location = /cluster { }",
        "location ^~ /cluster/ { }",
        "location /cluster/api/ { }",
        "location =/cluster/ { }",
        "location ~ ^/cluster/(.*)$ { }",
        "location ~ ^/(cluster|api)/ { }",
        "location ~* \"^/Cluster\" { }",
        "location / { location /cluster/ { } }",
    ] {
        assert!(taken(location, "/cluster"), "{location}");
    }
    for location in [
        "location / { }",
        "location /clusters { }",
        "location /a/cluster { }",
        "location ~ \\.php$ { }",
        "location @cluster { }",
        "",
    ] {
        assert!(!taken(location, "/cluster"), "{location}");
    }
    assert!(taken("location / { }", ""));
    assert!(taken("root /var/www;", ""));
    assert!(taken("root /var/www; location ~ \\.php$ { }", ""));
    assert!(taken("location ~ \\.php$ { }", ""));
    assert!(taken("try_files $uri @app; location @app { }", ""));
    assert!(!taken("location /blog { location ~ \\.php$ { } }", ""));
    let inherited = sites("root /var/www; server { }");
    let why = inherited[0].taken("");
    assert_eq!(why.unwrap(), "root /var/www (/etc/nginx/nginx.conf:3)");
}

#[test]
fn listen_addresses_are_parsed() {
    for (text, expected) in [
        ("8080", "0.0.0.0:8080"),
        ("*:80", "0.0.0.0:80"),
        ("192.0.2.1", "192.0.2.1:80"),
        ("192.0.2.1:81", "192.0.2.1:81"),
        ("[::]:443", "[::]:443"),
        ("[2001:db8::1]", "[2001:db8::1]:80"),
        ("localhost:8000", "127.0.0.1:8000"),
    ] {
        assert_eq!(address(text), Some(expected.parse().unwrap()), "{text}");
    }
}

#[test]
fn worker_connections_is_read_or_defaults() {
    let of = |text: &str| files(&[("nginx.conf", text)]).worker_connections();
    assert_eq!(of("events { worker_connections 768; }\nhttp { }"), 768);
    assert_eq!(of("events { }"), DEFAULT_CONNECTIONS);
}
