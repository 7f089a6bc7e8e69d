//! Network identity: client addresses, trusted proxies, and the URLs under which the server is reachable.

pub(crate) mod address;
pub(crate) mod hsts;
pub(crate) mod https_site;
pub(crate) mod proxy;
pub(crate) mod public_address;
pub(crate) mod reach;
pub(crate) mod user_agent;
