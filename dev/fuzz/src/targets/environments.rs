//! Env files, as written by operators and by other programs.

use setup::env_file;

use super::{numbered, owned};
use crate::Target;

pub(super) const TARGET: Target = Target {
    name: "environments",
    run,
    seeds,
    worst_case,
    max_bytes: 4 * 1024,
};

fn run(file: &[u8]) {
    let text = http_api::encoding::text(file).unwrap_or_default();
    let Ok(pairs) = env_file::parse(&text) else {
        return;
    };
    for (name, value) in &pairs {
        assert!(!name.is_empty() && !value.contains('\n'), "{name:?}");
        let _ = env_file::without_quotes(value);
        let _ = http_api::spelling::probably_meant(name, ["PORT", "CLIENT_API_KEY", "TRUST_PROXY"]);
    }
}

fn seeds() -> Vec<Vec<u8>> {
    let mut seeds = owned([
        "\u{feff}# a comment\r\nPORT=8080\r\n  export HOST = 127.0.0.1 # here\r\n",
        "CLIENT_API_KEY_MNEMONIC=spike spare language\nQUOTED=\"a # b\" # c\nX='\"'\nX=\n",
        "A=1\rB=2\r",
    ]);
    seeds.push(b"\xff\xfeA\0=\x001\0\n\0".to_vec());
    seeds
}

fn worst_case(bytes: usize) -> Vec<Vec<u8>> {
    owned([
        numbered(bytes, |n| format!("NAME{n:06}=\n")),
        numbered(bytes, |_| "SAME=1\n".into()),
        format!("{}=1", "N".repeat(bytes)),
        format!("A=\"{}", "\\\"".repeat(bytes / 2)),
        format!("A={}", " #".repeat(bytes / 2)),
    ])
}
