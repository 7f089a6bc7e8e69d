use std::ffi::OsString;
use std::os::unix::ffi::OsStringExt;
use std::path::Path;

use shared::limits::MIN_FRAME_BYTES;

use super::*;
use crate::net::proxy::ProxyTrust;

const NO_FILE: &str = "/nonexistent/.env";

fn given(values: &[(&str, &str)]) -> Given {
    let mut given = Given::default();
    for (name, text) in values {
        let setting = settings().find(|setting| setting.name == *name);
        given.add(setting.expect("a known setting"), text);
    }
    given
}

fn config(values: &[(&str, &str)]) -> Config {
    Config::new(&given(values)).unwrap()
}

fn errors(values: &[(&str, &str)]) -> Vec<String> {
    let SettingErrors(errors) = Config::new(&given(values)).unwrap_err();
    errors.iter().map(SettingError::to_string).collect()
}

fn serve(args: &[&str], environment: &[(&str, &str)], env_file: &Path) -> Config {
    let args = ["cluster-server"].iter().chain(args).map(OsString::from);
    let lookup = |name: &str| {
        let pair = environment.iter().find(|(known, _)| *known == name);
        pair.map(|(_, text)| OsString::from(text))
    };
    match parse_args(args, lookup, env_file).unwrap() {
        Command::Serve(given) => Config::new(&given).unwrap(),
        Command::GenSecrets
        | Command::EnvExample
        | Command::Health(_)
        | Command::Manual { .. }
        | Command::Deploy(_)
        | Command::Backup { .. }
        | Command::Restore { .. }
        | Command::Drain(_)
        | Command::Migrate { .. } => panic!("expected to serve"),
    }
}

#[test]
fn every_default_is_accepted() {
    let config = config(&[]);
    assert_eq!(config.edge.port, 8080);
    assert_eq!(config.dispatch.signed_job_ttl_ms, 120_000);
    assert!(config.invites.require_latest);
}

#[test]
fn server_link_is_a_web_address_and_the_description_is_short() {
    let link = "https://lab.example/a?b=c#d";
    assert_eq!(config(&[("SERVER_LINK", link)]).pages.link, link);
    for wrong in [
        ("SERVER_LINK", "javascript:alert(1)"),
        ("SERVER_LINK", "lab.example"),
        ("SERVER_LINK", "https://bank.example@lab.example"),
        ("SERVER_LINK", "https://lab.example/#\u{202e}a"),
        ("SERVER_DESCRIPTION", &"x".repeat(501)),
    ] {
        assert!(format!("{:?}", errors(&[wrong])).contains(wrong.0));
    }
}

#[test]
fn server_name_is_one_line_of_at_most_60_characters() {
    assert_eq!(config(&[("SERVER_NAME", " ")]).pages.server_name, "");
    let longest = "\u{e9}".repeat(60);
    let named = config(&[("SERVER_NAME", &longest)]);
    assert_eq!(named.pages.server_name, longest);
    for wrong in ["x".repeat(61), "two\nlines".into()] {
        let errors = errors(&[("SERVER_NAME", &wrong)]);
        assert!(errors[0].contains("at most 60 characters"), "{errors:?}");
    }
}

#[test]
fn integer_settings_accept_exactly_their_range() {
    for setting in settings() {
        let Kind::Int(min, max) = setting.kind else {
            continue;
        };
        for value in [min, max] {
            let value = value.to_string();
            if let Err(SettingErrors(errors)) = Config::new(&given(&[(setting.name, &value)])) {
                assert!(
                    errors.iter().all(|error| error.name != setting.name
                        || error.expected.contains("CUSTOM_JOB_MAX_TIMEOUT_MS")),
                    "{errors:?}"
                );
            }
        }
        let below = min.checked_sub(1).map(|value| value.to_string());
        let above = (max + 1).to_string();
        for value in below.iter().chain([
            &above,
            &"-1".into(),
            &"1.5".into(),
            &"x".into(),
            &format!("+{max}"),
        ]) {
            let errors = errors(&[(setting.name, value)]);
            let expected = format!(
                "{} is {value:?}, must be an integer from {min} to {max}",
                setting.name
            );
            assert!(errors.contains(&expected), "{errors:?}");
        }
    }
}

#[test]
fn all_setting_errors_are_reported_together() {
    let errors = errors(&[
        ("PORT", "70000"),
        ("WORKER_INVITE_REQUIRE_LATEST", "maybe"),
        ("REQUEST_BODY_LIMIT", "12 apples"),
        ("BASE_PATH", "/a//b"),
        ("TRUST_PROXY", "true"),
        ("ALLOWED_ORIGINS", "pages.example"),
        ("LOG_LEVEL", "server=loud"),
    ]);
    assert_eq!(errors.len(), 7, "{errors:#?}");
    assert!(errors.contains(&"PORT is \"70000\", must be an integer from 0 to 65535".into()));
}

#[test]
fn secrets_are_mandatory_in_production_and_never_shown() {
    let all = errors(&[("NODE_ENV", "production")]);
    for name in [
        "CLIENT_API_KEY is not set",
        "WORKER_INVITE_SECRET is not set",
        "JOB_SIGNING_PRIVATE_KEY_B64 is not set",
        "JOB_SIGNING_PUBLIC_KEY_B64 is not set",
    ] {
        assert!(all.iter().any(|error| error.starts_with(name)), "{all:?}");
    }
    let short = errors(&[("CLIENT_API_KEY", "hunter2")]);
    assert_eq!(
        short,
        ["CLIENT_API_KEY is [redacted], must be a key of at least 16 bytes of printable ASCII"]
    );
    let debug = format!(
        "{:?}",
        given(&[("CLIENT_API_KEY", "hunter2hunter2hunter2")])
    );
    assert!(!debug.contains("hunter2"), "{debug}");
}

#[test]
fn only_tls_settings_enable_https_and_port_443() {
    let no_file = Path::new(NO_FILE);
    let ports = |config: Config| (config.edge.port, config.tls.redirect_port(config.edge.port));
    let of_others = [("DOMAIN", "a.test"), ("ACME_EMAIL", "internal")];
    assert_eq!(ports(serve(&[], &of_others, no_file)), (8080, None));
    assert_eq!(ports(serve(&["--port", "443"], &[], no_file)), (443, None));
    let flag = ["--domain", "a.test"];
    assert_eq!(ports(serve(&flag, &[], no_file)), (443, Some(80)));
    let port = [("PORT", "8080")];
    assert_eq!(ports(serve(&flag, &port, no_file)), (8080, None));
    for setting in [
        ("TLS_DOMAIN", "a.test"),
        ("TLS_CERT_FILE", "a.pem"),
        ("TLS_SELF_SIGNED", "true"),
    ] {
        assert_eq!(listener(&given(&[setting])).unwrap().1, 443);
    }
}

#[test]
fn invalid_https_settings_are_reported() {
    let wrong_domains = [
        "https://a.test",
        "a.test:443",
        "a.test/grid",
        "192.0.2.1",
        "::1",
        "*.a.test",
        "b\u{fc}cher.test",
        ",",
    ];
    for domain in wrong_domains {
        let errors = errors(&[("TLS_DOMAIN", domain)]);
        assert!(errors[0].ends_with("no URL, port, IP address or wildcard"));
    }
    for (setting, expected) in [
        (("ACME_EMAIL", "nobody"), "one e-mail address"),
        (("ACME_DIRECTORY_URL", "http://a.test"), "an https URL"),
        (("TLS_KEY_FILE", "a.pem"), "together with TLS_KEY_FILE"),
        (("TLS_CERT_FILE", "a.pem"), "together with TLS_CERT_FILE"),
    ] {
        let errors = errors(&[("TLS_DOMAIN", "a.test"), setting]);
        assert!(errors[0].ends_with(expected), "{errors:?}");
    }
    let both = errors(&[
        ("TLS_CERT_FILE", "a.pem"),
        ("TLS_KEY_FILE", "b.pem"),
        ("ACME_EMAIL", "me@a.test"),
    ]);
    assert!(both[0].ends_with("either certificate files or ACME"));
    for setting in [("TLS_DOMAIN", "a.test"), ("TLS_CERT_FILE", "a.pem")] {
        let errors = errors(&[("TLS_SELF_SIGNED", "true"), setting]);
        assert!(errors[0].ends_with("its own certificate"), "{errors:?}");
    }
}

#[test]
fn half_a_key_pair_is_rejected() {
    let errors = errors(&[("JOB_SIGNING_PUBLIC_KEY_B64", "MIIB")]);
    assert_eq!(
        errors,
        [
            "JOB_SIGNING_PRIVATE_KEY_B64 is not set, must be set together with JOB_SIGNING_PUBLIC_KEY_B64"
        ]
    );
}

#[test]
fn base_paths_are_normalised() {
    for (text, expected) in [
        ("", ""),
        ("/", ""),
        ("cluster", "/cluster"),
        ("/a/b/", "/a/b"),
        ("a///", "/a"),
    ] {
        assert_eq!(
            config(&[("BASE_PATH", text)]).edge.base_path,
            expected,
            "{text:?}"
        );
    }
}

#[test]
fn base_path_cannot_shadow_root_routes() {
    for taken in [
        "/health",
        "Healthz/",
        "READYZ",
        "/client.html",
        "/Worker.HTML",
    ] {
        let errors = errors(&[("BASE_PATH", taken)]);
        let expected = format!("BASE_PATH is {taken:?}, must be a path of ");
        assert!(errors[0].starts_with(&expected), "{errors:?}");
        assert!(errors[0].contains("/worker.html"), "{errors:?}");
    }
    for free in ["/health/x", "/x/health", "/healthy", "/client"] {
        assert_eq!(config(&[("BASE_PATH", free)]).edge.base_path, free);
    }
}

#[test]
fn node_env_production_is_case_insensitive() {
    for text in ["production", "Production", "PRODUCTION"] {
        let errors = errors(&[("NODE_ENV", text)]);
        assert_eq!(errors.len(), 4, "{text}: {errors:?}");
    }
    assert!(!config(&[("NODE_ENV", "test")]).secrets.is_production);
}

#[test]
fn bearer_keys_must_be_printable_ascii() {
    for name in ["CLIENT_API_KEY", "METRICS_TOKEN"] {
        for text in [
            "sch\u{fc}ssel-sch\u{fc}ssel",
            "hunter2\thunter2hunter2",
            "hunter2hunter2\u{7f}x",
        ] {
            let errors = errors(&[(name, text)]);
            assert!(
                errors[0].starts_with(&format!("{name} is [redacted], must be "))
                    && errors[0].ends_with("16 bytes of printable ASCII"),
                "{errors:?}"
            );
        }
        config(&[(name, "~ !hunter2 hunter2~")]);
    }
    config(&[("WORKER_INVITE_SECRET", "sch\u{fc}ssel-sch\u{fc}ssel")]);
}

#[test]
fn non_utf8_environment_variable_is_an_error() {
    let outcome = |args: &[&str], wrong: &[&str]| {
        let args = ["cluster-server"].iter().chain(args).map(OsString::from);
        let lookup = |name: &str| {
            wrong
                .contains(&name)
                .then(|| OsString::from_vec(vec![0xff; 20]))
        };
        parse_args(args, lookup, Path::new(NO_FILE)).map_err(|error| error.to_string())
    };
    assert_eq!(
        outcome(&[], &["TRUST_PROXY", "CLIENT_API_KEY", "UNKNOWN"]).unwrap_err(),
        "TRUST_PROXY is not UTF-8, must be 0, 1, local, or a list of addresses and networks such as \
         10.0.0.0/8\nCLIENT_API_KEY is not UTF-8, must be a key of at least 16 bytes of printable \
         ASCII"
    );
    assert_eq!(
        outcome(&["backup", "file"], &["PORT", "DATA_DIR"]).unwrap_err(),
        "DATA_DIR is not UTF-8, must be a path"
    );
    assert!(outcome(&["--port", "1"], &["PORT"]).is_ok());
    assert!(outcome(&["gen-secrets"], &["PORT"]).is_ok());
}

#[test]
fn body_and_frame_limits_follow_job_limits() {
    let small = config(&[]);
    assert_eq!(small.max_body_bytes(), 6 * 65_536 + 4096);
    assert_eq!(small.max_frame_bytes(), 1_048_576 + 65_536);
    let large = config(&[("REQUEST_BODY_LIMIT", "2mb"), ("WS_MAX_PAYLOAD", "4194304")]);
    assert_eq!(large.max_body_bytes(), 2 << 20);
    assert_eq!(large.max_frame_bytes(), 4 << 20);
    let tiny = config(&[
        ("WS_MAX_PAYLOAD", "16384"),
        ("CUSTOM_JOB_MAX_RESULT_BYTES", "1024"),
    ]);
    assert_eq!(tiny.max_frame_bytes(), MIN_FRAME_BYTES);
}

#[test]
fn result_limit_is_raised_to_fit_smallest_envelope() {
    let effective = |bytes| {
        let config = config(&[("CUSTOM_JOB_MAX_RESULT_BYTES", bytes)]);
        config.jobs.max_result_bytes
    };
    let budget = |bytes: usize| bytes * 9 / 10;
    assert_eq!(effective("1024"), 4552);
    assert_eq!((budget(4551), budget(4552)), (4095, 4096));
    assert_eq!(effective("4553"), 4553);
}

#[test]
fn max_slots_is_clamped_to_protocol_limit() {
    let slots = |number| {
        config(&[("WORKER_MAX_CONCURRENT_JOBS", number)])
            .workers
            .max_slots
    };
    assert_eq!((slots("8"), slots("256")), (8, 256));
    assert_eq!((slots("257"), slots("65537")), (256, 256));
}

#[test]
fn trust_proxy_accepts_zero_one_or_networks() {
    let trust = |text| config(&[("TRUST_PROXY", text)]).edge.trust_proxy;
    assert_eq!(trust("0"), ProxyTrust::Nobody);
    assert_eq!(trust("1"), ProxyTrust::OneHop);
    let ProxyTrust::Networks(networks) = trust("10.0.0.0/8, ::1") else {
        panic!("a list");
    };
    assert_eq!(networks.len(), 2);
    for wrong in ["true", "2", "10.0.0.0/40", "proxy.example"] {
        let expected = format!(
            "TRUST_PROXY is {wrong:?}, must be 0, 1, local, or a list of addresses and networks such as \
             10.0.0.0/8"
        );
        assert_eq!(errors(&[("TRUST_PROXY", wrong)]), [expected]);
    }
}

#[test]
fn public_url_trusts_a_local_proxy_and_must_fit_the_base_path() {
    let url = ("PUBLIC_URL", "https://grid.example");
    assert_eq!(config(&[url]).edge.trust_proxy, ProxyTrust::Local);
    let given = config(&[url, ("TRUST_PROXY", "1")]);
    assert_eq!(given.edge.trust_proxy, ProxyTrust::OneHop);
    assert_eq!(
        errors(&[("PUBLIC_URL", "https://grid.example/a")]),
        ["BASE_PATH is not set, must be /a, the path of PUBLIC_URL"]
    );
    assert_eq!(errors(&[("PUBLIC_URL", "grid.example")]).len(), 1);
    let [error] = &errors(&[("NOTIFY_URL", "ntfy.example/secret")])[..] else {
        panic!("one error");
    };
    assert!(error.starts_with("NOTIFY_URL is [redacted]"), "{error}");
}

#[test]
fn default_timeout_is_clamped_unless_zero() {
    let timeout = |default| {
        config(&[
            ("CUSTOM_JOB_MIN_TIMEOUT_MS", "10"),
            ("CUSTOM_JOB_MAX_TIMEOUT_MS", "20"),
            ("CUSTOM_JOB_DEFAULT_TIMEOUT_MS", default),
        ])
        .jobs
        .default_timeout_ms
    };
    assert_eq!(
        [timeout("0"), timeout("5"), timeout("15"), timeout("25")],
        [0, 10, 15, 20]
    );
}

#[test]
fn precedence_is_arguments_then_environment_then_files() {
    let dir = tempfile::tempdir().unwrap();
    let default_file = dir.path().join(".env");
    let named_file = dir.path().join("named.env");
    std::fs::write(
        &default_file,
        "PORT=1\nHOST=file\nBASE_PATH=/file\nRECLAIM_SEC=1\n",
    )
    .unwrap();
    std::fs::write(&named_file, "PORT=2\nHOST=named\nBASE_PATH=/named\n").unwrap();
    let config = serve(
        &["--port", "4", "--env-file", named_file.to_str().unwrap()],
        &[("PORT", "3"), ("HOST", "environment"), ("RECLAIM_SEC", "")],
        &default_file,
    );
    assert_eq!(config.edge.port, 4);
    assert_eq!(config.edge.host, "environment");
    assert_eq!(config.edge.base_path, "/named");
    assert_eq!(config.dispatch.reclaim_ms, 1000);
}

#[test]
fn last_non_empty_duplicate_in_env_file_wins() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join(".env");
    std::fs::write(&file, "PORT=1\r\nPORT=2\r\nHOST=a\r\nHOST=\r\n").unwrap();
    let config = serve(&[], &[], &file);
    assert_eq!((config.edge.port, &*config.edge.host), (2, "a"));
}

#[test]
fn quoted_values_and_conda_host_are_tolerated() {
    let host = |text| serve(&[], &[("HOST", text)], Path::new(NO_FILE)).edge.host;
    assert_eq!(host("[::]"), "::");
    assert_eq!(host("\"127.0.0.1\""), "127.0.0.1");
    assert_eq!(host("HOST='::1'\n"), "::1");
    for target in [
        "x86_64-conda-linux-gnu",
        "x86_64-conda_cos6-linux-gnu",
        "arm64-apple-darwin20.0.0",
    ] {
        assert_eq!(host(target), "0.0.0.0", "{target}");
    }
    assert_eq!(host("my-darwin-box"), "my-darwin-box");
    let typed = serve(
        &["--host", "x86_64-conda-linux-gnu"],
        &[],
        Path::new(NO_FILE),
    );
    assert_eq!(
        typed.edge.host, "x86_64-conda-linux-gnu",
        "an explicit argument is never ignored"
    );
    let environment = [("CLIENT_API_KEY", "CLIENT_API_KEY=\"hunter2hunter2hunter2\"")];
    let config = serve(&[], &environment, Path::new(NO_FILE));
    let key = config.secrets.client_api_key.unwrap();
    assert_eq!(key.reveal(), "hunter2hunter2hunter2");
}

#[test]
fn env_file_error_shows_path_but_not_content() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("bad.env");
    std::fs::write(&file, "CLIENT_API_KEY='hunter2\n").unwrap();
    let path = file.to_str().unwrap();
    for (path, args) in [(path, path), (NO_FILE, NO_FILE)] {
        let args = ["cluster-server", "--env-file", args].map(OsString::from);
        let error = parse_args(args, |_| None, Path::new(NO_FILE))
            .unwrap_err()
            .to_string();
        assert!(
            error.contains(path) && !error.contains("hunter2"),
            "{error}"
        );
    }
}

#[test]
fn misspelt_names_in_env_file_are_reported() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join(".env");
    let path = file.to_str().unwrap();
    let lines =
        "TRUST_PROXIES=1\nPOSTGRES_PASSWORD=x\nCLIENT_API_KEY_MNEMONIC=a b\nport=1\nPORT=2\n";
    std::fs::write(&file, lines).unwrap();
    let args = ["cluster-server"].map(OsString::from);
    let Command::Serve(given) = parse_args(args, |_| None, &file).unwrap() else {
        panic!("expected to serve");
    };
    let mistyped = |name: &str, meant| Mistyped {
        path: path.into(),
        name: name.into(),
        meant,
    };
    assert_eq!(
        given.mistyped(),
        [
            mistyped("TRUST_PROXIES", "TRUST_PROXY"),
            mistyped("port", "PORT")
        ]
    );
    assert_eq!(Config::new(&given).unwrap().edge.port, 2);
}

#[test]
fn log_level_must_be_a_level_or_filter() {
    for good in ["info", "OFF", "info,server=debug", "warn, hyper=off"] {
        assert_eq!(config(&[("LOG_LEVEL", good)]).log.filter, good);
    }
    for wrong in ["nonsense", "server", "info,server", "server=loud", "info,"] {
        assert_eq!(
            errors(&[("LOG_LEVEL", wrong)]),
            [format!(
                "LOG_LEVEL is {wrong:?}, must be a level or a filter such as info,server=debug"
            )]
        );
    }
}

#[test]
fn unreadable_default_env_file_is_an_error() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join(".env");
    let assert_fails = || {
        let args = ["cluster-server"].map(OsString::from);
        let error = parse_args(args, |_| None, &file).unwrap_err().to_string();
        assert!(error.contains(".env") && !error.contains('\n'), "{error}");
    };
    std::os::unix::fs::symlink(dir.path().join("not-mounted"), &file).unwrap();
    assert_fails();
    std::fs::remove_file(&file).unwrap();
    std::fs::create_dir(&file).unwrap();
    assert_fails();
    std::fs::remove_dir(&file).unwrap();
    std::fs::write(&file, [0xff, 0xfe, 0, 1]).unwrap();
    assert_fails();
}

#[test]
fn help_names_every_setting_with_default_and_range() {
    let args = ["cluster-server", "--help"].map(OsString::from);
    let help = parse_args(args, |_| None, Path::new(NO_FILE))
        .unwrap_err()
        .to_string();
    let words = help.split_whitespace().collect::<Vec<_>>().join(" ");
    for setting in settings() {
        assert!(
            words.contains(&format!("--{} ", setting.argument())),
            "{}",
            setting.name
        );
        let range = format!("[{}: {}", setting.name, setting.expected());
        assert!(words.contains(&range), "{range}");
    }
}

/// With `WRITE_SETTINGS` set, the files are written instead.
#[test]
fn committed_files_match_the_settings_table() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
    for (name, text) in [
        (".env.example", env_example()),
        ("docs/SETTINGS.md", printed::page()),
    ] {
        let path = root.join(name);
        if std::env::var_os("WRITE_SETTINGS").is_some() {
            std::fs::write(&path, &text).unwrap();
        }
        assert!(
            std::fs::read_to_string(&path).unwrap_or_default() == text,
            "{name} is out of date; run `WRITE_SETTINGS=1 cargo test -p cluster-server committed_files`"
        );
    }
}

#[test]
fn metrics_path_cannot_shadow_other_routes() {
    let path_of = |text: &str| config(&[("METRICS_PATH", text)]).monitor.path;
    assert_eq!(path_of("/Ops/Numbers/"), "/ops/numbers");
    assert_eq!(path_of("numbers"), "/numbers");
    for taken in [
        "/",
        "/metrics",
        "/API/x",
        "/j/x",
        "/client",
        "/healthz",
        "/metrics.html",
        "/a b",
    ] {
        let errors = errors(&[("METRICS_PATH", taken)]);
        assert!(errors[0].starts_with("METRICS_PATH is "), "{errors:?}");
    }
}
