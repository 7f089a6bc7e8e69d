//! Tests with files as people and programs write them. Each must give the right items, or an error with a line number.

#![allow(clippy::unwrap_used, reason = "test helpers may panic")]

use std::io::{self, Seek, Write};

use datasets::{Options, ReadError, Sink};
use encoding_rs::{EUC_KR, Encoding, GBK, SHIFT_JIS, WINDOWS_1251, WINDOWS_1252};
use http_api::{DataFormat, DatasetSummary};
use proptest::prelude::*;
use serde_json::value::RawValue;
use zip::ZipWriter;
use zip::write::SimpleFileOptions;

#[derive(Default)]
struct CollectedItems(Vec<String>);

impl Sink for CollectedItems {
    fn item(&mut self, json: &[u8]) -> io::Result<()> {
        self.0.push(String::from_utf8(json.to_vec()).unwrap());
        Ok(())
    }
}

fn read(
    file: impl AsRef<[u8]>,
    query: &[(&str, &str)],
) -> Result<(Vec<String>, DatasetSummary), ReadError> {
    let options = Options::from_query(query.iter().copied(), 1024 * 1024)?;
    read_with(file, &options)
}

fn read_with(
    file: impl AsRef<[u8]>,
    options: &Options,
) -> Result<(Vec<String>, DatasetSummary), ReadError> {
    let mut stored = tempfile::tempfile()?;
    stored.write_all(file.as_ref())?;
    let mut items = CollectedItems::default();
    let summary = datasets::read(&stored, options, &mut items)?;
    Ok((items.0, summary))
}

fn items(file: impl AsRef<[u8]>) -> Vec<String> {
    read(file, &[]).unwrap().0
}

/// Returns the doubts and notes from reading a file, or the error message.
fn diagnostics(file: impl AsRef<[u8]>, query: &[(&str, &str)]) -> String {
    match read(file, query) {
        Ok((_, summary)) => {
            let doubts = summary.doubts.into_iter().map(|it| it.message);
            Vec::from_iter(doubts.chain(summary.notes)).join("\n")
        }
        Err(error) => error.to_string(),
    }
}

const CLEAN: &str = "zip,place,price,open,since\n\
                     01234,\"Köln, Süd\",9.50,true,2026-01-31\n\
                     10115,Zürich,-1250,false,2025-12-01\n\
                     20095,,,,\n";
const ITEMS: [&str; 3] = [
    r#"{"zip":"01234","place":"Köln, Süd","price":9.50,"open":true,"since":"2026-01-31"}"#,
    r#"{"zip":"10115","place":"Zürich","price":-1250,"open":false,"since":"2025-12-01"}"#,
    r#"{"zip":"20095","place":null,"price":null,"open":null,"since":null}"#,
];

#[test]
fn nan_in_json_becomes_null_with_a_note_and_infinity_is_kept() {
    for (file, expected, count) in [
        (
            "{\"a\": NaN, \"b\": [Infinity, -Infinity]}\n{\"a\": 1}\n",
            &[r#"{"a": null, "b": [1e999, -1e999]}"#, r#"{"a": 1}"#][..],
            1,
        ),
        ("[NaN, 1]\n[2,\tNaN]\n", &["[null, 1]", "[2,\tnull]"], 2),
        ("[NaN, {\"a\": Infinity}]", &["null", r#"{"a":1e999}"#], 1),
        (
            "{\n \"a\": NaN\n}\n{\n \"a\": 1\n}",
            &[r#"{"a":null}"#, r#"{"a":1}"#],
            1,
        ),
        (
            r#"{"NaN": "a \" NaN \\", "b": NaN, "c": " Infinity "}"#,
            &[r#"{"NaN": "a \" NaN \\", "b": null, "c": " Infinity "}"#],
            1,
        ),
    ] {
        assert_eq!(items(file), expected, "{file}");
        assert_eq!(
            diagnostics(file, &[]),
            format!("NaN values became null: {count} in total")
        );
    }
    let scalars = read("NaN\n1.5\n-Infinity\n", &[("format", "ndjson")]);
    assert_eq!(scalars.unwrap().0, ["null", "1.5", "-1e999"]);
}

fn encoded(text: &str, encoding: &'static Encoding) -> Vec<u8> {
    encoding.encode(text).0.into_owned()
}

fn gzip(bytes: &[u8]) -> Vec<u8> {
    let mut encoder = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    encoder.write_all(bytes).unwrap();
    encoder.finish().unwrap()
}

fn zstd(bytes: &[u8]) -> Vec<u8> {
    ruzstd::encoding::compress_to_vec(bytes, ruzstd::encoding::CompressionLevel::Fastest)
}

const SKIPPABLE_FRAME: &[u8] = b"\x50\x2a\x4d\x18\x02\0\0\0ab";

fn utf16(text: &str, mark: &[u8], bytes: fn(u16) -> [u8; 2]) -> Vec<u8> {
    let units = text.encode_utf16().flat_map(bytes);
    mark.iter().copied().chain(units).collect()
}

#[test]
fn encodings_dialects_and_compression_give_same_items() {
    let semicolons = CLEAN.replace(',', ";").replace("Köln; ", "Köln, ");
    let tabs = semicolons.replace(';', "\t");
    let german = semicolons
        .replace("9.50", "9,50")
        .replace("-1250", "-1.250")
        .replace("2026-01-31", "31.01.2026");
    let mut files: Vec<(&str, Vec<u8>)> = vec![
        ("clean", CLEAN.into()),
        ("gzip", gzip(CLEAN.as_bytes())),
        (
            "gzip in two members",
            [gzip(&CLEAN.as_bytes()[..40]), gzip(&CLEAN.as_bytes()[40..])].concat(),
        ),
        ("zstd", zstd(CLEAN.as_bytes())),
        (
            "zstd in several frames",
            [
                SKIPPABLE_FRAME.into(),
                zstd(&CLEAN.as_bytes()[..40]),
                SKIPPABLE_FRAME.into(),
                zstd(&CLEAN.as_bytes()[40..]),
            ]
            .concat(),
        ),
        ("byte order mark", format!("\u{feff}{CLEAN}").into()),
        ("UTF-16", utf16(&tabs, b"\xff\xfe", u16::to_le_bytes)),
        ("UTF-16BE", utf16(CLEAN, b"\xfe\xff", u16::to_be_bytes)),
        ("semicolons", semicolons.clone().into()),
        ("tabs", tabs.into()),
        ("pipes", semicolons.replace(';', "|").into()),
        ("separator line", format!("sep=;\r\n{semicolons}").into()),
        ("German numbers and dates", german.into()),
        ("CRLF", CLEAN.replace('\n', "\r\n").into()),
        ("CR", CLEAN.replace('\n', "\r").into()),
        ("no last line end", CLEAN.trim_end().into()),
        (
            "spaces around cells",
            CLEAN.replace(",", " , ").replace("Köln , ", "Köln,").into(),
        ),
        ("empty lines", CLEAN.replace('\n', "\n\n  \n").into()),
        (
            "empty rows at the end",
            format!("{CLEAN},,,,\n,,,,\n").into(),
        ),
        ("trailing separators", CLEAN.replace('\n', ",\n").into()),
        ("title", format!("Places 2026,,,,\n\n{CLEAN}").into()),
    ];
    let quoted = CLEAN.replace("\"Köln, Süd\"", "Köln~ Süd");
    let quoted = quoted.replace(',', "\",\"").replace('~', ",");
    let quoted = quoted.trim_end().replace('\n', "\"\n\"");
    files.push(("all in quotes", format!("\"{quoted}\"").into()));
    for (change, file) in files {
        assert_eq!(items(file), ITEMS, "{change}");
    }
}

#[test]
fn other_encodings_are_refused_until_they_are_named() {
    for (encoding, name) in [
        (WINDOWS_1251, "Москва и область"),
        (WINDOWS_1252, "£5"),
        (encoding_rs::WINDOWS_1254, "Ayşe"),
        (GBK, "北京市朝阳区"),
        (SHIFT_JIS, "東京都の表カタカナ"),
        (EUC_KR, "서울특별시 강남구"),
    ] {
        for (end, rows) in [("\n", 1), ("\r", 1), ("\r\n", 70_000)] {
            let text = format!("id,name\n{}2,{name}\n", "1,Ali\n".repeat(rows));
            let file = encoded(&text.replace('\n', end), encoding);
            let error = read(&file, &[]).unwrap_err().to_string();
            let start = format!("Line {} is not valid UTF-8", rows + 2);
            assert!(error.starts_with(&start), "{error}");
            assert!(error.contains(" encoding=windows-1252 "), "{error}");
            let (items, summary) = read(file, &[("encoding", encoding.name())]).unwrap();
            assert_eq!(items[rows], format!(r#"{{"id":2,"name":"{name}"}}"#));
            assert_eq!(summary.encoding.as_deref(), Some(encoding.name()));
        }
    }
    let unmarked = utf16(CLEAN, b"", u16::to_le_bytes);
    assert!(diagnostics(unmarked, &[]).contains("encoding=utf-16le"));
}

#[test]
fn column_is_typed_only_if_lossless_and_unambiguous() {
    let column = |cells: &str| {
        let rows = cells.split(' ').map(|cell| format!("a\t{cell}\n"));
        let file = format!("name\tvalue\n{}", rows.collect::<String>());
        let value = |item: String| item.replace(r#"{"name":"a","value":"#, "").replace('}', "");
        let values: Vec<String> = items(file).into_iter().map(value).collect();
        values.join(" ")
    };
    for (cells, values) in [
        ("1 2.50 -3", "1 2.50 -3"),
        ("1 −2.5", "1 -2.5"),
        ("+20 -3 1. None", "20 -3 1 null"),
        (
            "+4915112345678 +33612345678",
            r#""+4915112345678" "+33612345678""#,
        ),
        ("1 01234", r#""1" "01234""#),
        ("5 12345678901234567", r#""5" "12345678901234567""#),
        ("5 1e999", r#""5" "1e999""#),
        ("1.234,5 12", "1234.5 12"),
        ("1,234.5 0.5", "1234.5 0.5"),
        ("1.5 1,5", r#""1.5" "1,5""#),
        ("1.234 2.500", r#""1.234" "2.500""#),
        ("612.345.678 655.111.222", r#""612.345.678" "655.111.222""#),
        ("31/01/2026 01/02/2026", r#""2026-01-31" "2026-02-01""#),
        ("01/02/2026 03/04/2026", r#""01/02/2026" "03/04/2026""#),
        ("TRUE false", "true false"),
    ] {
        assert_eq!(column(cells), values, "{cells}");
    }
}

#[test]
fn ambiguous_input_gets_a_note() {
    for (file, query, part) in [
        ("a;b\n1;1.234\n2;2.500\n", &[][..], "Line 2 has '1.234'"),
        (
            "a;b\n1;01/02/2026\n",
            &[],
            "'01/02/2026' in column 'b', which may begin with the day",
        ),
        ("a,b\n1,2\n3,tbd\n4,5\n", &[], "Line 3 has 'tbd'"),
        (
            "a,b\n1,2\n3,n/a\n",
            &[("types", "b:number")],
            "Column 'b' has 1 cell without a value",
        ),
        (
            "a,b,a\n1,2,3\n",
            &[],
            "Column 3 repeats the name 'a', and became 'a_2'",
        ),
        (
            "a,b\nx,5 kg\ny,12 kg\n",
            &[],
            "'5 kg' in column 'b', which is a number with a unit",
        ),
        (
            "a,,c\n1,2,3\n",
            &[],
            "Column 2 has no name, and became 'column2'",
        ),
        ("5.1,x\n4.9,y\n", &[], "Line 1 has values, not names"),
        (
            "Sales\nNorth\na,b,c\n1,2,3\n4,5,6\n7,8,9\n",
            &[],
            "2 lines above the header were left out",
        ),
    ] {
        let diagnostics = diagnostics(file, query);
        assert!(diagnostics.contains(part), "{file:?}: {diagnostics}");
    }
}

#[test]
fn malformed_input_error_names_cause_and_line() {
    let broken = [CLEAN.as_bytes(), b"1,K\xf6ln,1,,\n"].concat();
    let long = format!("[1,\n\"{}\"]", "x".repeat(2 << 20));
    let long_line = format!("{{\"a\":1}}\n\n{{\"b\":\"{}\"}}", "x".repeat(2 << 20));
    let header = [("header", "9")];
    for (file, query, part) in [
        (&b""[..], &[][..], "The file is empty"),
        (b" \n\n", &[], "The file is empty"),
        (
            b"a,b\n",
            &[("format", "csv")],
            "Line 1 has the names of the columns, but no rows",
        ),
        (b"\x1f\x8b\x08\0", &[], "gzip file is damaged or incomplete"),
        (&[0, 1, 2, 3, 200, 7, 9, 250], &[], "binary data"),
        (&broken, &[], "Line 5 is not valid UTF-8"),
        (
            b"a,b\n1,2\n3\n",
            &[],
            "Line 3 has 1 cell, not 2 like the others: '3'",
        ),
        (b"a,b\n1,2\n3,4,5\n6,7\n", &[], "Line 3 has 3 cells, not 2"),
        (b"1,2\n3,4,5\n6,7,8\n", &[], "Line 1 has 2 cells, not 3"),
        (
            b"a,b\n1,\"x\ny\"\n2,\"z\n3,4\n",
            &[],
            "Line 4 opens a quote that is not closed",
        ),
        (
            b"a,b\n1,\"x\n2,\"y\"\n",
            &[],
            "Line 3 has text after a closing quote: 'y\"'",
        ),
        (
            b"x y\n1 5 3\n",
            &[("delimiter", " ")],
            "Line 1 names 2 columns",
        ),
        (b"a,b\n1,2\n", &header, "Line 9 cannot be the header"),
        (
            b"a,b\n1,x\n",
            &[("types", "b:number")],
            "Line 2 has 'x' in column 'b'",
        ),
        (
            b"a,b\n1,2\n",
            &[("types", "c:number")],
            "there are only: a, b",
        ),
        (
            b"{\"a\":1}\n{\"a\":NaN,\"b\":NaNs}\n",
            &[],
            "Line 2 is not valid JSON: expected value at 'NaNs}'",
        ),
        (b"[1,\n2,\n]", &[], "Line 3: an item is missing"),
        (
            b"[{\"a\":1},\n{\"a\"",
            &[],
            "Line 2: the file ends before its list does",
        ),
        (b"[1 2]", &[("format", "json")], "Line 1 is not valid JSON"),
        (
            long.as_bytes(),
            &[],
            "The item in line 2 is larger than 1048576 bytes",
        ),
        (long_line.as_bytes(), &[], "The item in line 3 is larger"),
    ] {
        let diagnostics = diagnostics(file, query);
        let start = String::from_utf8_lossy(&file[..file.len().min(60)]);
        assert!(diagnostics.contains(part), "{start:?}: {diagnostics}");
    }
}

#[test]
fn json_keeps_its_digits_and_order() {
    let values = [
        r#"{"b":1.50,"a":"x y"}"#,
        "12345678901234567890",
        r#"[1,{"é":null}]"#,
    ];
    let lines = format!(" {} \r\n\r\n{}\r\n{}", values[0], values[1], values[2]);
    let list = "[ {\"b\" : 1.50,\n \"a\":\"x y\"},\n12345678901234567890 ,[1, {\"é\":null}]\t]\n";
    for (file, format) in [
        (lines.as_str(), DataFormat::Ndjson),
        (list, DataFormat::Json),
    ] {
        let (items, summary) = read(file, &[]).unwrap();
        assert_eq!(items, values);
        assert_eq!(summary.format, format);
        assert_eq!(summary.bytes, values.concat().len() as u64);
    }
    // As `jq` writes them.
    assert_eq!(
        items("{\n  \"a\": 1\n}\n{\n  \"a\": 2\n}\n"),
        [r#"{"a":1}"#, r#"{"a":2}"#]
    );
}

#[test]
fn text_without_columns_is_a_list_of_lines() {
    let (items, summary) = read("say \"hi\"\n\n\tdone \n", &[]).unwrap();
    assert_eq!(items, [r#""say \"hi\"""#, r#""\tdone""#]);
    assert_eq!(summary.format, DataFormat::Lines);
}

#[test]
fn header_may_span_read_chunks() {
    let names: Vec<String> = (0..50_000).map(|gene| format!("g{gene}")).collect();
    let values = vec!["1"; names.len()].join("\t");
    let (items, summary) = read(format!("{}\n{values}\n", names.join("\t")), &[]).unwrap();
    assert_eq!(items.len(), 1);
    assert_eq!(summary.columns.len(), names.len());
}

#[test]
fn rows_may_span_read_chunks() {
    let text = "line \"one\",\r\nline two; ".repeat(20_000);
    let mut file = "id,text\n".to_owned();
    for id in 0..5 {
        file.push_str(&format!("{id},\"{}\"\n", text.replace('"', "\"\"")));
    }
    let found = items(file);
    let item: serde_json::Value = serde_json::from_str(&found[4]).unwrap();
    assert_eq!(item, serde_json::json!({"id": 4, "text": text}));
}

proptest! {
    #[test]
    fn arbitrary_text_gives_valid_json_or_an_error(
        text in "([,;\t|\"\\r\n .:/eE+{}\\[\\]é-]|[0-9]{1,3}|Jan|true|\"\"|,\"|\",|\r\n){0,60}",
        format in prop::sample::select(vec!["auto", "csv", "json", "ndjson", "lines"]),
    ) {
        match read(&text, &[("format", format)]) {
            Ok((items, summary)) => {
                prop_assert_eq!(items.len() as u64, summary.items);
                for item in items {
                    prop_assert!(!item.contains(['\n', '\r']));
                    prop_assert!(serde_json::from_str::<&RawValue>(&item).is_ok(), "{}", item);
                }
            }
            Err(error) => prop_assert!(!error.cause.is_io(), "{}", error),
        }
    }
}

/// Builds a workbook from sheet names and their rows as XML, which `<mergeCells>` may follow.
fn workbook(sheets: &[(&str, &str)]) -> Vec<u8> {
    const RELATION: &str = "http://schemas.openxmlformats.org/officeDocument/2006/relationships";
    let mut names = String::new();
    let mut relations = String::new();
    let mut parts = Vec::new();
    for (number, (name, rows)) in (1..).zip(sheets) {
        let (rows, merged) = rows.split_at(rows.find("<mergeCells").unwrap_or(rows.len()));
        let (columns, rows) = rows.split_at(rows.find("<row").unwrap_or(0));
        let state = if *name == "Hidden" {
            "hidden"
        } else {
            "visible"
        };
        names += &format!(
            r#"<sheet name="{name}" sheetId="{number}" state="{state}" r:id="r{number}"/>"#
        );
        relations += &format!(
            r#"<Relationship Id="r{number}" Type="{RELATION}/worksheet" Target="worksheets/sheet{number}.xml"/>"#
        );
        parts.push((
            format!("xl/worksheets/sheet{number}.xml"),
            format!("<worksheet>{columns}<sheetData>{rows}</sheetData>{merged}</worksheet>"),
        ));
    }
    parts.push((
        "xl/workbook.xml".into(),
        format!(r#"<workbook xmlns:r="{RELATION}"><sheets>{names}</sheets></workbook>"#),
    ));
    parts.push((
        "xl/_rels/workbook.xml.rels".into(),
        format!("<Relationships>{relations}</Relationships>"),
    ));
    parts.push((
        "_rels/.rels".into(),
        format!(
            r#"<Relationships><Relationship Id="r1" Type="{RELATION}/officeDocument" Target="xl/workbook.xml"/></Relationships>"#
        ),
    ));
    parts.push((
        "xl/styles.xml".into(),
        r#"<styleSheet><cellXfs><xf numFmtId="0"/><xf numFmtId="14"/></cellXfs></styleSheet>"#
            .into(),
    ));
    let mut archive = ZipWriter::new(io::Cursor::new(Vec::new()));
    for (name, text) in parts {
        archive
            .start_file(name, SimpleFileOptions::default())
            .unwrap();
        archive.write_all(text.as_bytes()).unwrap();
    }
    let mut archive = archive.finish().unwrap();
    archive.rewind().unwrap();
    archive.into_inner()
}

#[test]
fn cells_of_a_workbook_keep_their_types() {
    let text = |cell: &str, text: &str| {
        format!(r#"<c r="{cell}" t="inlineStr"><is><t>{text}</t></is></c>"#)
    };
    let rows = format!(
        r#"<row r="2">{}{}{}{}</row><row r="3">{}<c r="C3"><v>9.5</v></c><c r="D3" s="1"><v>46053</v></c></row>
        <row r="5">{}<c r="E5" t="b"><v>1</v></c></row>"#,
        text("B2", "zip"),
        text("C2", "price"),
        text("D2", "since"),
        text("E2", "open"),
        text("B3", "01234"),
        text("B5", "10115"),
    );
    let notes = format!(r#"<row r="1">{}</row>"#, text("A1", "Read me"));
    let file = workbook(&[("Notes", &notes), ("Data", &rows)]);
    let (items, summary) = read(&file, &[]).unwrap();
    assert_eq!(
        items,
        [
            r#"{"zip":"01234","price":9.5,"since":"2026-01-31","open":null}"#,
            r#"{"zip":"10115","price":null,"since":null,"open":true}"#,
        ]
    );
    assert_eq!(summary.sheet.as_deref(), Some("Data"));
    assert!(summary.notes[0].contains("after 1 empty row"));
    assert!(
        summary.notes[1].contains("choose another: Notes"),
        "{:?}",
        summary.notes
    );
    assert!(diagnostics(&file, &[("types", "zip:number")]).contains("Line 3 has '01234'"));
    assert!(diagnostics(&file, &[("sheet", "Dat")]).contains("there are: Notes, Data"));
    assert!(diagnostics(&file, &[("format", "csv")]).contains("The file is xlsx, not csv"));
}

#[test]
fn workbook_with_several_tables_needs_a_choice() {
    let row = |n: u32| {
        format!(r#"<row r="{n}"><c r="A{n}"><v>7</v></c><c r="B{n}"><v>2.5</v></c></row>"#)
    };
    let rows = row(1) + &row(2);
    let file = workbook(&[("January", &rows), ("February", &rows)]);
    let error = read(&file, &[]).unwrap_err().to_string();
    assert!(error.contains("January, February; set sheet="), "{error}");
    assert_eq!(read(&file, &[("sheet", "February")]).unwrap().0.len(), 2);
}

#[test]
fn row_of_totals_needs_a_choice() {
    let file = "id,n\n1,10\n2,20\nTotal:,30\n";
    let error = read(file, &[]).unwrap_err().to_string();
    assert!(
        error.contains("line 4,") && error.contains("totals=skip"),
        "{error}"
    );
    let skipped = |file| read(file, &[("totals", "skip")]).unwrap().0.concat();
    let expected = r#"{"id":1,"n":10}{"id":2,"n":20}"#;
    assert_eq!(skipped(file), expected);
    assert_eq!(skipped("id,n\n1,10\n2,20\n"), expected);
    assert_eq!(skipped("id,n\n1,10\n2,20\n,\nSum,30\n"), expected);
    assert_eq!(read(file, &[("totals", "keep")]).unwrap().0.len(), 3);
    assert_eq!(items("word,kind\nrun,verb\nsum,noun\n").len(), 2);
}

#[test]
fn workbook_that_expands_to_huge_table_is_rejected() {
    let row = |n: u32| {
        format!(r#"<row r="{n}"><c r="A{n}"><v>1</v></c><c r="XFD{n}"><v>2</v></c></row>"#)
    };
    let rows: String = (1..12_000).map(row).collect();
    let diagnostics = diagnostics(workbook(&[("Wide", &rows)]), &[]);
    assert!(
        diagnostics.contains("more than 4 GiB in the cells"),
        "{diagnostics}"
    );
}

#[test]
fn unaddressed_cells_beyond_column_limit_are_rejected() {
    let row = format!("<row>{}<c><v>1</v></c></row>", "<c/>".repeat(20_000));
    let diagnostics = diagnostics(workbook(&[("Wide", &row)]), &[]);
    assert!(
        diagnostics.contains("more than 16,384 columns"),
        "{diagnostics}"
    );
}

#[test]
fn sheet_probing_is_capped_but_includes_requested_sheet() {
    let names: Vec<String> = (0..1_100).map(|number| format!("S{number}")).collect();
    let row = "<row><c><v>1</v></c></row>";
    let sheets: Vec<(&str, &str)> = names.iter().map(|name| (name.as_str(), row)).collect();
    let diagnostics = diagnostics(workbook(&sheets), &[("sheet", "none")]);
    assert!(diagnostics.ends_with("S1023."), "{diagnostics}");
    assert!(read(workbook(&sheets), &[("sheet", "S1099"), ("header", "none")]).is_ok());
}

#[test]
fn overflowing_workbook_number_is_infinite() {
    let row = |n: u32, value: &str| {
        format!(
            r#"<row r="{n}"><c r="A{n}" t="inlineStr"><is><t>a</t></is></c><c r="B{n}"><v>{value}</v></c></row>"#
        )
    };
    let sheet = [row(1, "7"), row(2, "1e999")].concat();
    let items = read(workbook(&[("S", &sheet)]), &[("header", "none")])
        .unwrap()
        .0;
    assert!(items[1].contains(":1e999"), "{items:?}");
}

#[test]
fn unsafe_json_integer_is_kept_with_a_note() {
    let file = "{\"id\":1}\n{\"id\":12345678901234567}\n";
    assert_eq!(items(file)[1], r#"{"id":12345678901234567}"#);
    assert!(diagnostics(file, &[]).contains("Line 2 has the number 12345678901234567, which"));
}

#[test]
fn compressed_input_is_bounded_and_must_be_complete() {
    let text = "line\n".repeat(1000);
    let limit = |max_decompressed_bytes| Options {
        max_decompressed_bytes,
        ..Options::default()
    };
    for file in [gzip(text.as_bytes()), zstd(text.as_bytes())] {
        assert_eq!(read_with(&file, &limit(5000)).unwrap().0.len(), 1000);
        assert!(
            read_with(&file, &limit(4999))
                .unwrap_err()
                .cause
                .is_too_large()
        );
        for length in 4..file.len() {
            assert!(
                diagnostics(&file[..length], &[]).contains("damaged or incomplete"),
                "{length}"
            );
        }
        let mut wrong_checksum = file.clone();
        *wrong_checksum.last_mut().unwrap() ^= 1;
        assert!(diagnostics(wrong_checksum, &[]).contains("damaged or incomplete"));
        assert!(diagnostics(gzip(&file), &[]).contains("compressed twice"));
    }
}

#[test]
fn a_named_encoding_applies_unless_there_is_a_byte_order_mark() {
    let first = |file: &[u8], name| read(file, &[("encoding", name)]).unwrap().0.remove(0);
    assert_eq!(first(b"\xa3\n", "windows-1250"), "\"Ł\"");
    assert_eq!(first(b"\xc3\xa4\n", "latin-1"), "\"Ã¤\"");
    assert_eq!(
        first(&utf16("北京", b"", u16::to_le_bytes), "utf-16le"),
        "\"北京\""
    );
    assert_eq!(first("\u{feff}ä".as_bytes(), "latin-1"), "\"ä\"");
    assert_eq!(diagnostics(b"\xa3\n", &[("encoding", "cp1252")]), "");
    assert!(
        diagnostics(b"a\n\xa3\n", &[("encoding", "utf-8")]).contains("Line 2 is not valid UTF-8")
    );
}

#[test]
fn a_stray_quote_does_not_swallow_rows_silently() {
    let tsv = "id\ttext\n1\t\"We begin here\n2\tplain\n3\ta pipe of 5\"\n4\tlast\n";
    let error = read(tsv, &[]).unwrap_err().to_string();
    assert!(
        error.starts_with("Lines 2 to 4 look like separate rows"),
        "{error}"
    );
    let rows = read(tsv, &[("quote", "none")]).unwrap().0;
    assert_eq!(rows.len(), 4);
    assert_eq!(rows[0], r#"{"id":1,"text":"\"We begin here"}"#);
    assert_eq!(read(tsv, &[("quote", "double")]).unwrap().0.len(), 2);
    assert!(diagnostics(tsv.replace('\t', ","), &[]).starts_with("Lines 2 to 4 are one row"));
    assert_eq!(
        items("id\ttext\n1\t\"two\nlines\"\n"),
        [r#"{"id":1,"text":"two\nlines"}"#]
    );
}

#[test]
fn comment_lines_are_skipped() {
    let skipping = |file: &str| read(file, &[("comment", "#")]).unwrap().0;
    assert_eq!(
        skipping("# a;b;\"c\r\n# d;e;f\r\nid,text\r\n1,\"x\n# kept\"\r\n#2,y\r\n3,# kept\r\n# end"),
        [
            r#"{"id":1,"text":"x\n# kept"}"#,
            r##"{"id":3,"text":"# kept"}"##
        ]
    );
    assert_eq!(
        skipping("# a\n{\"a\":1}\n# b\n{\"a\":2}\n"),
        [r#"{"a":1}"#, r#"{"a":2}"#]
    );
    assert_eq!(skipping("# a\none\n# b\ntwo\n"), ["\"one\"", "\"two\""]);
}

#[test]
fn options_without_effect_are_rejected() {
    let xlsx = workbook(&[("S", "<row><c><v>1</v></c></row>")]);
    for (file, query, expected) in [
        (
            CLEAN.as_bytes(),
            &[("sheet", "S")][..],
            "sheet does not apply to csv",
        ),
        (
            CLEAN.as_bytes(),
            &[("format", "lines"), ("header", "1")],
            "header does not apply to lines",
        ),
        (
            CLEAN.as_bytes(),
            &[("format", "parquet")],
            "The file is csv, not parquet",
        ),
        (
            CLEAN.as_bytes(),
            &[("comment", ";"), ("delimiter", ";")],
            "comment cannot be the same",
        ),
        (
            b"{\"a\":1}\n",
            &[("types", "a:text")],
            "types does not apply to ndjson",
        ),
        (
            b"[1,\n2]",
            &[("comment", "#")],
            "comment does not apply to json",
        ),
        (
            &xlsx,
            &[("delimiter", ";")],
            "delimiter does not apply to xlsx",
        ),
        (
            &fixture("snappy"),
            &[("encoding", "utf-8")],
            "encoding does not apply to parquet",
        ),
    ] {
        let error = read(file, query).unwrap_err().to_string();
        assert!(error.starts_with(expected), "{error}");
    }
}

#[test]
fn an_array_of_one_value_may_span_lines() {
    assert_eq!(items("[1\n]\n"), ["1"]);
    assert_eq!(items("[ true\n, null\n]\n"), ["true", "null"]);
}

#[test]
fn a_workbook_whose_zip_headers_differ_in_time_is_read() {
    let mut file = workbook(&[("S", "<row><c><v>7</v></c></row>")]);
    file[10] ^= 1;
    assert_eq!(items(file), [r#"{"column1":7}"#]);
}

/// Reads a Parquet file written by `fixtures/generate.py`.
fn fixture(name: &str) -> Vec<u8> {
    std::fs::read(format!(
        "{}/tests/fixtures/{name}.parquet",
        env!("CARGO_MANIFEST_DIR")
    ))
    .unwrap()
}

#[test]
fn parquet_values_keep_their_meaning() {
    for name in [
        "snappy",
        "zstd-v2",
        "gzip-int96",
        "lz4-delta",
        "brotli-delta",
    ] {
        let (items, summary) = read(fixture(name), &[]).unwrap();
        let expected = [
            r#"{"zip":"01234","count":1,"ratio":0.3333333333333333,"single":0.1,"price":9.50,"open":true,"day":"2026-01-31","at":"2026-01-31T10:00:00.005"}"#,
            r#"{"zip":"Köln","count":null,"ratio":null,"single":null,"price":-0.05,"open":false,"day":"1969-12-31","at":"1969-12-31T23:59:00"}"#,
            r#"{"zip":null,"count":4294967295,"ratio":null,"single":2.0,"price":null,"open":null,"day":null,"at":null}"#,
        ];
        assert_eq!(items, expected, "{name}");
        let types: Vec<_> = summary
            .columns
            .iter()
            .map(|it| it.kind.to_string())
            .collect();
        assert_eq!(
            types.join(" "),
            "text number number number number boolean date date"
        );
        let notes = [
            "NaN values became null: 1 in total",
            "Column 'at' has INT96 timestamps without a time zone, which JavaScript reads as local times; append Z if they are UTC",
        ];
        assert_eq!(summary.notes, notes[..=usize::from(name == "gzip-int96")]);
    }
    assert_eq!(
        items(fixture("nested")),
        [
            r#"{"matrix":[[1,null],[],null,[2]],"people":[{"name":"a","tags":["x","y"]},null],"map":[{"key":"k","value":1},{"key":"l","value":null}],"blob":{"$bytes":"AAEC"},"id":"00000000-0000-0000-0000-0000000000ff","utc":"1970-01-01T00:00:00Z","time":"09:30:00"}"#,
            r#"{"matrix":[],"people":[{"name":null,"tags":[]}],"map":[],"blob":{"$bytes":""},"id":null,"utc":null,"time":null}"#,
            r#"{"matrix":null,"people":null,"map":null,"blob":null,"id":null,"utc":null,"time":null}"#,
        ]
    );
    assert_eq!(items(fixture("half")), [r#"{"x":1.5}"#, r#"{"x":1e999}"#]);
    assert_eq!(items(fixture("nested-v1")), items(fixture("nested")));
    assert_eq!(items("PAR1,PAR2\n1,2\n"), [r#"{"PAR1":1,"PAR2":2}"#]);
}

#[test]
fn duckdb_page_of_many_short_lists_is_read() {
    // The whole page is charged before its first row, and decoding all of it would take seconds.
    struct First(Vec<u8>);
    impl Sink for First {
        fn item(&mut self, json: &[u8]) -> io::Result<()> {
            self.0 = json.to_vec();
            Err(io::Error::other("enough"))
        }
    }
    let (mut file, mut first) = (tempfile::tempfile().unwrap(), First(Vec::new()));
    file.write_all(&fixture("duckdb-embeddings")).unwrap();
    let error = datasets::read(&file, &Options::default(), &mut first).unwrap_err();
    assert!(error.to_string().contains("enough"), "{error}");
    let vector = ["0.5"; 384].join(",");
    assert_eq!(first.0, format!(r#"{{"vector":[{vector}]}}"#).as_bytes());
}

#[test]
fn parquet_metadata_of_other_programs_is_understood() {
    assert_eq!(
        items(fixture("spark-int96")),
        [r#"{"at":"2026-01-31T10:00:00Z"}"#]
    );
    assert_eq!(
        items(fixture("pandas")),
        [r#"{"wait":90,"__index_level_0__":7}"#]
    );
    let point = r#"{"place":{"$bytes":"AQEAAAAAAAAAAADwPwAAAAAAAABA"}}"#;
    assert_eq!(items(fixture("duckdb-geometry")), [point]);
    for (name, expected) in [
        ("spark-int96", ""),
        (
            "pandas",
            "Column '__index_level_0__' is the index of a data frame; write the file without its index to leave it out\n\
             Column 'wait' has durations, as numbers of seconds",
        ),
        (
            "polars",
            "Column 'wait' has durations, as numbers of microseconds\n\
             Column 'laps' has durations, as numbers of milliseconds",
        ),
    ] {
        assert_eq!(diagnostics(fixture(name), &[]), expected);
    }
    for (name, expected) in [
        ("duckdb-interval", "'gap' has the type INTERVAL"),
        ("duckdb-variant", "'anything' has the type VARIANT"),
        ("long-time", "'wait' has a value outside its type's range"),
    ] {
        let error = diagnostics(fixture(name), &[]);
        assert!(
            error.contains(expected) && error.contains("cast it"),
            "{error}"
        );
    }
}

#[test]
fn a_small_parquet_file_cannot_claim_much_memory() {
    // The first page header starts with its type and its uncompressed size; this one claims 2 GiB.
    let mut huge_page = fixture("snappy");
    huge_page[4..20].copy_from_slice(b"\x15\x04\x15\xfe\xff\xff\xff\x0f\x15\x00\x00\0\0\0\0\0");
    // 100 groups, each with the name "a" and one child.
    let footer = [
        &b"\x15\x02\x19\xfc\x64"[..],
        &b"\x48\x01a\x15\x02\0".repeat(100),
    ]
    .concat();
    let deep = [b"PAR1", &footer[..], &605_u32.to_le_bytes(), b"PAR1"].concat();
    for (file, expected) in [
        (huge_page, "512 MiB in the pages"),
        (deep, "32 levels of nesting"),
        (fixture("long-list"), "512 MiB in the pages"),
        (fixture("repeated-text"), "larger than 1048576 bytes"),
    ] {
        let error = read(file, &[]).unwrap_err();
        assert!(
            error.cause.is_too_large() && error.to_string().contains(expected),
            "{error}"
        );
    }
    let options = Options {
        max_decompressed_bytes: 2000,
        ..Options::default()
    };
    assert!(
        read_with(fixture("snappy"), &options)
            .unwrap_err()
            .cause
            .is_too_large()
    );
}

#[test]
fn damaged_parquet_gives_valid_json_or_an_error() {
    for name in ["zstd-v2", "nested", "polars"] {
        let file = fixture(name);
        for (at, byte) in (0..file.len()).flat_map(|at| [(at, 0xff), (at, file[at] ^ 2)]) {
            let mut damaged = file.clone();
            damaged[at] = byte;
            match read(damaged, &[]) {
                Ok((items, _)) => items.iter().for_each(|item| {
                    assert!(
                        serde_json::from_str::<&RawValue>(item).is_ok(),
                        "{name} at {at}: {item}"
                    );
                }),
                Err(error) => assert!(!error.cause.is_io(), "{name} at {at}: {error}"),
            }
        }
    }
}

const GRID: &[(&str, &str)] = &[("format", "grid")];

#[test]
fn grid_counts_in_exact_decimals_and_varies_its_last_parameter_fastest() {
    for (values, expected) in [
        ("0..0.3..0.1", "0 0.1 0.2 0.3"),
        ("0.05..-0.1..-5e-2", "0.05 0 -0.05 -0.1"),
        ("1..3.5", "1 2 3"),
        ("1e3..2e3..1e3", "1000 2000"),
        ("7..7", "7"),
        ("True,FALSE", "true false"),
        ("0.05,0.10,0.15", "0.05 0.10 0.15"),
        ("0.1,0.25,0.50", "0.1 0.25 0.50"),
        ("0.5,0.10,0.05", "0.5 0.10 0.05"),
        ("0.10,0.5", "0.10 0.5"),
        ("[3.10,3.11]", "3.10 3.11"),
        ("1.25,1.50,1.75", "1.25 1.50 1.75"),
        ("3.10,3.11", "3.10 3.11"),
        ("+5,1.,nan,inf", "5 1 null 1e999"),
        ("l1,inf", r#""l1" "inf""#),
        ("3.9,3.10", r#""3.9" "3.10""#),
        ("3.10,2.7,3.1", r#""3.10" "2.7" "3.1""#),
        (".5,-.25,None,NA", "0.5 -0.25 null null"),
        ("l1,None,NA", r#""l1" "None" "NA""#),
        ("sin(x),cos(x)", r#""sin(x)" "cos(x)""#),
        ("1e-4..0.1..x10", "0.0001 0.001 0.01 0.1"),
        ("1..20..x2", "1 2 4 8 16"),
        ("3..0.03..x0.1", "3 0.3 0.03"),
        ("1..100..log5", "1 3.16227766017 10 31.6227766017 100"),
        ("a, 1.5,true,007,../b", r#""a" 1.5 true "007" "../b""#),
        (r#"["a,b","1",[2]]"#, r#""a,b" "1" [2]"#),
    ] {
        let expected = expected.split(' ').map(|it| format!(r#"{{"x":{it}}}"#));
        assert_eq!(
            read(format!("x={values}"), GRID).unwrap().0,
            Vec::from_iter(expected)
        );
    }
    assert_eq!(
        read("\u{feff}b = 9..10\r\n\r\na=1,2\r\n", GRID)
            .unwrap()
            .0
            .concat(),
        r#"{"b":9,"a":1}{"b":9,"a":2}{"b":10,"a":1}{"b":10,"a":2}"#
    );
}

#[test]
fn invalid_grid_is_refused_before_any_item_is_generated() {
    for (grid, expected) in [
        ("x=0..1..0", "a step of zero"),
        ("x=2..1", "an empty range"),
        ("x=1\nx=2", "repeats a name"),
        ("x=", "an empty value"),
        ("x=[]", "no values"),
        ("x=01/02/2026", "with the day or with the month"),
        ("x=1,0.12345678901234567890123", "more digits"),
        ("x", "NAME=VALUES"),
        ("x=0...5", "no valid range"),
        ("x=0..1..0,5", "no valid range"),
        ("x=logspace(-4,-1,4)", "x10"),
        ("x=(1,2),(3,4)", "a JSON list"),
        ("x=0..8..x2", "no valid logarithmic range"),
        ("x=1..8..x1", "no valid logarithmic range"),
        ("x=8..1..x2", "no valid logarithmic range"),
        ("x=1..8..log1e9", "no valid logarithmic range"),
        ("x=0..1e99", "more digits"),
        ("x=1..1e15\ny=1..1e15", "exceed the limit"),
    ] {
        let error = read(grid, GRID).unwrap_err().to_string();
        assert!(error.contains(expected), "{grid}: {error}");
    }
}

#[test]
fn placeholders_are_missing_values_among_numbers_but_not_among_text() {
    let file = "country,wing\nNA,39.1\nDE,NA\nFR,#N/A\nIT,NULL\n";
    let found = items(file);
    assert_eq!(found[0], r#"{"country":"NA","wing":39.1}"#);
    assert!(found[1..].iter().all(|it| it.ends_with(":null}")));
    assert!(diagnostics(file, &[]).contains("types=wing:text"));
    assert!(read(file, &[("types", "wing:text")]).unwrap().0[1].ends_with(r#""NA"}"#));
    assert_eq!(items("1.5,NA\nNA,2\n3,4\n").len(), 3, "there is no header");
}

#[test]
fn nan_and_infinite_cells_leave_a_column_of_numbers() {
    let file = "x,word\n1.5,inf\nNaN,Nan\n-inf,sup\nInfinity,max\n";
    let expected = r#"{"x":1.5,"word":"inf"}{"x":null,"word":"Nan"}{"x":-1e999,"word":"sup"}{"x":1e999,"word":"max"}"#;
    assert_eq!(items(file).concat(), expected);
    assert!(diagnostics(file, &[]).contains("'x' has 1 cell without a value"));
    assert_eq!(
        items("day,n\n2026-01-31,1\ninfinity,2\n")[1],
        r#"{"day":"infinity","n":2}"#
    );
}

#[test]
fn comma_is_a_decimal_mark_only_where_the_table_allows_it() {
    for (file, expected) in [
        ("a,b\n1,\"2,2\"\n", r#"{"a":1,"b":"2,2"}"#),
        ("a\tb\n0.5\t2,2\n", r#"{"a":0.5,"b":"2,2"}"#),
        ("a\tb\n1\t2,2\n", r#"{"a":1,"b":2.2}"#),
        ("a;b\n0.5;2,2\n", r#"{"a":0.5,"b":2.2}"#),
        ("a,b\n1,\"1,234.5\"\n", r#"{"a":1,"b":1234.5}"#),
    ] {
        assert_eq!(items(file), [expected], "{file}");
    }
    let file = "a,b\n1,\"2,2\"\n";
    assert!(diagnostics(file, &[]).contains("types=b:number"));
    assert_eq!(
        read(file, &[("types", "b:number")]).unwrap().0,
        [r#"{"a":1,"b":2.2}"#]
    );
}

const CSV: &[(&str, &str)] = &[("format", "csv")];

#[test]
fn empty_rows_inside_a_table_are_items() {
    for (file, expected) in [
        ("a\n1\n\n2\n\n\n", r#"{"a":1}{"a":null}{"a":2}"#),
        ("\na\r\n\r\n1\r\n\"\"\r\n", r#"{"a":null}{"a":1}{"a":null}"#),
        ("a\r\r\n1\r\r\n2\r\r\n", r#"{"a":1}{"a":2}"#),
        ("\"\"\napple\n", r#"{"column1":"apple"}"#),
        (
            ",\na,b\n,\n\n1,2\n,\n",
            r#"{"a":null,"b":null}{"a":1,"b":2}"#,
        ),
        ("a,b\n1,2\n\"\",\n", r#"{"a":1,"b":2}{"a":null,"b":null}"#),
    ] {
        assert_eq!(read(file, CSV).unwrap().0.concat(), expected, "{file:?}");
    }
    let sheet = r#"<row r="1"><c r="A1"><v>1</v></c></row><row r="3"><c r="A3"><v>2</v></c></row>"#;
    assert_eq!(items(workbook(&[("S", sheet)]))[1], r#"{"column1":null}"#);
}

#[test]
fn title_above_a_single_column_is_not_taken_for_its_header() {
    for title in ["Report\n\n", "Report\n\"\"\n", "# Exported\n# today\n"] {
        let file = format!("{title}fruit\napple\n");
        assert!(diagnostics(&file, CSV).starts_with("Line 1 may be a title"));
        let (items, _) = read(file, &[("header", "3")]).unwrap();
        assert_eq!(items, [r#"{"fruit":"apple"}"#]);
    }
}

#[test]
fn first_row_with_the_shape_of_those_below_is_refused() {
    for file in [
        "sales@example.org\nhelp2@example.org\nnone\npress1@example.org\n",
        "Ann,https://a.example/x\nBob,https://b.example\n",
        "a.png\nb.png\n",
        "S9\nS10\nS11\n",
        "10115\n01234\n",
        "01234\n10115\n",
        "12345678901234567890\n22345678901234567890\n",
        "0,1\n5,3\n",
        "Ann,,5\nBob,3,6\n",
        "Ann,NA\nBob,3\n",
        "Ann,\nBob,3\n",
        "1,,\n2,3,4\n5,6,7\n",
    ] {
        let error = read(file, CSV).unwrap_err().to_string();
        assert!(error.starts_with("Line 1 may be data"), "{file}: {error}");
        for (header, left_out) in [("none", 0), ("1", 1)] {
            let (items, _) = read(file, &[("header", header)]).unwrap();
            assert_eq!(items.len() + left_out, file.lines().count(), "{file}");
        }
    }
    for file in [
        "fruit\napple\npear\n",
        "e-mail\na@example.org\nb@example.org\n",
        "sha256\n9f86d081884c7d659a2feaa0c55ad015\n",
        "name,address1\nAnn,12 Main St\n",
        "R1,R2\na_R1.fq,a_R2.fq\n",
        "file.name,size\na.png,5\n",
        "country,2020,2021\nDE,5,7\n",
        "0,1\n0.5,3\n",
        ",0,1\n0,5,3\n",
    ] {
        let (items, _) = read(file, CSV).unwrap();
        assert_eq!(items.len() + 1, file.lines().count(), "{file}");
    }
}

#[test]
fn own_mark_for_missing_values_is_read_with_the_option_that_the_messages_name() {
    let file = "year,mean\n1880,***\n1881,-.18\n1882,.07\n";
    for options in [&[][..], &[("types", "mean:number")]] {
        assert!(diagnostics(file, options).contains("missing=***"));
    }
    let (found, _) = read(file, &[("missing", "***")]).unwrap();
    assert_eq!(
        found[..2].concat(),
        r#"{"year":1880,"mean":null}{"year":1881,"mean":-0.18}"#
    );
    let (found, _) = read("a,b\n1, -999.0\n2,-9990\n", &[("missing", "-999")]).unwrap();
    assert_eq!(found.concat(), r#"{"a":1,"b":null}{"a":2,"b":-9990}"#);
    assert!(diagnostics(file, &[("missing", "**")]).contains("No cell is '**'"));
    assert!(read("{\"a\":1}\n", &[("missing", "***")]).is_err());
}

#[test]
fn short_rows_are_read_with_the_option_that_the_message_names() {
    let error = read("a,b,c\nann,rome\nbo,oslo\ncy,bern\n", &[]).unwrap_err();
    assert!(error.to_string().contains("ragged=fill"), "{error}");
    assert_eq!(items("Sales, north, final\na,b\nx,1\ny,2\n").len(), 2);
    for file in ["a,b,c\nA,1,x\nB,2\nC,3,y\n", "a;b;c\nA;1\nB;2\nC;3\n"] {
        let error = read(file, &[]).unwrap_err();
        assert!(error.to_string().contains("ragged=fill"), "{error}");
        let (found, _) = read(file, &[("ragged", "fill")]).unwrap();
        assert_eq!(found[1], r#"{"a":"B","b":2,"c":null}"#);
    }
}

#[test]
fn list_inside_an_object_is_read_with_the_option_that_the_message_names() {
    for (count, gap) in [(3, ""), (3, "\n"), (70_000, ""), (70_000, "\n")] {
        let rows = vec![r#"{"rows":["]\""]}"#; count].join(",");
        let file =
            format!(r#"{{{gap}"box":[1],"say":"a:[",{gap}"data":{{"rows":[{rows}]}},"end":1}}"#);
        assert!(diagnostics(&file, &[]).contains("list=data.rows"));
        assert!(diagnostics(&file, &[("list", "rows")]).contains("try list=data.rows"));
        assert_eq!(
            read(&file, &[("list", "data.rows")]).unwrap().0.join(","),
            rows
        );
    }
    for file in [r#"{"a":[1,2"#, "{\"a\":[1]}\n{\"a\":[2]}"] {
        assert!(read(file, &[("list", "a")]).is_err(), "{file}");
    }
}

#[test]
fn numbers_that_arrive_as_text_get_a_note() {
    for value in ["1_000", "007", "7-9"] {
        let said = diagnostics(format!("x=1,{value}"), GRID);
        assert!(
            said.contains(&format!("{value} of x arrives as text")),
            "{said}"
        );
    }
    assert!(diagnostics("x=l1,None", GRID).contains("is written null"));
    assert!(diagnostics("x=3,None", GRID).contains("None of x became null"));
    assert_eq!(diagnostics("x=2026-01-31,../a,1.2.3,top", GRID), "");
    for grid in [
        "x=0.1..0.5",
        "x=1-5",
        "x=1:5",
        "x=1e-4:1e-2",
        "x=1 to 5",
        "x=range(5)",
        "x=a..z",
    ] {
        assert!(diagnostics(grid, GRID).contains("only one value"), "{grid}");
    }
    assert_eq!(diagnostics("1\ntwo\n", &[]), "");
}

#[test]
fn name_of_a_file_implies_its_format() {
    let format = |query: &[_]| read("Smith, John\nMiller, Ann\n", query).unwrap().1.format;
    assert_eq!(format(&[]), DataFormat::Csv);
    assert_eq!(format(&[("name", "Names.TXT.gz")]), DataFormat::Lines);
    for option in [("format", "auto"), ("format", "csv"), ("header", "none")] {
        assert_eq!(format(&[option, ("name", "a.txt")]), DataFormat::Csv);
    }
    assert_eq!(
        read("fruit\npear\n", &[("name", "a.csv")]).unwrap().0,
        [r#"{"fruit":"pear"}"#]
    );
}

#[path = "files/doubts.rs"]
mod doubts;
