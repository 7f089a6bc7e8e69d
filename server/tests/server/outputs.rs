//! Tests of rows, stored values and ZIP archives in `/api/jobs/{job}/results`.

use std::io::{Cursor, Read};

use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use serde_json::{Value, json};
use shared::ids::Digest32;

use crate::support::TestServer;

/// Runs a job over `items` whose worker returns `value`, with `files` stored. Returns the path of its results.
async fn finished(
    server: &TestServer,
    items: &str,
    files: &[&[u8]],
    value: fn(u64) -> String,
) -> String {
    let client = &server.client;
    for file in files {
        let stored = client.send("POST", "/api/files", &[], file.to_vec()).await;
        assert_eq!(stored.status, 201);
    }
    let dataset = client.send("POST", "/api/datasets", &[], items.into());
    let job = json!({"code": "return 1", "items": dataset.await.json()["dataset"]});
    let job = client.submit("/api/jobs/run", &job).await;
    tokio::spawn(server.worker().await.work(value));
    let results = format!("/api/jobs/{job}/results");
    client.get(&format!("{results}?follow=1")).await;
    results
}

fn stored(bytes: &[u8]) -> Value {
    json!({"$file": Digest32::of(bytes).to_string()})
}

fn stored_json(text: &[u8]) -> String {
    json!({"$file": Digest32::of(text).to_string(), "json": true}).to_string()
}

/// Returns a value with more rows than one page of a table has.
fn many_rows() -> Vec<u8> {
    let rows: Vec<Value> = (0..10_000).map(|n| json!({"n": n})).collect();
    json!({"$rows": rows}).to_string().into()
}

#[tokio::test]
async fn table_export_expands_rows_of_inline_and_stored_results() {
    let server = TestServer::start().await;
    let client = &server.client;
    let value = |index| match index {
        0 => r#"{"$rows":[{"n":-2},{"n":-1}]}"#.to_owned(),
        1 => r#"{"$rows":[]}"#.to_owned(),
        2 => stored_json(&many_rows()),
        3 => r#"[{"n":1}]"#.to_owned(),
        _ => stored_json(b"{"),
    };
    let items: String = (0..5).map(|id| format!("{{\"id\":{id}}}\n")).collect();
    let results = finished(&server, &items, &[&many_rows(), b"{"], value).await;

    let lines = client.get(&format!("{results}?limit=2")).await.text;
    assert_eq!(
        lines,
        "{\"index\":0,\"rows\":[{\"n\":-2},{\"n\":-1}]}\n{\"index\":1,\"rows\":[]}\n"
    );
    let array = client.get(&format!("{results}?format=json")).await.json();
    assert_eq!(array[1], json!({"index": 1, "rows": []}));

    let many: String = (0..10_000).map(|n| format!("2,{n},,\r\n")).collect();
    let error = format!(
        "ResultUnavailable: the file {} is not JSON",
        Digest32::of(b"{")
    );
    assert_eq!(
        client.get(&format!("{results}?format=csv")).await.text,
        format!(
            "id,n,result,error\r\n0,-2,,\r\n0,-1,,\r\n{many}3,,\"[{{\"\"n\"\":1}}]\",\r\n4,,,{error}\r\n"
        )
    );
    let none = format!("{results}?format=csv&from=1&limit=1");
    assert_eq!(client.get(&none).await.text, "id\r\n");
    for format in ["parquet", "xlsx"] {
        let table = client.download(&format!("{results}?format={format}")).await;
        let read = client
            .send("POST", "/api/datasets", &[], table)
            .await
            .json();
        assert_eq!(read["items"], 10_004, "{format}");
        assert_eq!(read["sample"][1]["n"], -1, "{format}");
    }
}

/// Returns content that is longer than a chunk of the archive, with a length that is not a multiple of 3.
fn large() -> Vec<u8> {
    (0..1_000_000_u32).map(|n| (n % 251) as u8).collect()
}

/// Returns a result with files within its JSON, and one that is stored by itself.
fn many_files() -> Vec<u8> {
    let files =
        json!({"a": "text", "b": {"$bytes": BASE64.encode(large())}, "c": stored(b"apart")});
    json!({"$files": files}).to_string().into()
}

#[tokio::test]
async fn zip_export_has_the_files_within_a_stored_result() {
    let server = TestServer::start().await;
    let value = |_| stored_json(&many_files());
    let results = finished(&server, "1\n", &[&many_files(), b"apart"], value).await;
    let bytes = server
        .client
        .download(&format!("{results}?format=zip"))
        .await;
    let mut archive = zip::ZipArchive::new(Cursor::new(bytes)).unwrap();
    for (name, expected) in [
        ("0/a", b"text".into()),
        ("0/b", large()),
        ("0/c", b"apart".into()),
    ] {
        let mut content = Vec::new();
        archive
            .by_name(name)
            .unwrap()
            .read_to_end(&mut content)
            .unwrap();
        assert!(content == expected, "{name}");
    }
}

#[tokio::test]
async fn zip_export_gives_each_output_a_safe_unique_name() {
    let server = TestServer::start().await;
    let client = &server.client;
    let value = |index| {
        let values = [
            stored(&large()),
            json!("text"),
            json!({"$files": {"../../up": {"$bytes": "eA=="}, "b/c.bin": stored(&large())}}),
            json!({"width": 2, "image": stored(&large())}),
            stored(b"never uploaded"),
        ];
        values[usize::try_from(index).unwrap()].to_string()
    };
    let items = ["a.svg", "a.jpg", "d/e.pdf", "../f", "g.svg"];
    let items = items.map(|name| format!("{}\n", json!({"name": name})));
    let results = finished(&server, &items.concat(), &[&large()], value).await;
    let files = async |query: &str| {
        let bytes = client
            .download(&format!("{results}?format=zip{query}"))
            .await;
        let mut archive = zip::ZipArchive::new(Cursor::new(bytes)).unwrap();
        let files = (0..archive.len()).map(|index| {
            let (mut file, mut content) = (archive.by_index(index).unwrap(), Vec::new());
            file.read_to_end(&mut content).unwrap();
            (
                String::from_utf8(file.name_raw().to_vec()).unwrap(),
                content,
            )
        });
        files.collect::<(Vec<_>, Vec<_>)>()
    };

    let (names, contents) = files("&name=%7Bstem%7D.out").await;
    assert_eq!(
        names,
        [
            "a.out",
            "a-1.out",
            "d/e.out/0",
            "d/e.out/b/c.bin",
            "3",
            "g.out.error.txt"
        ]
    );
    let inlined = json!({"width": 2, "image": {"$bytes": BASE64.encode(large())}});
    let missing = Digest32::of(b"never uploaded");
    let expected: [Vec<u8>; 6] = [
        large(),
        b"text".into(),
        b"x".into(),
        large(),
        format!("{inlined}\n").into(),
        format!("ResultUnavailable: the file {missing} is not on the server\n").into(),
    ];
    for ((name, content), expected) in names.iter().zip(contents).zip(expected) {
        assert!(content == expected, "{name}");
    }
    assert_eq!(files("&limit=2").await.0, ["a.svg", "a.jpg.json"]);
    let (names, contents) = files("&from=3&limit=1&name=%7Bindex%7D.csv").await;
    assert_eq!(names, ["3.csv.error.txt"]);
    assert!(String::from_utf8_lossy(&contents[0]).contains("cannot be written as 3.csv"));

    for (name, problem) in [("..%2Fx", "without '..'"), ("%7Bzip%7D", "no such column")] {
        let rejected = client
            .get(&format!("{results}?format=zip&name={name}"))
            .await;
        assert!(rejected.error(400).contains(problem), "{}", rejected.text);
    }
}

#[tokio::test]
async fn table_export_keeps_the_names_and_digits_of_the_input() {
    let server = TestServer::start().await;
    let value = |index| match index {
        0 => "700".to_owned(),
        1 => r#"{"id":"1234567890123456789","v":3.1,"error_2":"mine"}"#.to_owned(),
        _ => stored_json(b"never uploaded"),
    };
    let item = "{\"id\":1234567890123456789,\"v\":3.10,\"result\":\"-\",\"error\":0.5}\n";
    let results = finished(&server, &item.repeat(3), &[], value).await;
    let table = server
        .client
        .get(&format!("{results}?format=csv"))
        .await
        .text;
    let table = table.replace("1234567890123456789,3.10,-,0.5,", "");
    let start =
        "id,v,result,error,error_2,result_2,error_3\r\n,700,\r\nmine,,\r\n,,ResultUnavailable";
    assert!(table.starts_with(start), "{table}");
}

#[tokio::test]
async fn summary_and_outcomes_come_without_the_values() {
    let server = TestServer::start().await;
    let value = |index| {
        [json!(null), stored(b"x"), json!("long")][usize::try_from(index).unwrap()].to_string()
    };
    let results = finished(&server, "a\nb\nc\n", &[b"x"], value).await;
    assert_eq!(
        server
            .client
            .get(&format!("{results}?summary=1"))
            .await
            .json(),
        json!({"results": 3, "errors": 0, "nulls": 1, "firstError": null, "notes": [], "firstPreview": null, "namesFiles": true})
    );
    let last = server
        .client
        .get(&format!("{results}?values=0&from=2"))
        .await;
    assert_eq!(last.text, "{\"index\":2,\"value\":null}\n");
}
