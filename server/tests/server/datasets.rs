//! Tests of `/api/datasets`.

use serde_json::{Value, json};
use shared::ids::Digest32;

use crate::support::{Client, Response, TestServer};

async fn post(client: &Client, query: &str, bytes: &[u8]) -> Response {
    let path = format!("/api/datasets{query}");
    client.send("POST", &path, &[], bytes.to_vec()).await
}

fn id(response: &Response) -> String {
    assert_eq!(response.status, 201, "{}", response.text);
    response.json()["dataset"].as_str().unwrap().to_owned()
}

#[tokio::test]
async fn csv_dataset_can_be_created_paged_and_deleted() {
    let server = TestServer::start().await;
    let client = &server.client;
    let made = post(
        client,
        "?types=zip:text",
        b"zip,price\n123,9.5\n456,7\n789,1\n",
    )
    .await;
    let path = format!("/api/datasets/{}", id(&made));
    let made = made.json();
    assert_eq!(made["items"], 3);
    assert_eq!(made["format"], "csv");
    let columns = json!([{"name": "zip", "type": "text"}, {"name": "price", "type": "number"}]);
    assert_eq!(made["columns"], columns);
    assert_eq!(made["sample"][0], json!({"zip": "123", "price": 9.5}));

    let found = client.get(&path).await.json();
    assert_eq!(found["columns"], columns);
    let page = client.get(&format!("{path}/items?from=1&limit=1")).await;
    let second = json!({"items": [{"zip": "456", "price": 7}], "next": 2});
    assert_eq!(page.json(), second);
    let rest = client.get(&format!("{path}/items?from=2")).await.json();
    assert_eq!(rest["next"], Value::Null);
    let beyond = client.get(&format!("{path}/items?from=9")).await.json();
    assert_eq!(beyond, json!({"items": [], "next": null}));
    let listed = client.get("/api/datasets").await.json();
    assert_eq!(listed["datasets"][0]["dataset"], made["dataset"]);

    assert_eq!(client.delete(&path).await.status, 204);
    let gone = client.get(&format!("{path}/items")).await;
    assert_eq!(gone.error(404), "Dataset not found.");
}

#[tokio::test]
async fn doubtful_column_stops_only_a_program_that_may_use_it() {
    let server = TestServer::start().await;
    let client = &server.client;
    let run = async |query: &str, code: &str| {
        let made = post(client, query, b"margin,width\n5,20\n6,-\n").await;
        let job = json!({"code": code, "items": id(&made)});
        client.post("/api/jobs/run", &job).await
    };
    let refusal = run("", "return item.width + 6").await.error(400);
    assert!(refusal.starts_with("Line 3 has '-'"), "{refusal}");
    for (query, code) in [
        ("", "return item.margin + 6"),
        ("?types=width:number", "return item.width + 6"),
    ] {
        let accepted = run(query, code).await;
        assert!(accepted.json()["jobId"].is_string(), "{}", accepted.text);
    }
}

#[tokio::test]
async fn dataset_is_assembled_from_uploaded_parts() {
    let server = TestServer::start().await;
    let client = &server.client;
    let parts: [&[u8]; 2] = [b"{\"n\": 1}\n{\"n\"", b": 2}\n"];
    let hashes = parts.map(|part| Digest32::of(part).to_string());
    let list = json!({ "files": hashes }).to_string();
    let kind = [("content-type", "application/vnd.cluster.files+json")];
    let make = || client.send("POST", "/api/datasets", &kind, list.clone().into());
    let stored = client.send("POST", "/api/files", &[], parts[0].to_vec());
    assert_eq!(stored.await.status, 201);
    let rejected = make().await;
    rejected.error(409);
    assert_eq!(rejected.json()["missing"], json!([hashes[1]]));
    let stored = client.send("POST", "/api/files", &[], parts[1].to_vec());
    assert_eq!(stored.await.status, 201);
    assert_eq!(make().await.json()["sample"], json!([{"n": 1}, {"n": 2}]));
}

#[tokio::test]
async fn file_referenced_by_dataset_must_exist_and_cannot_be_deleted() {
    let server = TestServer::start().await;
    let client = &server.client;
    let hash = Digest32::of(b"picture").to_string();
    let items = json!({"name": "a.png", "file": {"$file": hash}}).to_string();
    let rejected = post(client, "", items.as_bytes()).await;
    rejected.error(409);
    assert_eq!(rejected.json()["missing"], json!([hash]));
    client
        .send("POST", "/api/files", &[], b"picture".to_vec())
        .await;
    let dataset = id(&post(client, "", items.as_bytes()).await);
    let file = format!("/api/files/{hash}");
    let needed = client.delete(&file).await.error(409);
    assert!(needed.contains("dataset"), "{needed}");
    assert_eq!(
        client
            .delete(&format!("/api/datasets/{dataset}"))
            .await
            .status,
        204
    );
    assert_eq!(client.delete(&file).await.status, 204);
}

/// Also covers the limit `DATASET_MAX_ITEM_BYTES`.
#[tokio::test]
async fn dataset_parse_errors_name_the_line() {
    let server = TestServer::with(&[("DATASET_MAX_ITEM_BYTES", "1024")]).await;
    let client = &server.client;
    let ragged = post(client, "?format=csv", b"a,b\n1,2\n1,2,3\n").await;
    assert!(ragged.error(400).contains("ine 3"), "{}", ragged.text);
    let large = format!("[1]\n[\"{}\"]\n", "x".repeat(2000));
    let large = post(client, "?format=ndjson", large.as_bytes()).await;
    assert!(large.error(413).contains("ine 2"), "{}", large.text);
    post(client, "?form=csv", b"a").await.error(400);
    post(client, "", b"").await.error(400);
    let listed = client.get("/api/datasets").await.json();
    assert_eq!(listed, json!({"datasets": [], "next": null}));
}

#[tokio::test]
async fn unparsable_item_with_file_reference_is_reported_by_number() {
    let server = TestServer::start().await;
    let items = b"{\"$file\":\"x\",\"infinity\":-1e999}\n{\"$file\":\"x\",\"n\":2e999}\n";
    let rejected = post(&server.client, "", items).await.error(400);
    assert!(rejected.starts_with("Item 2 has"), "{rejected}");
}

/// Runs a job over `items` that returns `value` for each, and requests its results as CSV.
async fn table_of(items: &str, value: fn(u64) -> String) -> Response {
    let server = TestServer::start().await;
    let made = post(&server.client, "", items.as_bytes()).await.json();
    let job = json!({"code": "return 1", "items": made["dataset"]});
    let job = server.client.submit("/api/jobs/run", &job).await;
    tokio::spawn(server.worker().await.work(value));
    let results = format!("/api/jobs/{job}/results");
    server.client.get(&format!("{results}?follow=1")).await;
    server.client.get(&format!("{results}?format=csv")).await
}

#[tokio::test]
async fn csv_export_of_large_items_is_complete() {
    let text = "x".repeat(500_000);
    let items: String = (0..17)
        .map(|id| format!("{{\"id\":{id},\"text\":\"{text}\"}}\n"))
        .collect();
    let table = table_of(&items, |shard| shard.to_string()).await.text;
    let rows: String = (0..17).map(|id| format!("{id},,{id}\r\n")).collect();
    assert_eq!(
        table.replace(&text, ""),
        format!("id,text,result\r\n{rows}")
    );
}

#[tokio::test]
async fn csv_export_rejects_overlong_column_names() {
    let rejected = table_of("{}\n", |_| format!("{{\"{}\":1}}", "x".repeat(40_000))).await;
    assert!(rejected.error(400).contains("column names are too long"));
}

#[tokio::test]
async fn dataset_with_too_many_file_references_is_rejected() {
    let server = TestServer::start().await;
    let lines = (0..=100_000).map(|number| format!("{{\"$file\":\"{number:064x}\"}}\n"));
    let lines: String = lines.collect();
    let rejected = post(&server.client, "", lines.as_bytes()).await.error(400);
    assert!(rejected.contains("100000 files"), "{rejected}");
}

#[tokio::test]
async fn wide_datasets_are_listed_completely_in_shorter_pages() {
    let server = TestServer::start().await;
    let names: Vec<_> = (0..3_000).map(|it| format!("c{it:099}")).collect();
    let table = format!("{}\n{}\n", names.join(","), ["1"; 3_000].join(","));
    for _ in 0..20 {
        let path = "/api/datasets?format=csv";
        let made = server.client.send("POST", path, &[], table.clone().into());
        assert_eq!(made.await.status, 201);
    }
    let list = async |query: &str| {
        let page = server.client.get(&format!("/api/datasets?{query}")).await;
        let page = page.json();
        let next = page["next"].as_str().map(str::to_owned);
        (page["datasets"].as_array().unwrap().len(), next)
    };
    assert_eq!(list("limit=9").await.0, 9);
    let (count, next) = list("limit=1000").await;
    assert_eq!(count, 16);
    assert_eq!(list(&format!("after={}", next.unwrap())).await, (4, None));
}

#[tokio::test]
async fn results_written_as_parquet_or_xlsx_read_back_with_their_types() {
    let server = TestServer::start().await;
    let client = &server.client;
    let items = "{\"id\":1,\"zip\":\"01234\",\"ok\":true,\"mixed\":1}\n{\"id\":2,\"zip\":null,\"ok\":false,\"mixed\":[2]}\n";
    let job = json!({"code": "return 1", "items": id(&post(client, "", items.as_bytes()).await)});
    let job = client.submit("/api/jobs/run", &job).await;
    tokio::spawn(
        server
            .worker()
            .await
            .work(|shard| (shard as f64 / 3.0).to_string()),
    );
    let results = format!("/api/jobs/{job}/results");
    client.get(&format!("{results}?follow=1")).await;
    for format in ["parquet", "xlsx"] {
        let table = client.download(&format!("{results}?format={format}")).await;
        let read = post(client, "", &table).await.json();
        assert_eq!(read["format"], format);
        assert_eq!(read["items"], 2);
        assert_eq!(read["sample"][0]["zip"], "01234");
        assert_eq!(read["sample"][0]["mixed"], "1");
        assert_eq!(
            read["sample"][1],
            json!({"id": 2, "zip": null, "ok": false, "mixed": "[2]", "result": 1.0 / 3.0})
        );
    }
}
