//! Building from a clone or a repository. The compiler is mocked, with different output for each commit.

use anyhow::{Result, ensure};
use serde_json::Value;

use crate::vps::{APP_DIR, Vps};

/// A script that creates a mock `cargo`, an origin repository, and a clone owned by a non-root user.
const REPOSITORY: &str = r#"
cat > /usr/local/bin/cargo <<'END'
#!/bin/sh
[ "$1" = --version ] && exit
id -un > /tmp/builder-$(id -un)
mkdir -p target/release
cp /usr/local/lib/real target/release/cluster-server
git rev-parse HEAD >> target/release/cluster-server
END
chmod 755 /usr/local/bin/cargo
mkdir -p /root/.cargo/bin; rm -f /root/.cargo/bin/cargo; cp /usr/local/bin/cargo /root/.cargo/bin/
git config --system user.name a; git config --system user.email a@example.org
git init -q -b main /srv/origin; cd /srv/origin
mkdir server deploy; touch server/Cargo.toml deploy/setup_vps.sh
git add .; git commit -qm first
git clone -q /srv/origin /srv/clone; chown -R daemon /srv/clone; chown -R daemon /srv/origin
"#;

const TOKEN: &str = "token-of-somebody";

/// A script that starts a Git server with HTTPS and basic authentication. On each request, it appends the command lines
/// of all processes to `/run/seen`.
const GIT_SERVER: &str = r#"
apt-get install -y -q --no-install-recommends fcgiwrap
cp -r /srv/origin /srv/published; chown -R root /srv/published
openssl req -x509 -newkey rsa:2048 -nodes -days 2 -subj /CN=localhost -addext subjectAltName=DNS:localhost \
    -keyout /etc/ssl/git.key -out /etc/ssl/git.pem 2> /dev/null
git config --system http.sslCAInfo /etc/ssl/git.pem
cat > /usr/local/lib/git-server <<'END'
#!/bin/sh
cat /proc/[0-9]*/cmdline >> /run/seen 2> /dev/null
exec git http-backend
END
chmod 755 /usr/local/lib/git-server
cat > /etc/nginx/conf.d/git.conf <<'END'
server {
    listen 8443 ssl;
    ssl_certificate /etc/ssl/git.pem;
    ssl_certificate_key /etc/ssl/git.key;
    auth_basic repositories;
    auth_basic_user_file /etc/nginx/git-users;
    location / {
        include fastcgi_params;
        fastcgi_param SCRIPT_FILENAME /usr/local/lib/git-server;
        fastcgi_param PATH_INFO $uri;
        fastcgi_param GIT_PROJECT_ROOT /srv;
        fastcgi_param GIT_HTTP_EXPORT_ALL yes;
        fastcgi_pass unix:/run/git.socket;
    }
}
END
fcgiwrap -s unix:/run/git.socket > /dev/null 2>&1 &
sleep 1; chmod 666 /run/git.socket
systemctl reload nginx
"#;

/// Returns the message of a report's step, or an empty string if there is no such step.
fn step_message(report: &Value, step: &str) -> String {
    let steps = report["steps"].as_array().unwrap();
    let found = steps.iter().find(|it| it["name"] == step);
    found.map_or_else(String::new, |it| it["text"].as_str().unwrap().into())
}

#[test]
#[ignore = "slow; `cargo xtask deploy-matrix` runs it"]
fn clone_is_pulled_and_built_as_its_owner() -> Result<()> {
    let vps = Vps::with_nginx()?;
    vps.machine.shell(&format!(
        "cp {} /usr/local/lib/real\n{REPOSITORY}",
        vps.binary()
    ))?;
    let commit = |text: &str| {
        vps.machine.shell(&format!(
            "cd /srv/origin; runuser -u daemon -- git commit -q --allow-empty -m {text}"
        ))
    };
    let deploy = |arguments: &[&str]| -> Result<Value> {
        let usual = ["--domain", "localhost", "--rotate-client-key", "0"];
        let report = vps.deploy(&[&usual, arguments].concat())?;
        ensure!(report["ok"] == true, "{report:#}");
        Ok(report)
    };
    let current = || vps.machine.shell(&format!("readlink {APP_DIR}/current"));

    commit("second")?;
    let report = deploy(&["--source-dir", "/srv/clone"])?;
    ensure!(
        step_message(&report, "source").ends_with("second"),
        "{report:#}"
    );
    ensure!(vps.machine.file("/tmp/builder-daemon").exists());
    let second = current()?;

    // A clone with local changes is not updated.
    commit("third")?;
    vps.machine
        .shell("echo mine > /srv/clone/xtask/Cargo.toml")?;
    let report = deploy(&[])?;
    ensure!(
        step_message(&report, "source").contains("has local changes"),
        "{report:#}"
    );
    assert_eq!(current()?, second);

    // Build from a remote repository, which root clones.
    vps.machine
        .shell("cp -r /srv/origin /srv/published; chown -R root /srv/published")?;
    let url = "file:///srv/published";
    let report = deploy(&["--source-mode", "remote", "--repo-url", url])?;
    ensure!(
        step_message(&report, "programs").ends_with(url),
        "{report:#}"
    );
    assert_ne!(current()?, second);
    Ok(())
}

#[test]
#[ignore = "slow; `cargo xtask deploy-matrix` runs it"]
fn token_in_repository_url_is_not_leaked() -> Result<()> {
    let vps = Vps::with_nginx()?;
    vps.machine.shell(&format!(
        "cp {} /usr/local/lib/real\n{REPOSITORY}\n{GIT_SERVER}
         echo 'me@home:{{PLAIN}}{TOKEN}' > /etc/nginx/git-users",
        vps.binary()
    ))?;
    let deploy = |arguments: &[&str]| vps.deploy(&[&["--domain", "localhost"], arguments].concat());
    let address = |repository: &str| {
        format!("--repo-url=https://me%40home:{TOKEN}@localhost:8443/{repository}")
    };
    let refused = deploy(&[&address("nothing")])?;
    ensure!(refused["ok"] == false, "{refused:#}");
    let typed = deploy(&[&address("published/.git")])?;
    ensure!(typed["ok"] == true, "{typed:#}");

    // This run uses the stored URL, so the token must not appear in any process's arguments.
    vps.machine.shell("rm /run/seen")?;
    let remembered = deploy(&[])?;
    ensure!(
        step_message(&remembered, "programs").contains("already"),
        "{remembered:#}"
    );
    let seen = vps.machine.shell("tr '\\0' ' ' < /run/seen")?;
    ensure!(seen.contains("https://localhost:8443/published"), "{seen}");
    let files = vps.machine.shell(&format!(
        "cd /; journalctl > /tmp/journal; grep -rl {TOKEN} etc opt root srv tmp var/log || true"
    ))?;
    assert_eq!(files, "etc/nginx/git-users\nopt/cluster-app/deploy.json\n");
    for text in [
        refused.to_string(),
        typed.to_string(),
        remembered.to_string(),
        seen,
    ] {
        ensure!(!text.contains(TOKEN), "{text}");
    }
    Ok(())
}

#[test]
#[ignore = "slow; `cargo xtask deploy-matrix` runs it"]
fn client_key_is_shown_on_terminal_but_not_logged() -> Result<()> {
    let vps = Vps::with_nginx()?;
    let server = vps.binary();
    let shown = vps.machine.shell(&format!(
        "script --return --command '{server} deploy --yes --domain localhost --binary {server}' /dev/null"
    ))?;
    let key = vps.key()?;
    ensure!(shown.contains(&format!("API key:     {key}")), "{shown}");
    let files = vps.machine.shell(&format!(
        "cd /; journalctl > /tmp/journal; grep -rl -e {key} etc opt root srv tmp var/log || true"
    ))?;
    assert_eq!(files, "opt/cluster-app/.env\n");
    Ok(())
}
