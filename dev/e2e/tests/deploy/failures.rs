//! Failed deployments: the machine is unchanged, the report names the cause, and the next run works.

use anyhow::{Result, ensure};
use serde_json::{Value, json};

use crate::vps::{SERVICE, Vps};

/// An injected failure, and how to undo it.
struct Failure {
    /// The shell script that causes the failure.
    cause: &'static str,
    cure: &'static str,
    /// Extra arguments for `deploy`.
    arguments: &'static [&'static str],
    /// The step that must fail, and a substring of its message.
    expected: (&'static str, &'static str),
}

/// If a failure's script creates this file, it is deployed instead of the real server.
const SERVER: &str = "/usr/local/lib/faulty-server";

const FAILURES: [Failure; 10] = [
    // The whole site requires a password.
    Failure {
        cause: "echo 'auth_basic closed; auth_basic_user_file /dev/null;' > /etc/nginx/conf.d/closed.conf
                systemctl reload nginx",
        cure: "rm /etc/nginx/conf.d/closed.conf; systemctl restart nginx",
        arguments: &[],
        expected: ("web server", "401"),
    },
    // A configuration error that nginx has not loaded yet.
    Failure {
        cause: "echo 'nonsense on;' > /etc/nginx/conf.d/nonsense.conf",
        cure: "rm /etc/nginx/conf.d/nonsense.conf",
        arguments: &[],
        expected: ("web server", "nonsense"),
    },
    Failure {
        cause: "systemctl stop nginx",
        cure: "systemctl start nginx",
        arguments: &[],
        expected: ("web server", "start nginx or Caddy"),
    },
    Failure {
        cause: "mv /run/nginx.pid /run/nginx.gone",
        cure: "mv /run/nginx.gone /run/nginx.pid",
        arguments: &[],
        expected: ("web server", "nginx.pid"),
    },
    Failure {
        cause: "mkdir /opt/cluster-app; mount -t tmpfs -o size=1m tmpfs /opt/cluster-app",
        cure: "umount /opt/cluster-app; rmdir /opt/cluster-app",
        arguments: &[],
        expected: ("programs", "No space left on device"),
    },
    // Ctrl-C, at a reproducible moment.
    Failure {
        cause: "printf '#!/bin/sh\\nkill -INT $PPID; echo cluster-server 9' > /usr/local/lib/faulty-server
                chmod 755 /usr/local/lib/faulty-server",
        cure: "rm /usr/local/lib/faulty-server",
        arguments: &[],
        expected: ("programs", "interrupted"),
    },
    Failure {
        cause: "printf '#!/bin/sh\\n[ \"$1\" = --version ] && echo cluster-server 9' > /usr/local/lib/faulty-server
                chmod 755 /usr/local/lib/faulty-server",
        cure: "rm /usr/local/lib/faulty-server",
        arguments: &[],
        expected: ("service", "does not start"),
    },
    Failure {
        // Packages must be downloaded, but there is no network.
        cause: "mkdir -p /run/empty/partial
                echo 'Dir::Cache::archives \"/run/empty\";' > /etc/apt/apt.conf.d/zz-empty",
        cure: "rm /etc/apt/apt.conf.d/zz-empty",
        arguments: &["--install-fail2ban", "1"],
        expected: ("fail2ban", "cannot install"),
    },
    Failure {
        cause: "printf '[Service]\nExecStart=/bin/true\n' > /etc/systemd/system/cluster-app.service
                systemctl daemon-reload",
        cure: "rm /etc/systemd/system/cluster-app.service; systemctl daemon-reload",
        arguments: &[],
        expected: ("machine", "--service-name"),
    },
    Failure {
        cause: "systemd-socket-activate -l 127.0.0.1:18080 true > /dev/null 2>&1 &
                echo $! > /run/listener; sleep 1",
        cure: "kill $(cat /run/listener)",
        arguments: &[],
        expected: ("machine", "--app-port"),
    },
];

#[test]
#[ignore = "slow; `cargo xtask deploy-matrix` runs it"]
fn failed_step_leaves_the_machine_unchanged() -> Result<()> {
    let vps = Vps::with_nginx()?;
    let before = vps.traces()?;
    for failure in &FAILURES {
        vps.machine.shell(failure.cause)?;
        let is_given = vps.machine.file(SERVER).exists();
        let server = if is_given { SERVER } else { vps.binary() };
        let usual = ["--domain", "localhost", "--binary", server];
        let report = vps.deploy(&[&usual, failure.arguments].concat());
        vps.machine.shell(failure.cure)?;
        check(&report?, failure)?;
        assert_eq!(vps.traces()?, before, "{}", failure.cause);
        vps.check_site()?;
    }
    let journal = vps
        .machine
        .shell(&format!("journalctl --identifier {SERVICE}"))?;
    for failure in &FAILURES {
        ensure!(journal.contains(failure.expected.1), "{journal}");
    }
    vps.install(&[]).map(|_| ())
}

#[test]
#[ignore = "slow; `cargo xtask deploy-matrix` runs it"]
fn site_without_https_is_published_only_on_request() -> Result<()> {
    let vps = Vps::with_nginx()?;
    let before = vps.traces()?;
    // nginx serves any name from its only site.
    let usual = ["--domain", "shop.test", "--binary", vps.binary()];
    let refused = vps.deploy(&usual)?;
    assert_eq!(refused["ok"], false, "{refused:#}");
    assert!(
        refused.to_string().contains("--allow-plain-http"),
        "{refused:#}"
    );
    assert_eq!(vps.traces()?, before);
    let allowed = vps.deploy(&[&usual[..], &["--allow-plain-http", "--dry-run"]].concat())?;
    assert_eq!(allowed["ok"], true, "{allowed:#}");
    Ok(())
}

fn check(report: &Value, failure: &Failure) -> Result<()> {
    let (step, text) = failure.expected;
    let steps = report["steps"].as_array().unwrap();
    let failed = steps.iter().find(|step| step["outcome"] == "failed");
    let is_reported = failed.is_some_and(|failed| {
        failed["name"] == step
            && failed["text"]
                .as_str()
                .is_some_and(|message| message.contains(text))
    });
    ensure!(is_reported, "{step}: {text} is not in {report:#}");
    assert_eq!(
        (&report["ok"], &report["leftBehind"]),
        (&json!(false), &json!([])),
        "{report:#}"
    );
    Ok(())
}
