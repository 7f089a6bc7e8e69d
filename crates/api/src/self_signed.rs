//! Texts of the terminal and the dashboard about a browser's warning for a self-signed certificate.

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
