//! The build context for `docker build - < FILE`: the last stage of `deploy/Dockerfile` and the built server.

use std::fs;

use anyhow::{Context, Result, ensure};

use super::layout::SERVER;
use super::{Staging, compress, file_name};
use crate::package::glibc;

const DOCKERFILE: &str = include_str!("../../../../deploy/Dockerfile");
/// The flag with which the Dockerfile's last stage copies from the build stage.
const MADE: &str = "--from=build";
const MADE_IN: &str = " /image/";

/// The base image, and the minor version of its glibc.
const BASE: (&str, u32) = ("-debian13:", 41);

/// Packs a container build context: the server, an empty data directory and a Dockerfile.
pub(super) fn pack(staging: &Staging<'_>) -> Result<()> {
    let server = staging.files.join(SERVER);
    fs::copy(staging.programs.join(SERVER), &server)?;
    fs::create_dir(staging.files.join("data"))?;
    let dockerfile = last_stage(DOCKERFILE, glibc::min_version(&server)?)?;
    fs::write(staging.files.join("Dockerfile"), dockerfile)?;
    compress(staging, ".", &file_name("cluster-server-image"))
}

/// Returns the Dockerfile's last stage, changed to copy from the context. Fails if its image has an older glibc.
fn last_stage(dockerfile: &str, glibc: u32) -> Result<String> {
    let begin = dockerfile.rfind("\nFROM ").context("it has stages")? + 1;
    let stage = dockerfile[begin..]
        .replace(&format!("{MADE} "), "")
        .replace(MADE_IN, " ");
    ensure!(
        stage.contains(BASE.0) && !stage.contains("--from"),
        "the last stage of deploy/Dockerfile has another base image, or does not stand alone"
    );
    ensure!(
        glibc <= BASE.1,
        "the programs need glibc 2.{glibc}, which the base image lacks: build them on an older system"
    );
    Ok(stage)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn last_stage_copies_only_from_the_build_context() {
        let stage = last_stage(DOCKERFILE, 34).unwrap();
        assert!(stage.starts_with("FROM gcr.io/distroless/cc-debian13:nonroot\n"));
        assert!(stage.contains("\nCOPY cluster-server /usr/local/bin/"));
        assert!(stage.contains("\nHEALTHCHECK "), "{stage}");
        assert!(last_stage(DOCKERFILE, 38).unwrap().contains("cc-debian13:"));
        assert!(last_stage(DOCKERFILE, 99).is_err());
    }
}
