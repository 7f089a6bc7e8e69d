//! Texts of the terminal and the dashboard about a self-signed certificate: its fingerprint, and a browser's warning.

/// Separates a server's address from the SHA-256 of its pinned certificate, in hexadecimal.
pub const FINGERPRINT_MARK: &str = "#sha256=";

/// Returns the dashboard's URL for a server's address, which may have a fingerprint. Browsers cannot use that.
pub fn dashboard_of(address: &str) -> String {
    let base = address.split(FINGERPRINT_MARK).next().unwrap_or_default();
    format!("{base}/client")
}

pub const MEANING: &str = "The server's self-signed certificate encrypts the traffic, but does not prove who the server is.";

/// Each browser, and the buttons that lead past its warning.
pub const STEPS: [(&str, &str); 3] = [
    (
        "Safari",
        "Show Details, then “visit this website”, then Visit Website",
    ),
    ("Chrome, Edge", "Advanced, then Proceed or Continue"),
    ("Firefox", "Advanced, then Accept the Risk or Proceed"),
];
