use tokio_postgres::config::Host;

use super::*;

fn parse(text: &str, variables: &[(&str, &str)]) -> Result<Address, String> {
    Address::parse(text, |name| {
        let found = variables.iter().find(|(key, _)| *key == name);
        found.map(|(_, value)| (*value).into())
    })
}

/// Formats a parsed address as `USER:PASSWORD HOSTS PORTS DATABASE`.
fn summary(text: &str, variables: &[(&str, &str)]) -> String {
    let config = parse(text, variables).unwrap().config;
    assert_eq!(
        config.get_target_session_attrs(),
        TargetSessionAttrs::ReadWrite
    );
    let hosts = config.get_hosts().iter().map(|host| match host {
        Host::Tcp(name) => name.clone(),
        Host::Unix(path) => path.display().to_string(),
    });
    format!(
        "{}:{} {} {:?} {}",
        config.get_user().unwrap_or_default(),
        config.get_password().unwrap_or_default().escape_ascii(),
        hosts.collect::<Vec<_>>().join(","),
        config.get_ports(),
        config.get_dbname().unwrap_or_default(),
    )
}

#[test]
fn url_and_key_value_addresses_are_parsed() {
    for (text, expected) in [
        ("postgres://u:p%40%ff/?@h:1/d%20b", r"u:p@\xff/? h [1] d b"),
        ("postgresql://u@a,[::1]:2/d", "u: a,::1 [5432, 2] d"),
        ("postgres://a,b/d?port=7&user=u", "u: a,b [7] d"),
        ("postgres:///d?host=/a&host=/b", ": /a,/b [] d"),
        ("postgres://%2Frun/d", ": /run [] d"),
        (
            "postgres://h/d?gssencmode=disable&target_session_attrs=primary",
            ": h [] d",
        ),
        (
            r"host=h port = 1 user='a\'b' password='x y=z' dbname=d",
            "a'b:x y=z h [1] d",
        ),
    ] {
        assert_eq!(summary(text, &[]), expected, "{text}");
    }
}

#[test]
fn pg_variables_fill_in_omitted_options() {
    let variables = [
        ("PGHOST", "H"),
        ("PGPORT", "9"),
        ("PGUSER", "U"),
        ("PGPASSWORD", "P"),
        ("PGDATABASE", "D"),
    ];
    assert_eq!(summary("postgres://", &variables), "U:P H [9] D");
    assert_eq!(summary("postgres://u@h", &variables), "u:P h [9] D");
    assert_eq!(summary("postgres://u:p@h:1/d", &variables), "u:p h [1] d");

    let error = parse("postgres://h", &[("PGSSLCRL", "revoked.pem")]).unwrap_err();
    assert!(error.contains("PGSSLCRL"), "{error}");

    let strict = [("PGSSLMODE", "verify-full"), ("PGSSLROOTCERT", "ca")];
    let address = parse("postgres://h", &strict).unwrap();
    assert_eq!(address.config.get_ssl_mode(), SslMode::Require);
    assert_eq!(
        address.tls.verification,
        Verification::ChainAndName("ca".into())
    );
    for plain in ["postgres://h?sslmode=disable", "host=/run"] {
        let address = parse(plain, &strict).unwrap();
        assert_eq!(address.config.get_ssl_mode(), SslMode::Disable);
    }
}

#[test]
fn ssl_options_decide_what_is_verified() {
    let chain = || Verification::Chain("ca".into());
    for (query, mode, verification) in [
        ("", SslMode::Prefer, Verification::None),
        ("sslmode=allow", SslMode::Prefer, Verification::None),
        ("sslmode=require", SslMode::Require, Verification::None),
        ("sslmode=require&sslrootcert=ca", SslMode::Require, chain()),
        (
            "sslmode=verify-ca&sslrootcert=ca",
            SslMode::Require,
            chain(),
        ),
        ("sslmode=verify-ca", SslMode::Require, Verification::System),
        (
            "sslmode=verify-full",
            SslMode::Require,
            Verification::System,
        ),
        ("sslrootcert=system", SslMode::Require, Verification::System),
    ] {
        let address = parse(&format!("postgres://h/d?{query}"), &[]).unwrap();
        assert_eq!(address.config.get_ssl_mode(), mode, "{query}");
        assert_eq!(address.tls.verification, verification, "{query}");
    }
}

#[test]
fn errors_name_the_option_but_never_the_password() {
    for (text, expected) in [
        ("postgres://u:secret@h/d?sslcrl=x", "sslcrl"),
        ("postgres://u:secret@h:x/d", "port"),
        ("postgres://u:secret@h?sslmode=x", "sslmode"),
        ("postgres://u:secret@h?sslcert=x", "sslkey"),
        (
            "postgres://u:secret@h?sslmode=require&sslrootcert=system",
            "verify-full",
        ),
        ("postgres://u:secret@h?gssencmode=require", "GSSAPI"),
        (
            "postgres://u:secret@h?target_session_attrs=standby",
            "read-write",
        ),
        ("mysql://u:secret@h?a=b", "invalid name"),
        ("mysql://u:secret@h", "not a PostgreSQL URL"),
        ("password='secret", "quote"),
    ] {
        let error = parse(text, &[]).unwrap_err();
        assert!(
            error.contains(expected) && !error.contains("secret"),
            "{text}: {error}"
        );
    }
}
