//! `cluster keys add --input`, and the address that the holder of a new key is given.

use std::fs;
use std::os::unix::fs::PermissionsExt;

use anyhow::Result;
use testkit::ApiClient;

use super::{Home, Up};

#[test]
fn a_class_list_gets_all_its_keys_or_none() -> Result<()> {
    let home = Home::new()?;
    let up = Up::start(home.command("up --no-worker --public-url https://grid.example"))?;
    let list = "No;Name\r\n1;Rossi, Emma\r\n2;Jose\u{301} Ruiz\r\n3;007\r\n";
    fs::write(home.at("class.csv"), list)?;
    let add = "keys add --input class.csv --output keys.csv";
    let output = home.command(add).output()?;
    let said = String::from_utf8_lossy(&output.stderr);
    assert!(
        said.contains("`cluster login --host https://grid.example`"),
        "{output:?}"
    );
    assert_eq!(
        home.at("keys.csv").metadata()?.permissions().mode() & 0o777,
        0o600
    );
    let rows = csv::Reader::from_path(home.at("keys.csv"))?.into_records();
    let rows = rows.collect::<Result<Vec<_>, _>>()?;
    assert_eq!(
        Vec::from_iter(rows.iter().map(|it| &it[0])),
        ["Rossi, Emma", "José Ruiz", "007"]
    );
    for row in &rows {
        let holder = ApiClient::new(up.host(), &row[1]).get("/api/auth/check")?;
        assert_eq!(holder.body["key"], row[0]);
    }

    let before = (home.run("keys"), fs::read(home.at("keys.csv"))?);
    fs::write(home.at("more.txt"), "Zoë\nLi Na\nli  na\nJOSÉ RUIZ\n=1+1\n")?;
    let error = home.fails("keys add --input more.txt --output more.csv");
    for problem in [
        "'li  na' is in the list more than once",
        "'JOSÉ RUIZ' has a key",
        "'=1+1' is no valid name",
    ] {
        assert!(error.contains(problem), "{error}");
    }
    assert!(!home.at("more.csv").exists());
    fs::write(home.at("more.txt"), "Zoë\n")?;
    for (output, problem) in [
        ("keys.csv", "may hold earlier keys"),
        ("no/keys.csv", "cannot write"),
    ] {
        let error = home.fails(&format!("keys add --input more.txt --output {output}"));
        assert!(error.contains(problem), "{error}");
    }
    assert_eq!((home.run("keys"), fs::read(home.at("keys.csv"))?), before);

    let mut remove = home.command("keys remove");
    assert!(remove.arg("Jose\u{301} Ruiz").output()?.status.success());
    assert!(!home.run("keys").contains("Ruiz"));
    Ok(())
}
