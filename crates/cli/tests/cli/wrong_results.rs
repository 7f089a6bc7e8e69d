//! Tests that the command fails where it could only give a wrong result.

use std::fs;
use std::process::Command;

use serde_json::json;

use crate::programs::{JOB, cluster, command, common_routes, job, stderr};
use crate::routes::{Reply, Routes};

/// Mocks a finished job with a sum.
fn summing() -> Routes {
    Routes::new(move |request| match request.line.as_str() {
        line if line.contains("/logs?") => Reply::Json(200, String::new()),
        line if line.starts_with(&format!("get /api/jobs/{JOB}")) => {
            let reducer = json!({"type": "sum", "fields": ["n", "x"]});
            let result = json!({
                "reducer": reducer, "aggregate": {"n": 9_007_199_254_740_992_u64, "x": 0.3},
                "aggregateExact": {"n": "9007199254740993", "x": "0.3000000000000000166"},
                "completedShards": 2, "totalShards": 2,
            });
            job(
                "done",
                json!({"total": 2, "completed": 2, "failed": 0}),
                &reducer,
                result,
            )
        }
        _ => common_routes(request),
    })
}

#[test]
fn argument_keeps_its_digits_or_is_refused() {
    let (server, directory) = (summing(), tempfile::tempdir().unwrap());
    fs::write(directory.path().join("f.js"), "return args").unwrap();
    let run = |flags: &[&str]| {
        cluster(
            &server,
            directory.path(),
            &[&["run", "f.js", "--detach"], flags].concat(),
        )
    };
    let refused = run(&["--arg", "v=0.12345678901234567890123"]);
    assert_eq!(refused.status.code(), Some(2));
    assert!(stderr(&refused).contains(r#"--args-json '{"v":"0.12345678901234567890123"}'"#));
    let long = r#"{"n":123456789012345678901234}"#;
    assert!(
        run(&["--args-json", long, "--arg", "rate=0.50"])
            .status
            .success()
    );
    let sent = server.requests("post /api/jobs/run").pop().unwrap().body;
    let expected = r#""args":{"n":123456789012345678901234,"rate":0.50}"#;
    assert!(String::from_utf8(sent).unwrap().contains(expected));
}

#[test]
fn sum_of_integers_has_all_its_digits() {
    let directory = tempfile::tempdir().unwrap();
    let output = cluster(&summing(), directory.path(), &["results", JOB]);
    let printed = String::from_utf8(output.stdout).unwrap();
    assert_eq!(printed, "{\n  \"n\": 9007199254740993,\n  \"x\": 0.3\n}\n");
}

#[test]
fn setting_that_devices_would_misread_is_refused() {
    let directory = tempfile::tempdir().unwrap();
    fs::write(directory.path().join("f.wasm"), b"\0asm\x01\0\0\0").unwrap();
    for (zone, flag, message) in [
        ("JST-9", "--env=A=1", "time zone JST-9 has no name"),
        ("UTC", "--env=SEED={seed}", "{seed} is not filled in"),
    ] {
        let server = summing();
        let output = Command::new(env!("CARGO_BIN_EXE_cluster"))
            .args([
                "run",
                "f.wasm",
                flag,
                "--host",
                &server.host,
                "--client-token",
                "key",
            ])
            .current_dir(directory.path())
            .env_clear()
            .env("TZ", zone)
            .output()
            .unwrap();
        assert_eq!(output.status.code(), Some(2), "{output:?}");
        assert!(stderr(&output).contains(message), "{output:?}");
    }
}

#[test]
fn other_major_version_of_a_used_package_is_refused() {
    let server = Routes::new(|request| match request.line.as_str() {
        "get /api/packages" => {
            let offer = |name| json!({"name": name, "version": "3.0", "imports": [name]});
            let packages = ["acme_frames", "acme_plots", "acme_arrays"].map(offer);
            Reply::Json(200, json!({"packages": packages}).to_string())
        }
        _ => common_routes(request),
    });
    let (directory, site) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    for (name, version, requirement) in [
        ("acme_frames", "2.3", "acme-arrays"),
        ("acme_plots", "3.1", "acme-frames>=1"),
        ("acme_arrays", "3.9", "acme-frames; extra == 'tables'"),
    ] {
        let info = site.path().join(format!("{name}-{version}.dist-info"));
        fs::create_dir(&info).unwrap();
        let metadata = format!("Name: {name}\nVersion: {version}\nRequires-Dist: {requirement}\n");
        fs::write(info.join("METADATA"), metadata).unwrap();
        fs::write(info.join("WHEEL"), "Root-Is-Purelib: false\n").unwrap();
    }
    fs::write(directory.path().join("json.py"), "raise SystemExit").unwrap();
    for (module, flag, is_refused) in [
        ("acme_frames", "--detach", true),
        ("acme_plots", "--detach", true),
        ("acme_arrays", "--detach", false),
        ("acme_frames", "--package=acme-frames>=2", true),
        ("acme_frames", "--package=acme-frames==3.0", false),
    ] {
        fs::write(directory.path().join("f.py"), format!("import {module}")).unwrap();
        let mut args = vec!["run", "f.py", "--detach", flag];
        args.dedup();
        args.extend(["--host", &server.host, "--client-token", "key"]);
        let mut run = command(directory.path(), &args);
        run.env("PATH", std::env::var_os("PATH").unwrap());
        let output = run.env("PYTHONPATH", site.path()).output().unwrap();
        let messages = stderr(&output);
        assert_eq!(output.status.success(), !is_refused, "{module}: {messages}");
        for text in [
            "acme-frames is 2.3 on this machine and 3.0 on devices, and",
            "-m pip install acme-frames==3.0`",
        ] {
            assert_eq!(messages.contains(text), is_refused, "{messages}");
        }
    }
}

#[test]
fn r_program_is_refused_with_its_recipe() {
    let (server, directory) = (summing(), tempfile::tempdir().unwrap());
    fs::write(directory.path().join("boot.R"), "x <- c(1, 2)").unwrap();
    for line in [
        "run boot.R",
        "map boot.R --grid n=1..2",
        "map boot.R {} ::: 1",
        "map Rscript boot.R {} ::: 1",
    ] {
        let mut args = Vec::from_iter(line.split(' '));
        args.splice(1..1, ["--host", &server.host, "--client-token", "key"]);
        let output = command(directory.path(), &args).output().unwrap();
        assert_eq!(output.status.code(), Some(2), "{line}");
        assert!(stderr(&output).contains("docs/RECIPES.md#r"), "{line}");
    }
}

#[test]
fn seeded_generator_at_the_top_of_a_module_may_run_only_once() {
    let (server, directory) = (summing(), tempfile::tempdir().unwrap());
    let code = "const rng = mulberry32(42);\nexport default () => rng();\n";
    fs::write(directory.path().join("f.js"), code).unwrap();
    let run = |line: &str| cluster(&server, directory.path(), &Vec::from_iter(line.split(' ')));
    for line in ["run f.js --units 9", "map f.js --grid n=1..9"] {
        assert!(stderr(&run(line)).contains("generator in `rng`"), "{line}");
    }
    assert!(run("run f.js --detach").status.success());
}
