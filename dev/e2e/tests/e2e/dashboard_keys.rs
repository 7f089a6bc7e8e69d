//! The dashboard keeps each key's data apart, and sends a secret only on purpose.

use anyhow::Result;
use serde_json::{Value, json};
use testkit::Page;

use crate::client_page::{go, value_of};
use crate::cluster::{Cluster, text};
use crate::dashboard::{open_at, shows};

const IS_IN: &str = "document.querySelector('#views')?.checkVisibility()";
const IS_OUT: &str = "document.querySelector('#key')?.checkVisibility()";
const VECTORS: &str = include_str!("../../../../clients/testdata/secrets.json");

/// Posts each vector to the server, and declines each question. Returns the entries that had the wrong outcome.
const TRY_VECTORS: &str = "async ({ files = [], named = [], rows = [] }, key) => {
    const decline = new MutationObserver(() => document.querySelector('dialog[open]')?.close());
    decline.observe(document.body, { childList: true });
    const wrong = [];
    files.push(...named.map(([name, text, names]) => [new File([text], name), names]));
    for (const [path, vectors] of [['api/files', files], ['api/datasets?format=lines', rows]]) {
        for (const [body, names] of vectors) {
            const said = await late('sendRequest', key, path, { method: 'POST', body }).then(() => '', String);
            const shapes = { url_password: 'a URL with a password', private_key: 'a private key' };
            const expected = names.map((name) => shapes[name] ?? `a value for ${name}`).sort();
            const found = /contains (.*), so it was not sent/.exec(said)?.[1].split(' and ').sort() ?? [said];
            if (String(found) !== String(expected)) wrong.push([body, said]);
        }
    }
    decline.disconnect();
    return wrong;
}";

/// Stores a file, of which a broken request delivers other bytes. Returns whether the server has the right ones in the end.
const STORE_WITH_BREAK: &str = "async (key) => {
    const [file, send] = [new Blob(['a'.repeat(300000)]), fetch];
    globalThis.fetch = async (url, init) => {
        if (url?.endsWith?.('api/files') !== true) return send(url, init);
        globalThis.fetch = send;
        await send(url, { ...init, body: 'damaged' });
        throw new TypeError('The connection has broken.');
    };
    const { hash } = JSON.parse(await late('storeFile', key, file, 'file', () => {}));
    const response = await late('sendRequest', key, `api/files/${hash}`);
    return fetch === send && (await response.text()) === (await file.text());
}";

async fn type_program(page: &Page, code: &str) -> Result<()> {
    go(page, "new").await?;
    page.wait_until("document.querySelector('.cm-content#code')")
        .await?;
    page.fill("#code", code).await?;
    page.wait_until("JSON.stringify(sessionStorage).includes('return')")
        .await
}

/// Checks that the tab of the key `name` has nothing of a draft that contained "private".
async fn check_is_fresh(page: &Page, name: &str) -> Result<()> {
    shows(page, "#role", name).await?;
    go(page, "new").await?;
    page.wait_until("document.querySelector('.cm-content#code')")
        .await?;
    assert!(!value_of(page, "#code").await?.contains("private"));
    assert_eq!(
        page.evaluate("JSON.stringify(sessionStorage).includes('private')")
            .await?,
        false
    );
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn tab_has_only_the_data_of_its_key() -> Result<()> {
    let cluster = Cluster::start().await?;
    let api = cluster.api();
    let create = |name| {
        anyhow::Ok(text(&api.post("/api/keys", &json!({"name": name}))?.body, "key")?.to_owned())
    };
    let (ada, ben, cleo) = (create("ada")?, create("ben")?, create("cleo")?);
    let address = format!("{}/client", cluster.server.base());
    let page = cluster
        .browser
        .open_isolated(&format!("{address}#key={ada}"))
        .await?;
    page.wait_until(IS_IN).await?;
    type_program(&page, "return 'private to ada'").await?;

    page.evaluate(&format!("location.hash = 'key={ada}'"))
        .await?;
    shows(&page, "#code", "private to ada").await?;
    page.evaluate(&format!("location.hash = 'key={ben}'"))
        .await?;
    check_is_fresh(&page, "ben").await?;

    type_program(&page, "return 'private to ben'").await?;
    api.delete("/api/keys/ben")?;
    page.evaluate("location.hash = 'jobs'").await?;
    page.wait_until(IS_OUT).await?;
    page.fill("#key", &cleo).await?;
    page.click("#remember").await?;
    page.click("#sign-in").await?;
    check_is_fresh(&page, "cleo").await?;

    let second = cluster.browser.open_beside(&page, &address).await?;
    let away = cluster.browser.open_beside(&page, &address).await?;
    away.wait_until(IS_IN).await?;
    away.goto(&format!("{}/licences", cluster.server.base()))
        .await?;
    second.call("Page.bringToFront", json!({})).await?;
    second.wait_until(IS_IN).await?;
    type_program(&second, "return 'private to cleo'").await?;
    page.call("Page.bringToFront", json!({})).await?;
    page.click("#sign-out").await?;
    away.evaluate("history.back()").await?;
    for tab in [&page, &second, &away] {
        tab.wait_until(&format!("{IS_OUT} && sessionStorage.length === 0"))
            .await?;
    }
    cluster.close().await
}

#[tokio::test(flavor = "multi_thread")]
async fn secrets_are_sent_only_on_purpose_and_names_are_checked() -> Result<()> {
    let cluster = Cluster::start().await?;
    let page = open_at(&cluster, "new").await?;
    let key = "sessionStorage.cluster_client_token";
    let vectors: Value = serde_json::from_str(VECTORS)?;
    // One evaluation has a time limit, which all vectors together can exceed on a busy machine.
    for section in ["files", "named", "rows"] {
        for part in vectors[section].as_array().expect("a list").chunks(8) {
            let part = json!({section: part});
            let script = format!("({TRY_VECTORS})({part}, {key})");
            assert_eq!(page.evaluate(&script).await?, json!([]));
        }
    }

    let store = format!("({STORE_WITH_BREAK})({key})");
    assert_eq!(page.evaluate(&store).await?, true);

    type_program(&page, "const password = 'made-up-41f07be29a6c'; return 1").await?;
    page.click("#submit").await?;
    shows(&page, "dialog", "a value for password").await?;
    page.evaluate("location.hash = 'jobs'").await?;
    page.wait_until("!document.querySelector('dialog')").await?;
    go(&page, "new").await?;
    shows(&page, "#code", "made-up").await?;
    page.click("#submit").await?;
    page.click("dialog [value=no]").await?;
    shows(&page, "#panel-script", "so it was not sent").await?;
    let jobs = || {
        anyhow::Ok(
            cluster.api().get("/api/jobs")?.body["jobs"]
                .as_array()
                .map(Vec::len),
        )
    };
    assert_eq!(jobs()?, Some(0));
    page.click("#submit").await?;
    page.click("dialog [value=yes]").await?;
    page.wait_until("document.querySelector('#job-id')").await?;
    assert_eq!(jobs()?, Some(1));

    go(&page, "keys").await?;
    page.fill("#key-name", "Emma Rossi").await?;
    page.click("#make-key").await?;
    page.click("#copy-new-key").await?;
    shows(&page, "#copy-new-key", "Copied").await?;
    page.fill("#key-name", "emma rossi").await?;
    page.click("#make-key").await?;
    shows(&page, "main", "A key with this name already exists").await?;

    go(&page, "invites").await?;
    page.evaluate(
        "document.querySelector('#invite-group').closest('details')?.setAttribute('open', '')",
    )
    .await?;
    page.fill("#invite-group", "My Lab").await?;
    page.evaluate("document.querySelector('#invite-group').form.requestSubmit()")
        .await?;
    shows(&page, "#invite-error", "The name of a group must be").await?;
    assert_eq!(
        page.evaluate("document.activeElement.id").await?,
        Value::from("invite-group")
    );
    cluster.close().await
}
