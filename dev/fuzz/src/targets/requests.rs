//! HTTP request headers and bodies, and the jobs and admin actions parsed from them.

use server::fuzzing;

use super::{numbered, owned};
use crate::Target;

/// Input: headers, an empty line, and the body.
pub(super) const TARGET: Target = Target {
    name: "requests",
    run,
    seeds,
    worst_case,
    max_bytes: 4 * 1024,
};

fn run(input: &[u8]) {
    let end = input.windows(2).position(|pair| pair == b"\n\n");
    let (head, body) = input.split_at(end.map_or(0, |end| end + 2));
    let head = String::from_utf8_lossy(head);
    let Some(body) = fuzzing::request(&head, body) else {
        return;
    };
    fuzzing::admin_actions(&body);
    for job in fuzzing::jobs(&body) {
        assert!(job.plan().total_shards() > 0, "{job:?}");
    }
}

const JSON: &str = "content-type: application/json\n\n";

fn seeds() -> Vec<Vec<u8>> {
    let bodies = [
        r#"{"a":1,"b":-1000000000}"#,
        r#"{"code":"return args.x","args":{"x":1.50},"timeoutMs":5000,"executionModel":"sharded","shardConfig":{"totalUnits":1000,"unitsPerShard":10},"reducer":{"type":"sum","fields":["hits"]},"seed":"18446744073709551615","random":"seeded","priority":"low","onShardError":"fail","speculation":false,"allowDowngrade":true}"#,
        r#"{"code":"return 1","items":"ds_0123456789abcdef0123456789abcdef","name":"x","redundancy":"quorum","quorum":3,"tolerance":1e-9,"files":{"a/b.csv":"e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"},"knownResults":[{"index":0,"value":42}]}"#,
        r#"{"program":"e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855","language":"python","units":1000,"unitsPerShard":7,"packages":["numpy"],"deterministic":true,"redundancy":"adaptive","checkRate":0.5}"#,
        r#"{"ttlSec":6e1,"workerLabel":"x","maxUses":3,"onlyIfNone":true}"#,
        r#"{"name":"room-3","role":"read"}"#,
    ];
    let mut seeds = owned(bodies.map(|body| format!("{JSON}{body}")));
    seeds.extend(owned([
        "content-type: application/json; charset=\"utf-16le\"\nhost: [::1]:8080\nx-forwarded-for: 10.0.0.1, [::1]:80\nx-forwarded-proto: https\nx-forwarded-host: a.b:1\nforwarded: for=1\n\n{\0}\0",
        "content-type: application/x-www-form-urlencoded\nauthorization: Bearer s1.x.y\n\n {\"code\":\"1\"}",
    ]));
    let gzip =
        b"\x1f\x8b\x08\0\0\0\0\0\0\x03\xabVJT\xb22\xd4QJ\x02\x92\xb5\0\xfe\x1c\xde\xf3\r\0\0\0";
    seeds.push(
        [
            b"content-encoding: gzip\ncontent-type: application/json\n\n".as_slice(),
            gzip,
        ]
        .concat(),
    );
    seeds
}

fn worst_case(bytes: usize) -> Vec<Vec<u8>> {
    let code = |more: String| format!("{JSON}{{\"code\":\"1\",{more}}}");
    let list = |piece: &dyn Fn(usize) -> String| {
        let list = numbered(bytes, piece);
        list.trim_end_matches(',').to_owned()
    };
    owned([
        code(list(&|n| format!("\"f{n}\":1,"))),
        code(format!("\"{}\":1", "timeout".repeat(bytes / 7))),
        code(format!("\"args\":[{}]", list(&|_| "1,".into()))),
        code(format!("\"args\":{}", "[".repeat(bytes))),
        code(format!(
            "\"files\":{{{}}}",
            list(&|n| format!("\"f{n}\":\"\","))
        )),
        code(format!("\"packages\":[{}]", list(&|_| "\"numpy\",".into()))),
        code(format!("\"seed\":\"{}\"", "9".repeat(bytes))),
        format!("{JSON}{{\"code\":\"{}\"}}", "\\u0000".repeat(bytes / 6)),
        format!("x-forwarded-for: {}\n\n", "10.0.0.1,".repeat(bytes / 9)),
        format!("host: {}\n\n", "a".repeat(bytes)),
        numbered(bytes, |_| "x-forwarded-for: 10.0.0.1\n".into()),
    ])
}
