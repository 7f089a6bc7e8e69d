//! The API revision, which the server and its own clients must share.
//!
//! A client reads the server's revision before its first request that changes anything, because a server that does not
//! know a field ignores it, even a job's group. It also states its own in each request, so that a server which is
//! upgraded under a running script rejects the next change. Reading works across revisions.

use std::cmp::Ordering;

use serde_json::Value;

/// Raise it when the clients rely on something new, or must no longer be used. The Python and JavaScript clients have
/// copies.
pub const API_REVISION: u64 = 3;
/// The revision of the servers that state none.
const FIRST_API_REVISION: u64 = 1;
/// The request header with the client's revision.
pub const API_REVISION_HEADER: &str = "api-revision";

/// Compares this build's revision with that in a server's [`PublicConfig`](super::PublicConfig), whose other fields
/// depend on it.
pub fn check_server_revision(config: &Value) -> Result<(), String> {
    let server = config["apiRevision"].as_u64();
    check_revisions(server.unwrap_or(FIRST_API_REVISION), API_REVISION)
}

/// The error names both revisions and the remedy.
pub fn check_revisions(server: u64, client: u64) -> Result<(), String> {
    let older = match server.cmp(&client) {
        Ordering::Equal => return Ok(()),
        Ordering::Less => "server",
        Ordering::Greater => "client",
    };
    Err(format!(
        "The server has API revision {server}, and this client has revision {client}. Upgrade the {older}, so that \
         both are of the same release."
    ))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn the_older_side_is_to_be_upgraded() {
        let check = |revision: u64| check_server_revision(&json!({"apiRevision": revision}));
        assert_eq!(check(API_REVISION), Ok(()));
        assert!(check(API_REVISION + 1).is_err_and(|it| it.contains("Upgrade the client")));
        let unstated = check_server_revision(&json!({})).unwrap_err();
        assert!(
            unstated.contains("has API revision 1,") && unstated.contains("Upgrade the server")
        );
    }
}
