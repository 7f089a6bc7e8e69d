//! Fetches a Python for Windows into Cargo's target directory. The Python client's tests run on it under Wine.

use std::fs;
use std::process::Command;

use anyhow::Result;
use devenv::artifacts::{RECOMMENDED_PYTHON, venv_program, windows_python_directory};

use crate::{clients, tools};

/// pip evaluates the markers of requirements for this machine, so it would miss those that only Windows has.
const REQUIREMENTS: [&str; 3] = [".[test]", "colorama", "tzdata"];

pub(crate) fn is_available() -> bool {
    cfg!(all(target_os = "linux", target_arch = "x86_64"))
        && tools::is_installed("micromamba")
        && (tools::is_installed("wine") || (devenv::is_root() && tools::is_installed("apt-get")))
}

pub(crate) fn ensure() -> Result<()> {
    if !tools::is_installed("wine") {
        tools::install("wine")?;
    }
    let pip = venv_program(&clients::ensure_python()?, "pip");
    let client = clients::directory("python");
    let directory = windows_python_directory(&tools::target_dir()?);
    let packages = directory.join("Lib/site-packages");
    // The build string excludes the free-threaded build.
    let build = RECOMMENDED_PYTHON.replace('.', "");
    let python = format!("python={RECOMMENDED_PYTHON}.*=*_cp{build}");
    let inputs = format!("{python} {}", clients::python_requirements()?);
    tools::ensure_directory(&directory, &inputs, || {
        // micromamba refuses a directory that it has not created.
        fs::remove_dir(&directory)?;
        let mut create = tools::conda_creation(&directory, &python);
        create.arg("--platform=win-64");
        tools::run(create.env("CONDA_OVERRIDE_WIN", "10"))?;
        // `platform` would call it, and it needs a function that Wine 8 lacks.
        fs::remove_file(directory.join("DLLs/_wmi.pyd"))?;
        let mut pip = Command::new(pip);
        pip.args(tools::PIP_INSTALL)
            .args(REQUIREMENTS)
            .args(["--python-version", RECOMMENDED_PYTHON])
            .args(["--platform=win_amd64", "--only-binary=:all:", "--target"]);
        tools::run(pip.arg(&packages).current_dir(&client))?;
        Ok(fs::remove_dir_all(packages.join("cluster_client"))?)
    })?;
    // Wine 8 lacks this function too. `shutil` and `pathlib` can do without it.
    let removal = "import _winapi; vars(_winapi).pop('CopyFile2', None)";
    fs::write(packages.join("wine.pth"), removal)?;
    // The client is imported from this checkout. Wine shows the Linux file system as drive Z.
    let source = format!("Z:{}", client.join("src").display());
    Ok(fs::write(packages.join("cluster_client.pth"), source)?)
}
