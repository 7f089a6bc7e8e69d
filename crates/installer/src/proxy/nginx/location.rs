//! The generated nginx `location` block.

use std::net::SocketAddr;

/// Generates the lines for each `server` block. The server trusts one hop, so all forwarding headers are set here and
/// none of the client's own get through.
pub(super) fn lines(base_path: &str, upstream: SocketAddr) -> String {
    format!(
        "\
location ^~ {base_path}/ {{
    proxy_pass http://{upstream};
    proxy_http_version 1.1;
    proxy_set_header Host $host;
    proxy_set_header X-Forwarded-Host $http_host;
    proxy_set_header X-Forwarded-Proto $scheme;
    proxy_set_header X-Forwarded-For $remote_addr;
    proxy_set_header Forwarded \"\";
    # Workers stay connected for days, and events come one by one.
    proxy_set_header Upgrade $http_upgrade;
    proxy_set_header Connection upgrade;
    proxy_buffering off;
    proxy_read_timeout 1h;
    proxy_send_timeout 1h;
    # The server has limits of its own, and says which.
    proxy_request_buffering off;
    client_max_body_size 0;
    proxy_intercept_errors off;
    # Addresses hold invites: they belong into no log. The server has its own.
    access_log off;
    error_log /dev/null crit;
    # Both add nothing, but keep out what the site says of its own pages: a Content-Security-Policy, or how long they
    # may be kept.
    add_header X-Site \"\";
    expires off;
}}
"
    )
}
