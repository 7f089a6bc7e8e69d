//! `cluster doctor --jobs` with real tabs.

use anyhow::Result;

use crate::cluster::Cluster;
use crate::command_line::cluster;

mod scientific {
    use testkit::PackageMirror;

    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn jobs_check_runs_each_language_and_names_the_browser_that_fails() -> Result<()> {
        let mirror = PackageMirror::scientific()?;
        let net = Cluster::start_with(|setup| mirror.used_by(setup)).await?;
        let check = async |code, lines: &[&str]| -> Result<()> {
            let ran = cluster(&net.server, &["doctor", "--jobs"]).await?;
            let has_all = lines.iter().all(|it| ran.stdout.contains(it));
            assert!(has_all && ran.code == Some(code), "{}", ran.stdout);
            Ok(())
        };
        check(1, &["fail  wasi        no worker is connected"]).await?;

        let _tab = net.join().await?;
        let lines = [
            "ok    javascript  works in Chromium on Linux",
            "ok    python      with numpy, works in Chromium on Linux",
            "ok    wasi        works in Chromium on Linux",
        ];
        check(0, &lines).await?;
        let jobs = net.api().get("/api/jobs")?;
        assert_eq!(jobs.body["jobs"], serde_json::json!([]));

        // The operator's wheel replaces numpy with one that cannot be imported.
        let script = "import zipfile
with zipfile.ZipFile('numpy-9-py3-none-any.whl', 'w') as wheel:
    wheel.writestr('numpy/__init__.py', 'raise ImportError(\"broken build\")')
    wheel.writestr('numpy-9.dist-info/METADATA', 'Name: numpy\\nVersion: 9')
    wheel.writestr('numpy-9.dist-info/WHEEL', 'Tag: py3-none-any')";
        let wheels = net.data().join("wheels");
        std::fs::create_dir_all(&wheels)?;
        let mut python = std::process::Command::new("python3");
        assert!(
            python
                .args(["-c", script])
                .current_dir(wheels)
                .status()?
                .success()
        );
        let failure = "fail  python      fails in Chromium on Linux";
        check(
            1,
            &[lines[0], failure, "ImportError: broken build", lines[2]],
        )
        .await?;
        net.close().await
    }
}
