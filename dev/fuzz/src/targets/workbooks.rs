//! Uploaded spreadsheet workbooks.

use std::io::{Cursor, Write};

use zip::ZipWriter;
use zip::write::SimpleFileOptions;

use super::{numbered, owned, tables};
use crate::Target;

/// Input: the XML of sheet rows, shared strings and styles, separated by NUL bytes. An input that does not start with
/// `<` is used as the whole file.
pub(super) const TARGET: Target = Target {
    name: "workbooks",
    run,
    seeds,
    worst_case,
    max_bytes: 4 * 1024,
};

const RELATION: &str = "http://schemas.openxmlformats.org/officeDocument/2006/relationships";

fn run(input: &[u8]) {
    match input.starts_with(b"<") {
        true => tables::read("", &packed(input)),
        false => tables::read("", input),
    }
}

fn packed(input: &[u8]) -> Vec<u8> {
    let mut given = input.split(|byte| *byte == 0);
    let mut within = |begin: &str, end: &str| {
        [
            begin.as_bytes(),
            given.next().unwrap_or_default(),
            end.as_bytes(),
        ]
        .concat()
    };
    let sheet = within("<worksheet><sheetData>", "</sheetData></worksheet>");
    let texts = within("<sst>", "</sst>");
    let formats = within("<styleSheet>", "</styleSheet>");
    let relation = |id: &str, kind: &str, target: &str| {
        format!(r#"<Relationship Id="{id}" Type="{RELATION}/{kind}" Target="{target}"/>"#)
    };
    let relations = |list: String| format!("<Relationships>{list}</Relationships>").into_bytes();
    let book = format!(
        r#"<workbook xmlns:r="{RELATION}"><sheets><sheet name="S" sheetId="1" r:id="r1"/></sheets></workbook>"#
    );
    let parts = [
        ("xl/worksheets/sheet1.xml", sheet),
        ("xl/sharedStrings.xml", texts),
        ("xl/styles.xml", formats),
        ("xl/workbook.xml", book.into_bytes()),
        (
            "xl/_rels/workbook.xml.rels",
            relations(relation("r1", "worksheet", "worksheets/sheet1.xml")),
        ),
        (
            "_rels/.rels",
            relations(relation("r1", "officeDocument", "xl/workbook.xml")),
        ),
    ];
    let mut archive = ZipWriter::new(Cursor::new(Vec::new()));
    let stored = SimpleFileOptions::default().compression_method(zip::CompressionMethod::Stored);
    for (name, part) in parts {
        archive
            .start_file(name, stored)
            .expect("writing to memory succeeds");
        archive
            .write_all(&part)
            .expect("writing to memory succeeds");
    }
    archive
        .finish()
        .expect("writing to memory succeeds")
        .into_inner()
}

fn seeds() -> Vec<Vec<u8>> {
    let rows = r#"<row r="2"><c r="B2" t="inlineStr"><is><t>zip</t></is></c><c r="C2" t="s"><v>0</v></c></row><row r="3"><c r="B3"><v>9.5</v></c><c r="C3" s="1"><v>46053</v></c><c r="D3" t="b"><v>1</v></c><c r="E3" t="e"><v>#DIV/0!</v></c></row>"#;
    let rest = "\0<si><t>price</t></si><si><r><t>a</t></r><r><t>b</t></r></si>\0<cellXfs><xf numFmtId=\"0\"/><xf numFmtId=\"14\"/></cellXfs>";
    let sheet = format!("{rows}{rest}");
    let whole = packed(sheet.as_bytes());
    vec![sheet.into_bytes(), whole]
}

fn worst_case(bytes: usize) -> Vec<Vec<u8>> {
    let shared = |cells: String| {
        let text = "x".repeat(bytes / 2);
        format!("<row r=\"1\">{cells}</row>\0<si><t>{text}</t></si>")
    };
    let cell = "<c t=\"s\"><v>0</v></c>";
    let rows = |row: &dyn Fn(usize) -> String| numbered(bytes, row);
    owned([
        shared(cell.repeat(bytes / 2 / cell.len())),
        "<row><c r=\"XFD1048576\"><v>1</v></c></row>".into(),
        "<row><c r=\"ZZZZZZ1\"><v>1</v></c></row>".into(),
        rows(&|n| {
            format!(
                "<row r=\"{0}\"><c r=\"A{0}\"><v>1</v></c><c r=\"B{0}\"><v>2</v></c></row>",
                n + 1
            )
        }),
        rows(&|n| format!("<row r=\"{0}\"><c r=\"XFD{0}\"><v>1</v></c></row>", n + 1)),
        format!("<row>{}<c><v>1</v></c></row>", "<c/>".repeat(bytes / 4)),
        rows(&|_| "<row>".into()),
        format!("<row><c><v>{}</v></c></row>", "1".repeat(bytes)),
    ])
}
