//! Runs Windows programs under Wine.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use anyhow::{Result, ensure};
use tempfile::TempDir;
use testkit::artifacts;

use crate::up::succeeded;

/// Rust's standard library imports this function of Windows 10, which Wine has had only since version 8.12.
const PROCESS_PRNG: &str = "#include <windows.h>
#include <ntsecapi.h>
__declspec(dllexport) BOOL WINAPI ProcessPrng(PBYTE data, SIZE_T length) { return RtlGenRandom(data, length); }
";

/// A private Wine prefix. Dropping it kills its processes.
pub(crate) struct Wine(TempDir);

impl Wine {
    pub(crate) fn new() -> Result<Self> {
        let wine = Self(tempfile::tempdir()?);
        fs::create_dir(wine.at("prefix"))?;
        // The server would otherwise stop between commands, and the next one would start the services again.
        for (program, words) in [("wineserver", "-p60"), ("wine", "winecfg -v win10")] {
            let mut boot = wine.unix(program);
            // Wine's services inherit these streams, and would keep pipes open.
            boot.stdout(Stdio::null()).stderr(Stdio::null());
            let status = boot.args(words.split(' ')).status()?;
            ensure!(status.success(), "`{program} {words}` failed");
        }
        Ok(wine)
    }

    /// Needs MinGW.
    pub(crate) fn for_rust_programs() -> Result<Self> {
        let wine = Self::new()?;
        let library = wine.at("prefix/drive_c/windows/system32/bcryptprimitives.dll");
        if !library.exists() {
            fs::write(wine.at("prng.c"), PROCESS_PRNG)?;
            let mut compiler = wine.unix("x86_64-w64-mingw32-gcc");
            succeeded(
                compiler
                    .args(["-shared", "prng.c", "-o"])
                    .arg(library)
                    .output()?,
            );
        }
        Ok(wine)
    }

    pub(crate) fn at(&self, path: &str) -> PathBuf {
        self.0.path().join(path)
    }

    pub(crate) fn variables(&self) -> [(&'static str, PathBuf); 5] {
        [
            ("HOME", self.at("")),
            ("LANG", "C.UTF-8".into()),
            ("WINEPREFIX", self.at("prefix")),
            ("WINEDEBUG", "-all".into()),
            // Wine would offer to download .NET and a browser engine.
            ("WINEDLLOVERRIDES", "mscoree,mshtml=".into()),
        ]
    }

    fn unix(&self, program: &str) -> Command {
        let mut command = Command::new(program);
        command.env_clear().envs(self.variables());
        command.envs(std::env::var_os("PATH").map(|path| ("PATH", path)));
        command.current_dir(self.0.path()).stdin(Stdio::null());
        command
    }

    pub(crate) fn command(&self, program: &str, words: &str) -> Result<Command> {
        let mut command = self.unix("wine");
        command.arg(artifacts::windows_program(program)?);
        command.args(words.split(' '));
        command.env("PYTHON_PACKAGES_URL", "off");
        Ok(command)
    }

    /// Python with the client and its test dependencies, and with the directory `programs` on its `PATH`.
    pub(crate) fn python(&self, programs: Option<PathBuf>) -> Result<Command> {
        let home = artifacts::windows_python_directory(&artifacts::target_dir()?);
        let mut command = self.unix("wine");
        command.arg(home.join("python.exe"));
        let path = [home.join("Library/bin"), home].into_iter().chain(programs);
        let path: Vec<String> = path.map(|it| windows_path(&it)).collect();
        command.env("WINEPATH", path.join(";"));
        // numpy needs Microsoft's C runtime, which is beside python.exe.
        command.env("WINEDLLOVERRIDES", "mscoree,mshtml=;ucrtbase=n,b");
        // Without this machine's configuration, pip would ask the public index.
        command.env("PIP_NO_INDEX", "1");
        Ok(command)
    }

    /// Saves secrets from the Linux server, because an unoptimised build takes minutes to generate an RSA key.
    pub(crate) fn add_secrets(&self, data_dir: &Path) -> Result<()> {
        let mut generate = Command::new(artifacts::program("cluster-server")?);
        let secrets = succeeded(generate.arg("gen-secrets").output()?);
        fs::create_dir_all(data_dir)?;
        Ok(fs::write(data_dir.join("secrets.env"), secrets)?)
    }
}

impl Drop for Wine {
    fn drop(&mut self) {
        // Both act on this prefix alone.
        for action in ["--kill", "--wait"] {
            let _ = self.unix("wineserver").arg(action).status();
        }
    }
}

/// Wine shows the Linux file system as drive Z.
pub(crate) fn windows_path(path: &Path) -> String {
    format!("Z:{}", path.display()).replace('/', "\\")
}
