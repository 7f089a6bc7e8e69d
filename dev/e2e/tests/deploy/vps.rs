//! A machine with a web server and a site, and the operator's commands on it.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use devenv::is_root;
use serde_json::Value;
use testkit::machine::require_packages;
use testkit::{ApiClient, BootedMachine, artifacts};

/// The body of the existing site's home page.
const PAGE: &str = "the shop is open\n";
/// A typical nginx site on Debian.
const SITE: &str = r"
server {
    listen 80;
    listen [::]:80;
    server_name localhost;
    root /srv/shop;
    location /cart { return 200 'an empty cart'; }
}
";

/// The cluster's address through nginx.
pub(crate) const URL: &str = "http://localhost/cluster";
/// The installer's default directory.
pub(crate) const APP_DIR: &str = "/opt/cluster-app";
pub(crate) const SERVICE: &str = "cluster-app";

/// A machine that already serves a site.
pub(crate) struct Vps {
    pub(crate) machine: BootedMachine,
    server: String,
}

impl Vps {
    /// As [`Self::with_nginx`], with the server installed.
    pub(crate) fn installed() -> Result<Self> {
        let vps = Self::with_nginx()?;
        vps.install(&[])?;
        Ok(vps)
    }

    /// Boots a machine with nginx in front.
    pub(crate) fn with_nginx() -> Result<Self> {
        ensure!(
            is_root(),
            "only root can boot a machine with its own systemd"
        );
        require_packages(&["nginx"]);
        let machine = BootedMachine::boot()?;
        // A development build reads its pages from the clone, which the service cannot see under /tmp or /home.
        let pages = artifacts::root().canonicalize()?.join("dist");
        machine.shell(&format!(
            "mkdir /run/pages; mount --bind '{}' /run/pages; systemctl set-environment ASSETS_DIR=/run/pages",
            pages.display()
        ))?;
        Self::serving(machine)
    }

    /// Installs nginx and the site on a booted machine.
    pub(crate) fn serving(machine: BootedMachine) -> Result<Self> {
        machine.shell(
            "DEBIAN_FRONTEND=noninteractive apt-get install -y -q --no-install-recommends nginx",
        )?;
        machine.shell(&format!(
            "mkdir /srv/shop; printf '{PAGE}' > /srv/shop/index.html; rm /etc/nginx/sites-enabled/default\n\
             cat > /etc/nginx/sites-enabled/shop <<'END'\n{SITE}END\n\
             systemctl enable nginx; systemctl restart nginx"
        ))?;
        machine.enter_network()?;
        let server = artifacts::program("cluster-server")?;
        let vps = Self {
            machine,
            server: server.display().to_string(),
        };
        vps.check_site()?;
        Ok(vps)
    }

    /// The path of this build's server binary.
    pub(crate) fn binary(&self) -> &str {
        &self.server
    }

    /// Runs `cluster-server deploy`, and returns its JSON report.
    pub(crate) fn deploy(&self, arguments: &[&str]) -> Result<Value> {
        let words = [&["deploy", "--json"], arguments].concat();
        let said = self.machine.run(&self.server, &words)?;
        let report: Value = serde_json::from_str(&said.stdout)
            .with_context(|| format!("no report: {} {}", said.stdout, said.stderr))?;
        ensure!(
            report["ok"] == said.is_ok,
            "the exit code does not fit {report:#}"
        );
        Ok(report)
    }

    /// Deploys this build's server, and fails unless that succeeds.
    pub(crate) fn install(&self, arguments: &[&str]) -> Result<Value> {
        let usual = ["--domain", "localhost", "--binary", &self.server];
        let report = self.deploy(&[&usual, arguments].concat())?;
        ensure!(report["ok"] == true, "{report:#}");
        Ok(report)
    }

    /// Returns a client with the installation's current key.
    pub(crate) fn api(&self) -> Result<ApiClient> {
        Ok(ApiClient::new(URL, self.key()?))
    }

    pub(crate) fn key(&self) -> Result<String> {
        let line = self
            .machine
            .shell(&format!("grep ^CLIENT_API_KEY= {APP_DIR}/.env"))?;
        let (_, key) = line.trim().split_once('=').context("NAME=value")?;
        Ok(key.into())
    }

    /// Checks that the existing site still responds as before.
    pub(crate) fn check_site(&self) -> Result<()> {
        for (path, text) in [("/", PAGE), ("/cart", "an empty cart")] {
            let mut answer = ureq::get(format!("http://localhost{path}")).call()?;
            let found = answer.body_mut().read_to_string()?;
            ensure!(found == text, "{path} is {found:?}");
        }
        Ok(())
    }

    /// Lists content, owners and permissions of the files that an installation could touch.
    pub(crate) fn traces(&self) -> Result<String> {
        self.machine.shell(
            "cd /; for place in etc/nginx etc/caddy etc/systemd etc/fail2ban etc/passwd etc/group etc/shadow opt srv\n\
             do [ -e $place ] && find $place -not -type d -printf '%p %l %U %G %m ' \\( -type l -printf '\\n' -o -exec sha256sum {} \\; \\); done | sort",
        )
    }

    /// As [`Self::traces`], without the data directory, backups and the status file.
    pub(crate) fn lasting_traces(&self) -> Result<Vec<String>> {
        let is_lasting = |line: &&str| {
            let parts = ["/data/", "/backups/", "deploy-status"];
            !parts.iter().any(|part| line.contains(part))
        };
        let traces = self.traces()?;
        Ok(traces
            .lines()
            .filter(is_lasting)
            .map(str::to_owned)
            .collect())
    }
}

/// Time for one device to finish a small job on a busy machine.
pub(crate) const JOB_LIMIT: Duration = Duration::from_secs(120);

/// Makes another version of a binary by appending a byte, which changes only its hash.
pub(crate) fn other_version(vps: &Vps, path: &str) -> Result<()> {
    let from = vps.binary();
    vps.machine
        .shell(&format!("cp {from} {path}; printf x >> {path}"))?;
    Ok(())
}
