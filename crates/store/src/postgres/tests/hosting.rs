//! PostgreSQL as providers offer it: TLS, restricted roles, poolers and failover.

use std::process::Command;

use testkit::postgres::PgBouncer;

use super::*;

fn at(url: String) -> TestNode {
    TestNode {
        url,
        directory: tempfile::tempdir().unwrap(),
    }
}

fn open_error(url: String) -> String {
    at(url).try_open().unwrap_err().to_string()
}

/// Certificates made the way PostgreSQL's manual does, in the server's directory.
struct Certificates<'a>(&'a Path);

impl Certificates<'_> {
    fn openssl(&self, arguments: &str) {
        let mut command = Command::new("openssl");
        let output = command
            .args(arguments.split(' '))
            .current_dir(self.0)
            .output();
        let output = output.expect("openssl is installed");
        assert!(output.status.success(), "{output:?}");
    }

    fn request(&self, name: &str, arguments: &str) {
        self.openssl(&format!(
            "req -new -nodes -newkey ec -pkeyopt ec_paramgen_curve:P-256 -subj /CN={name} -keyout {name}.key {arguments}"
        ));
    }

    fn self_signed(&self, name: &str) {
        self.request(
            name,
            &format!("-x509 -addext subjectAltName=DNS:db.test -out {name}.crt"),
        );
    }

    fn signed_by_ca(&self, name: &str) {
        self.request(name, "-addext subjectAltName=DNS:db.test -out request");
        self.openssl(&format!(
            "x509 -req -in request -CA ca.crt -CAkey ca.key -copy_extensions copy -out {name}.crt"
        ));
    }

    /// Restarts the server with TLS on a loopback port. Returns a function from a host name and options to an address.
    fn serve(
        &self,
        postgres: &mut Postgres,
        name: &str,
        more: &str,
    ) -> impl Fn(&str, &str) -> String + use<> {
        let dir = self.0.display().to_string();
        postgres
            .take_over(&self.0.join(format!("{name}.key")))
            .unwrap();
        let settings = format!(
            "--ssl=on --ssl_cert_file={dir}/{name}.crt --ssl_key_file={dir}/{name}.key {more}"
        );
        let port = postgres
            .restart_on_loopback(&settings.split_whitespace().collect::<Vec<_>>())
            .unwrap();
        // With `hostaddr` the name is only compared with the certificate, never resolved.
        move |host, options| {
            let options = options.replace("DIR", &dir);
            format!("postgres://cluster@{host}:{port}/postgres?hostaddr=127.0.0.1&{options}")
        }
    }
}

#[test]
fn certificate_verification_follows_sslmode() {
    let mut postgres = Postgres::start();
    let dir = postgres.dir().to_owned();
    let certificates = Certificates(&dir);
    certificates.self_signed("ca");
    certificates.self_signed("other");
    certificates.signed_by_ca("server");
    let url = certificates.serve(&mut postgres, "server", "");
    for (host, options) in [
        ("db.test", "sslmode=verify-full&sslrootcert=DIR/ca.crt"),
        ("wrong.test", "sslmode=verify-ca&sslrootcert=DIR/ca.crt"),
        ("wrong.test", "sslmode=require"),
    ] {
        at(url(host, options)).try_open().expect(options);
    }
    for (host, options, expected) in [
        (
            "wrong.test",
            "sslmode=verify-full&sslrootcert=DIR/ca.crt",
            "not valid for name",
        ),
        (
            "db.test",
            "sslmode=verify-ca&sslrootcert=DIR/other.crt",
            "UnknownIssuer",
        ),
        (
            "db.test",
            "sslmode=require&sslrootcert=DIR/other.crt",
            "UnknownIssuer",
        ),
        ("db.test", "sslrootcert=system", "certificate"),
        ("db.test", "sslrootcert=DIR/missing.crt", "missing.crt"),
        ("db.test", "sslrootcert=DIR/ca.key", "no PEM certificate"),
    ] {
        let error = open_error(url(host, options));
        assert!(error.contains(expected), "{options}: {error}");
    }

    // A self-signed certificate is its own CA, and this server demands a client certificate.
    certificates.signed_by_ca("cluster");
    let rules = "local all all trust\nhostssl all all 127.0.0.1/32 cert\n";
    std::fs::write(dir.join("hba"), rules).unwrap();
    let more = format!("--hba_file={0}/hba --ssl_ca_file={0}/ca.crt", dir.display());
    let url = certificates.serve(&mut postgres, "other", &more);
    let options = "sslmode=verify-full&sslrootcert=DIR/other.crt";
    let error = open_error(url("db.test", options));
    assert!(error.contains("client certificate"), "{error}");
    let options = format!("{options}&sslcert=DIR/cluster.crt&sslkey=DIR/cluster.key");
    at(url("db.test", &options)).try_open().unwrap();
}

#[test]
fn a_version_1_certificate_works_unless_its_chain_must_be_verified() {
    let mut postgres = Postgres::start();
    let dir = postgres.dir().to_owned();
    let certificates = Certificates(&dir);
    certificates.self_signed("ca");
    // Newer versions of OpenSSL no longer issue version 1, so this one is kept, with a key made for this test alone.
    for name in ["v1.crt", "v1.key"] {
        std::fs::write(dir.join(name), include_str!("version-1.pem")).unwrap();
    }
    for protocol in ["TLSv1.2", "TLSv1.3"] {
        let more = format!("--ssl_max_protocol_version={protocol}");
        let url = certificates.serve(&mut postgres, "v1", &more);
        for options in [
            "",
            "sslmode=require",
            "sslmode=verify-ca&sslrootcert=DIR/v1.crt",
        ] {
            at(url("db.test", options)).try_open().expect(options);
        }
        let error = open_error(url("db.test", "sslmode=verify-ca&sslrootcert=DIR/ca.crt"));
        assert!(
            error.contains("reissue it with a subjectAltName"),
            "{error}"
        );
    }
}

#[tokio::test]
async fn a_role_needs_only_to_own_the_schema() {
    let postgres = Postgres::start();
    let admin = TestNode::new(&postgres);
    admin.run("CREATE ROLE app LOGIN");
    let url = format!("{}&user=app", admin.url);
    let error = open_error(url.clone());
    assert!(
        error.contains("CREATE SCHEMA cluster AUTHORIZATION"),
        "{error}"
    );
    admin.run("CREATE SCHEMA cluster AUTHORIZATION app");
    let app = at(url);
    let store = app.try_open().unwrap();
    store.insert_job(sharded_job(1)).await.unwrap();
}

#[tokio::test]
async fn hung_node_is_taken_over_despite_different_login() {
    let postgres = Postgres::start();
    let admin = TestNode::new(&postgres);
    admin.run(
        "CREATE ROLE owner; CREATE SCHEMA cluster AUTHORIZATION owner; \
         CREATE ROLE a LOGIN IN ROLE owner; ALTER ROLE a SET role = owner; \
         CREATE ROLE b LOGIN IN ROLE owner; ALTER ROLE b SET role = owner",
    );
    let logins = ["a", "b"].map(|user| at(format!("{}&user={user}", admin.url)));
    let [one, two] = logins.each_ref().map(|it| it.try_open().unwrap());
    let (resume, suspended) = std::sync::mpsc::channel::<()>();
    let hanging = one.write(move |_| Ok(suspended.recv().is_ok()));
    eventually(async || {
        two.beat(NodeFigures::default()).await.unwrap();
        two.nodes().await.unwrap().len() == 1
    })
    .await;
    drop(resume);
    assert_eq!(hanging.await, Err(StoreError::Away));
    assert_eq!(one.insert_job(sharded_job(1)).await, Err(StoreError::Taken));
}

#[tokio::test]
async fn pgbouncer_works_in_session_mode_and_is_rejected_in_the_others() {
    let postgres = Postgres::start();
    for settings in [
        "pool_mode = transaction",
        "pool_mode = transaction\nserver_round_robin = 1\nmin_pool_size = 3",
        "pool_mode = statement",
    ] {
        let pooler = PgBouncer::start(&postgres, settings).unwrap();
        let error = open_error(pooler.url());
        assert!(error.contains("session mode"), "{settings}: {error}");
        // No setting has leaked to the pool's other clients.
        let path = postgres.sql(&pooler.url(), "SHOW search_path").unwrap();
        assert_eq!(path, "\"$user\", public");
    }

    let pooler = PgBouncer::start(&postgres, "pool_mode = session").unwrap();
    let own = at(pooler.url());
    let store = own.try_open().unwrap();
    store.insert_job(sharded_job(1)).await.unwrap();
    postgres.end_connections().unwrap();
    eventually(async || persist(&store, delta(job_id(1), 1, 0..=4)).await.is_ok()).await;
    assert_eq!(only_unfinished(&store).await.completed, shards([0..=4]));
}

/// Opens a store with one job, whose address lists a primary and then its synchronous standby.
async fn replicated(primary: &Postgres) -> (Postgres, TestNode, PostgresStore) {
    let url = primary.create_database().unwrap();
    let standby = primary.start_standby().unwrap();
    let own = at(format!("{url}&host={}", standby.dir().display()));
    let store = own.try_open().unwrap();
    store.insert_job(sharded_job(1)).await.unwrap();
    (standby, own, store)
}

#[tokio::test]
async fn a_standby_is_used_only_once_it_is_promoted() {
    let mut primary = Postgres::start();
    let (standby, _own, store) = replicated(&primary).await;
    let write = async |seq| persist(&store, delta(job_id(1), seq, seq..=seq)).await;

    primary.kill().unwrap();
    eventually(async || write(1).await == Err(StoreError::ReadOnly)).await;
    primary.restart().unwrap();
    eventually(async || write(1).await.is_ok()).await;

    primary.kill().unwrap();
    standby.promote().unwrap();
    eventually(async || write(2).await.is_ok()).await;
    assert_eq!(only_unfinished(&store).await.completed, shards([1..=2]));
}

#[tokio::test]
async fn all_connections_leave_a_primary_that_turns_read_only() {
    let primary = Postgres::start();
    let (standby, _own, store) = replicated(&primary).await;
    assert!(only_unfinished(&store).await.completed.is_empty());
    primary.set("default_transaction_read_only", "on").unwrap();
    eventually(async || store.note_workers(job_id(1), 1).await == Err(StoreError::ReadOnly)).await;

    standby.promote().unwrap();
    persist(&store, delta(job_id(1), 1, 0..=4)).await.unwrap();
    // The old primary still answers, with stale data.
    assert_eq!(only_unfinished(&store).await.completed, shards([0..=4]));
}
