//! The Python wheels: the pure client, and `cluster-client-binary` with both programs for its extra `local`.

use std::env::consts::{ARCH, OS};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Result, bail};
use devenv::artifacts::venv_program;

use super::{Staging, VERSION, glibc, layout};
use crate::{build, clients, tools};

const TOOLS: [&str; 2] = ["hatchling==1.33.0", "wheel==0.48.0"];

/// Installs the packaging tools if they are missing. Returns the Python that has them.
pub(crate) fn ensure_python() -> Result<PathBuf> {
    let venv = tools::target_dir()?.join("wheel-tools");
    tools::ensure_python_program(&venv, "hatchling", &TOOLS, &tools::root())?;
    Ok(venv_program(&venv, "python"))
}

/// Packs `cluster-client`.
pub(super) fn client(staging: &Staging<'_>) -> Result<()> {
    let mut python = Command::new(ensure_python()?);
    python.args(["-m", "hatchling", "build", "--target=wheel", "--directory"]);
    python.arg(staging.output_dir);
    tools::run(python.current_dir(clients::directory("python")))
}

/// Packs `cluster-client-binary`. pip installs the files of `.data/scripts` next to Python.
pub(super) fn binary(staging: &Staging<'_>) -> Result<()> {
    let stem = format!("cluster_client_binary-{VERSION}");
    let scripts = staging.files.join(format!("{stem}.data")).join("scripts");
    layout::copy_programs(staging.programs, &scripts)?;

    let info = staging.files.join(format!("{stem}.dist-info"));
    let licences = info.join("licenses");
    fs::create_dir_all(&licences)?;
    fs::copy(tools::root().join("LICENSE"), licences.join("LICENSE"))?;
    let notices = third_party::format_list(staging.third_party);
    fs::write(licences.join("THIRD-PARTY.txt"), notices)?;
    let metadata = format!(
        "\
Metadata-Version: 2.4
Name: cluster-client-binary
Version: {VERSION}
Summary: The programs cluster and cluster-server, for cluster-client[local]
License-File: LICENSE
License-File: THIRD-PARTY.txt
"
    );
    fs::write(info.join("METADATA"), metadata)?;
    let platform = platform_tag(OS, ARCH, staging.programs)?;
    let wheel = format!(
        "Wheel-Version: 1.0\nGenerator: xtask\nRoot-Is-Purelib: false\nTag: py3-none-{platform}\n"
    );
    fs::write(info.join("WHEEL"), wheel)?;

    let mut python = Command::new(ensure_python()?);
    python.args(["-m", "wheel", "pack", "--dest-dir"]);
    tools::run(python.arg(staging.output_dir).arg(&staging.files))
}

/// The oldest platform on which the programs in `programs` run, as pip names it.
fn platform_tag(os: &str, arch: &str, programs: &Path) -> Result<String> {
    let macos = build::MIN_MACOS.replace('.', "_");
    Ok(match (os, arch) {
        ("linux", "x86_64" | "aarch64") => {
            let [one, other] = build::PROGRAMS.map(|it| glibc::min_version(&programs.join(it)));
            format!("manylinux_2_{}_{arch}", one?.max(other?))
        }
        ("macos", "x86_64") => format!("macosx_{macos}_x86_64"),
        ("macos", "aarch64") => format!("macosx_{macos}_arm64"),
        ("windows", "x86_64") => "win_amd64".into(),
        ("windows", "aarch64") => "win_arm64".into(),
        _ => bail!("no wheel platform tag is known for {os} on {arch}"),
    })
}
