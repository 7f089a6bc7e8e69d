//! Tests of redirects, within the same host and to another one.

use sdk::{CallError, Client};
use serde_json::{Value, json};

use crate::routes::{Reply, Request, Routes};

fn client(host: &str) -> Client {
    Client::new(host.parse().unwrap(), "key")
}

fn moved(status: u16, to: &str) -> Reply {
    Reply::Moved(status, to.to_owned())
}

#[test]
fn same_origin_redirect_keeps_method_key_and_body() {
    for status in [301, 302, 307, 308] {
        let server = Routes::new(move |request: &Request| match request.line.as_str() {
            "post /grid/api/jobs" => Reply::Json(201, r#"{"jobId":"j"}"#.into()),
            "get /grid/api/workers" => Reply::Json(200, "[]".into()),
            "post /api/jobs" => moved(status, "/grid/api/jobs"),
            _ => Reply::Json(500, "{}".into()),
        });
        let client = client(&server.host);
        assert_eq!(client.add(1, 2).unwrap().job_id, "j");
        assert_eq!(client.get::<Value>("/api/workers").unwrap(), json!([]));
        let requests = server.requests("");
        assert_eq!(
            requests.len(),
            3,
            "the redirect is remembered: {requests:?}"
        );
        for request in &requests {
            assert_eq!(request.authorization, "bearer key", "{request:?}");
        }
        assert_eq!(requests[1].body, br#"{"a":1,"b":2}"#);
        assert_eq!(client.host().as_str(), format!("{}/grid", server.host));
    }
}

#[test]
fn cross_origin_redirect_is_reported_and_gets_no_key() {
    let other = Routes::new(|_| Reply::Json(200, "[]".into()));
    let endpoint = format!("{}/base", other.host);
    let to = format!("{endpoint}/api/workers");
    let server = Routes::new(move |_| moved(302, &to));
    let error = client(&server.host)
        .get::<Value>("/api/workers")
        .unwrap_err();
    assert_eq!(
        error.to_string(),
        format!(
            "{} leads to {endpoint}, where your key was not sent. If that is the server, set --host to it.",
            server.host
        )
    );
    assert!(other.requests("").is_empty());
}

#[test]
fn redirect_with_an_ambiguous_authority_gets_no_key() {
    let other = Routes::new(|_| Reply::Json(200, "[]".into()));
    let own = std::sync::Arc::new(std::sync::OnceLock::<String>::new());
    let (endpoint, digest) = (other.host.clone(), own.clone());
    let server = Routes::new(move |_| {
        let own = digest.get().unwrap().trim_start_matches("http://");
        moved(302, &format!("{endpoint}?@{own}/api/workers"))
    });
    own.set(server.host.clone()).unwrap();
    assert!(client(&server.host).get::<Value>("/api/workers").is_err());
    assert!(other.requests("").is_empty());
}

#[test]
fn redirect_loop_is_reported() {
    let server = Routes::new(|request: &Request| {
        let path = request.line.split(' ').next_back().unwrap();
        moved(302, path)
    });
    let error = client(&server.host)
        .get::<Value>("/api/workers")
        .unwrap_err();
    assert!(
        error.to_string().contains("leads back to itself"),
        "{error}"
    );
    assert!(server.requests("").len() < 10);
}

#[test]
fn missing_or_wrong_base_path_is_discovered() {
    let response = |request: &Request| match request.line.as_str() {
        "get /grid/api/public-config" => {
            Reply::Json(200, r#"{"jobSigningPublicKeySpkiB64":"MIIB"}"#.into())
        }
        "get /grid/api/workers" => Reply::Json(200, "[]".into()),
        "get /" => moved(302, "/grid"),
        _ => Reply::Json(404, r#"{"error":"Not found."}"#.into()),
    };
    let server = Routes::bare(response);
    for typed in ["", "/wrong"] {
        let client = client(&format!("{}{typed}", server.host));
        assert_eq!(client.get::<Value>("/api/workers").unwrap(), json!([]));
        assert_eq!(client.host().base_path(), "/grid");
    }
    let shown = server.requests("get /grid/api/public-config");
    assert!(!shown.is_empty());
    assert!(shown.iter().all(|request| request.authorization.is_empty()));
    let nothing = Routes::bare(|_| Reply::Json(404, r#"{"error":"Not found."}"#.into()));
    let error = client(&nothing.host)
        .get::<Value>("/api/workers")
        .unwrap_err();
    assert!(matches!(error, CallError::Rejected { .. }), "{error:?}");
}

#[test]
fn proxy_login_moves_the_key_to_x_client_token() {
    let server = Routes::new(|_| Reply::Json(200, "[]".into()));
    let host = server.host.replace("://", "://ada:secret@");
    assert_eq!(
        client(&host).get::<Value>("/api/workers").unwrap(),
        json!([])
    );
    let requests = server.requests("");
    assert_eq!(requests[0].authorization, "basic ywrhonnly3jlda==");
    assert_eq!(requests[0].client_token, "key");
}
