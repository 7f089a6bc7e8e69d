//! Clients of another API revision, and programs that state none.

use http_api::API_REVISION;
use serde_json::json;

use crate::support::{Response, TestServer};

async fn submit(server: &TestServer, headers: &[(&str, &str)]) -> Response {
    let headers = [headers, &[("content-type", "application/json")]].concat();
    let body = json!({"code": "return 1"}).to_string().into_bytes();
    let client = &server.client;
    client.send("POST", "/api/jobs/run", &headers, body).await
}

#[tokio::test]
async fn client_of_another_revision_can_read_but_not_submit() {
    let server = TestServer::start().await;
    let config = server.client.get("/api/public-config").await.json();
    assert_eq!(config["apiRevision"], API_REVISION);
    for (header, revision, older) in [
        (("api-revision", "1"), 1, "client"),
        (("api-revision", "1000"), 1000, "server"),
    ] {
        let response = submit(&server, &[header]).await;
        assert_eq!(response.status, 400);
        assert_eq!(
            response.json()["error"],
            format!(
                "The server has API revision {API_REVISION}, and this client has revision {revision}. Upgrade the \
                 {older}, so that both are of the same release."
            )
        );
        let listed = server.client.get_with("/api/jobs", &[header]).await;
        assert_eq!(listed.json()["jobs"], json!([]));
    }
    let unreadable = submit(&server, &[("api-revision", "two")]).await;
    assert!(unreadable.text.contains("must be a number"));
}

#[tokio::test]
async fn program_without_a_revision_is_served_whatever_it_resembles() {
    let server = TestServer::start().await;
    for agent in ["curl/8.5.0", "node", "ureq/3.5.0"] {
        let response = submit(&server, &[("user-agent", agent)]).await;
        assert_eq!(response.status, 201, "{agent}");
        assert!(response.json()["note"].is_null(), "{agent}");
    }
}
