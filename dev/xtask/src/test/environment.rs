//! The environment of tests, which has only those variables of the shell that tools need.
//!
//! The product reads settings from the environment, and compares a caller's variables with those of devices. Any other
//! variable could therefore change the outcome of a test.

use std::env;
use std::process::Command;

/// The inherited variables, in upper case. `*` stands for the rest of a name.
#[rustfmt::skip]
const INHERITED: &[&str] = &[
    // The user's session, and its terminal.
    "PATH", "HOME", "USER", "LOGNAME", "TMPDIR", "XDG_*", "TERM", "NO_COLOR", "CI",
    // The build. With other values, the test runner would compile everything again.
    "CARGO*", "RUST*", "NEXTEST_*", "AR", "CC", "CFLAGS", "PKG_CONFIG*", "LD_LIBRARY_PATH",
    // The programs that tests start, and the kernels that OpenBLAS may use on this processor.
    "CHROMIUM", "FIREFOX", "WEBKIT_DRIVER", "WPE_DRIVER", "CPYTHON_TESTS", "PYENV_*", "OPENBLAS_*",
    // The way to package registries.
    "PIP_*", "NPM_CONFIG_*", "CONDA*", "MAMBA_*", "HF_*", "*_PROXY", "SSL_CERT_*", "*_CA_BUNDLE", "NODE_EXTRA_CA_CERTS",
];

/// Keeps all other variables from `command`. It has a UTF-8 locale, whatever the user's language is.
pub(super) fn isolate(command: &mut Command) {
    for (name, _) in env::vars_os() {
        let is_set = command.get_envs().any(|(own, _)| own == name);
        if !is_set && !is_inherited(&name.to_string_lossy()) {
            command.env_remove(name);
        }
    }
    command.env("LANG", "C.UTF-8");
}

fn is_inherited(name: &str) -> bool {
    let name = name.to_uppercase();
    INHERITED
        .iter()
        .any(|pattern| match pattern.split_once('*') {
            Some((start, end)) => name.starts_with(start) && name.ends_with(end),
            None => name == *pattern,
        })
}

/// Parses the value of `--env`.
pub(super) fn assignment(text: &str) -> Result<(String, String), &'static str> {
    let (name, value) = text.split_once('=').ok_or("write it as NAME=VALUE")?;
    Ok((name.into(), value.into()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_variables_of_tools_are_inherited() {
        for name in ["PATH", "CARGO_HOME", "https_proxy", "npm_config_registry"] {
            assert!(is_inherited(name), "{name}");
        }
        for name in ["SCALE", "PORT", "CLUSTER_HOST", "PYTHONPATH", "TZ", "CCC"] {
            assert!(!is_inherited(name), "{name}");
        }
    }
}
