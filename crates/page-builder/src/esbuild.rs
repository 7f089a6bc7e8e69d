//! Minifying and bundling with esbuild. It gets no target and rewrites no syntax, so the result needs no newer browser
//! than its source.

use std::fs;
use std::io::{Seek, Write};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use anyhow::{Context, Result, ensure};

use crate::cache::Inputs;
use crate::npm;

/// The directory with the manifests that pin esbuild's version.
pub(crate) const MANIFESTS: &str = "crates/page-builder/esbuild";
/// Where esbuild is installed, relative to the build's target directory.
const DIRECTORY: &str = "esbuild";

#[derive(Debug)]
pub(crate) struct Esbuild(PathBuf);

impl Esbuild {
    pub(crate) fn install(root: &Path, target: &Path, common: &Inputs) -> Result<Self> {
        npm::install(&root.join(MANIFESTS), &target.join(DIRECTORY), common)?;
        Self::find(target)
    }

    fn find(target: &Path) -> Result<Self> {
        let directory = std::path::absolute(target.join(DIRECTORY))?;
        // The launcher in the main package would start Node.js for each file.
        let platform = fs::read_dir(directory.join("node_modules/@esbuild"))?.next();
        let platform = platform.context("esbuild has no build for this machine")??;
        Ok(Self(platform.path().join(match cfg!(windows) {
            true => "esbuild.exe",
            false => "bin/esbuild",
        })))
    }

    pub(crate) fn script(&self, source: &str) -> Result<String> {
        self.run(self.command().arg("--minify-identifiers"), source)
    }

    /// For the sandbox, whose names job code can see.
    pub(crate) fn script_with_its_names(&self, source: &str) -> Result<String> {
        self.run(&mut self.command(), source)
    }

    pub(crate) fn style_sheet(&self, source: &str) -> Result<String> {
        self.run(self.command().arg("--loader=css"), source)
    }

    /// Returns the statements of a module and of all that it imports from `directory`, in the order of their evaluation.
    pub(crate) fn bundle(&self, source: &str, directory: &Path) -> Result<String> {
        let mut command = self.command();
        command.args(["--bundle", "--format=esm", "--tree-shaking=false"]);
        self.run(command.current_dir(directory), source)
    }

    fn command(&self) -> Command {
        let mut command = Command::new(&self.0);
        command.args([
            "--minify-whitespace",
            "--legal-comments=none",
            "--log-level=warning",
        ]);
        command
    }

    fn run(&self, command: &mut Command, source: &str) -> Result<String> {
        let mut input = tempfile::tempfile()?;
        input.write_all(source.as_bytes())?;
        input.rewind()?;
        let output = command.stdin(input).stderr(Stdio::inherit()).output();
        let output = output.with_context(|| format!("cannot start {}", self.0.display()))?;
        ensure!(output.status.success(), "esbuild has failed");
        Ok(String::from_utf8(output.stdout)?)
    }
}

/// Returns the installation that the pages' build has made.
#[cfg(test)]
pub(crate) fn installed() -> Esbuild {
    let target = devenv::artifacts::target_dir().unwrap();
    Esbuild::find(&target.join(build_pages::TARGET)).unwrap()
}
