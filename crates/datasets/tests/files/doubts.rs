//! Tables that are in doubt. The option that a message advises must settle it, and give the right values.

use super::{items, read, workbook};

/// Returns the values of the last column, which no doubt may remain about.
fn values(file: impl AsRef<[u8]>, options: &[&str]) -> String {
    let query = Vec::from_iter(options.iter().map(|it| it.split_once('=').unwrap()));
    let (items, summary) = read(file, &query).unwrap();
    assert_eq!(summary.doubts, [], "{options:?}");
    let last = |item: &String| item.rsplit(':').next().unwrap().replace('}', "");
    Vec::from_iter(items.iter().map(last)).join(" ")
}

/// Returns the column of the only doubt, after checking that it has these words.
fn doubted(file: impl AsRef<[u8]>, words: &[&str]) -> Option<String> {
    let doubts = read(file, &[]).unwrap().1.doubts;
    let [doubt] = &doubts[..] else {
        panic!("{words:?}: {doubts:?}");
    };
    assert!(
        words.iter().all(|it| doubt.message.contains(it)),
        "{words:?}: {doubt:?}"
    );
    doubt.column.clone()
}

fn table(cells: &str) -> String {
    let rows = cells.split('|').map(|cell| format!("rail;5;{cell}\n"));
    format!("part;margin;width\n{}", rows.collect::<String>())
}

#[test]
fn doubtful_column_is_settled_by_the_advised_option() {
    for (cells, line, option, expected) in [
        ("10|-|20", 3, "types=width:number", "10 null 20"),
        ("-|-|-|20", 2, "types=width:number", "null null null 20"),
        ("ND|ND|ND|4|5", 2, "missing=ND", "null null null 4 5"),
        ("10|#DIV/0!|20", 3, "missing=#DIV/0!", "10 null 20"),
        ("12|14|12a", 4, "types=width:text", r#""12" "14" "12a""#),
        ("20|1,234", 3, "types=width:number", "20 1234"),
        ("20|1.234", 3, "types=width:decimal-comma", "20 1234"),
        ("20|+15000000", 3, "types=width:number", "20 15000000"),
        ("$1,234.5|-$3|$-2", 2, "types=width:number", "1234.5 -3 -2"),
        ("1.200 €|2,5 €", 2, "types=width:decimal-comma", "1200 2.5"),
        ("612 345 678", 2, "types=width:number", "612345678"),
        (
            "1.234567890123456789",
            2,
            "types=width:number",
            "1.234567890123456789",
        ),
        ("01/02/2026", 2, "types=width:day-first", r#""2026-02-01""#),
        (
            "01/02/2026",
            2,
            "types=width:month-first",
            r#""2026-01-02""#,
        ),
        ("true|?|false", 3, "missing=?", "true null false"),
    ] {
        let column = doubted(table(cells), &[&format!("Line {line} "), option]);
        assert_eq!(column.as_deref(), Some("width"), "{cells}");
        assert_eq!(values(table(cells), &[option]), expected);
    }
    assert_eq!(
        values(table("1|?|x"), &["missing=?", "missing=x"]),
        "1 null null"
    );
    for cells in ["5 kg|12 g", "5 kg|12", "5|12k"] {
        assert!(
            read(table(cells), &[("types", "width:number")]).is_err(),
            "{cells}"
        );
    }
    let late = format!("{}20", "-|".repeat(2000));
    assert!(doubted(table(&late), &["Line 2 "]).is_some());
}

#[test]
fn marks_do_not_make_a_column_text_however_many_they_are() {
    let late = format!("1|{}2", "ND|<0.5|".repeat(1000));
    let traces = format!("0|{}1|2|3|4|5|6|7|8|9", "T|M|".repeat(1000));
    for cells in [
        "10|n.a.|30|missing|?|5",
        "3|<0.5|<0.5|4|ND|2.5",
        "2.2|<LOD|<LOD|<LOQ|<LOD",
        "7|absent|absent|absent|9",
        "7|krank|fehlt|krank|fehlt|9",
        &late,
        &traces,
    ] {
        let column = doubted(table(cells), &["Line 3 ", "types=width:text"]);
        assert_eq!(column.as_deref(), Some("width"));
    }
    let doubts = read("lead,zinc\nND,ND\nND,ND\n1,2\n", &[])
        .unwrap()
        .1
        .doubts;
    assert!(doubts.len() == 2 && doubts.iter().all(|it| it.column.is_some()));
}

#[test]
fn advice_and_note_on_a_dash_say_that_it_becomes_null() {
    let file = table("10|-|n/a|20");
    assert!(doubted(&file, &["types=width:number to read such cells as null"]).is_some());
    let notes = read(&file, &[("types", "width:number")]).unwrap().1.notes;
    assert!(notes[0].contains("such as '-', which"), "{notes:?}");
}

#[test]
fn advice_on_a_dash_does_not_choose_the_decimal_mark() {
    let file = table("1.200|-|2.500");
    assert!(doubted(&file, &["Line 3 ", "missing=-"]).is_some());
    let doubts = read(&file, &[("missing", "-")]).unwrap().1.doubts;
    assert!(doubts[0].message.contains("types=width:decimal-comma"));
    let options = ["missing=-", "types=width:decimal-comma"];
    assert_eq!(values(&file, &options), "1200 null 2500");
}

#[test]
fn ordinary_text_is_in_no_doubt() {
    for cells in [
        "10115|01234|n.n.",
        "Emma|1984|Ulysses|2666",
        "2026-01-31|open|2026-02-01",
        "1.png|2.png",
        "A1|100|B2|ND|200|C3",
        "ND|SD|NE|?",
        "G|G|G|G|G|1|2|3",
        "S|M|L|XL|S|M|L|XL|38|40|42|44|46",
        "red|red|blue|blue|green|green|7",
        "5 kg|12 g|3 t",
        "+49 151 123|+1 555 0100",
    ] {
        assert!(values(table(cells), &[]).starts_with('"'), "{cells}");
    }
}

#[test]
fn row_of_units_concerns_every_program() {
    for units in [",mm,mm", "name,%,mm", ",,[mm]"] {
        let file = format!("part,margin,width\n{units}\nrail,5,10\npost,6,20\n");
        assert_eq!(doubted(&file, &["Line 2 seems", "header=1-2"]), None);
        assert_eq!(values(&file, &["header=1-2"]), "10 20");
    }
    let doubts = read("part,margin,width\n,$,-\nrail,5,10\n", &[])
        .unwrap()
        .1
        .doubts;
    assert_eq!(doubts[0].column, None);
    let file = "part,width\nrail,tbd\npost,20\n";
    assert!(doubted(file, &["missing=tbd", "header=1-2"]).is_some());
}

#[test]
fn header_skips_a_line_with_values_only_on_purpose() {
    for second in ["rail,5", "rail,NA"] {
        let file = format!("part,width\n{second}\npost,20\n");
        let doubts = read(&file, &[("header", "1-2")]).unwrap().1.doubts;
        let advice = "header=1 if the items begin there, or header=1-2:skip";
        assert!(doubts[0].column.is_none() && doubts[0].message.contains(advice));
        assert_eq!(values(&file, &["header=1-2:skip"]), "20");
    }
    assert_eq!(
        values("part,width\nNA,mm\npost,20\n", &["header=1-2"]),
        "20"
    );
}

#[test]
fn advice_is_spelt_as_its_reader_asks_and_cells_are_left_alone() {
    let file = "Pay (£)\n1\nit's; header=x\n2\n3\n";
    for (style, advice) in [
        ("query", "set missing=it's; header=x if"),
        ("flags", r"set --missing 'it'\''s; header=x' if"),
        ("flags", "or --types 'Pay (£):text' if"),
        ("windows-flags", "or --types \"Pay (£):text\" if"),
    ] {
        let query = [("advice", style), ("format", "csv"), ("delimiter", ",")];
        let message = &read(file, &query).unwrap().1.doubts[0].message;
        assert!(message.contains(advice), "{message}");
    }
    for (file, option, expected) in [
        ("a,b\n1,2\n", ("sheet", "x"), "--sheet does not apply"),
        ("a,b\n1,2\n", ("header", "0"), "--header cannot be"),
        ("a,b\n1,\"2\n", ("format", "csv"), "set --quote none"),
    ] {
        let error = read(file, &[("advice", "flags"), option]).unwrap_err();
        assert!(error.to_string().contains(expected), "{error}");
    }
}

#[test]
fn lines_of_numbers_are_numbers_unless_lines_are_requested() {
    assert_eq!(values("1\n+2.5\n\nNaN\n", &["name=seq.txt"]), "1 2.5 null");
    assert_eq!(values("1\n2\n", &["format=lines"]), r#""1" "2""#);
    assert_eq!(values("09\n10\n11\n", &[]), r#""09" "10" "11""#);
    assert_eq!(doubted("width\n1\n2\n", &["Line 1 ", "format=csv"]), None);
    assert_eq!(values("width\n1\n2\n", &["format=csv"]), "1 2");
}

fn sales(rows: &str) -> String {
    format!("region,shop,sold\n{}\n", rows.replace('|', "\n"))
}

#[test]
fn totals_are_found_wherever_they_stand() {
    for (rows, lines) in [
        (
            "Mill,,10|Quay,,20|North Total,,30|,,|Hill,,5|South Total,,5|Grand Total,,35",
            "lines 4, 7, 8,",
        ),
        (
            "N,Mill,10|N,Quay,20|N,Total,30|S,Hill,5|S,Total,5",
            "lines 4, 6,",
        ),
        ("Mill,,10|Quay,,20|Hill,,5|Total (EUR),,35", "line 5,"),
        (
            "Mill,,10|Quay,,20|Hill,,5|Total,,35|Average,,11.7",
            "lines 5, 6,",
        ),
        (
            "Mill,,10|Quay,,20|Hill,,5|Average,,11.7|Std Dev,,7.6|Min,,5|Max,,20|N,,3",
            "lines 5, 6, 7, 8, 9,",
        ),
        (
            "S,Mill,10|S,Quay,20|S,Total,30|N,Hill,5|N,Total,5",
            "lines 4, 6,",
        ),
        (
            "Mill,,10|Quay,,20|Hill,,5|Min,,5|Max,,20|Average,,11.7",
            "lines 5, 6, 7,",
        ),
        ("Mill,,10|Quay,,20|Hill,,5|N,,3|Mean,,11.7", "lines 5, 6,"),
        (
            "Mill,,10|Quay,,20|Hill,,5|Count,,3|Total,,35",
            "lines 5, 6,",
        ),
        (
            "Mill,,10|Quay,,20|Hill,,5|Lowest,,5|Highest,,20",
            "lines 5, 6,",
        ),
        (
            "Mill,,10|Quay,,20|Hill,,5|Min,,5|Max,,20|Median,,10|SD,,7.6|Mean,,11.7",
            "lines 5, 6, 7, 8, 9,",
        ),
        (
            "Mill,,10|Quay,,20|Hill,,5|Min,,5|Max,,20|Spread,,15|Mean,,11.7",
            "lines 5, 6, 7, 8,",
        ),
        ("Average,,11.7|Mill,,10|Quay,,20|Hill,,5", "line 2,"),
        ("Total,,35|Mill,,10|Quay,,20|Hill,,5", "line 2,"),
        (
            "Total North,,30|Mill,,10|Quay,,20|Total South,,5|Hill,,5",
            "lines 2, 5,",
        ),
        ("Mill,,10|Quay,,20|Sub-total:,,30|Hill,,5", "line 4,"),
    ] {
        let error = read(sales(rows), &[]).unwrap_err().to_string();
        assert!(
            error.contains(lines) && error.contains("totals=skip"),
            "{rows}: {error}"
        );
        assert_eq!(values(sales(rows), &["totals=skip"]), "10 20 5", "{rows}");
    }
    let german = "shop;sold\nMill;1.200,50\nQuay;800\nSumme Nord;2.000,50\nHill;5\n";
    assert_eq!(values(german, &["totals=skip"]), "1200.50 800 5");
}

#[test]
fn label_that_does_not_add_up_is_never_skipped_unasked() {
    for file in [
        "id,title,year\n1,Alien,1979\n2,Heat,1995\n3,Total Recall,1990\n4,Up,2009\n",
        "grade,pupils\nGood,5\nPoor,2\nAverage,7\n",
        "review,stars\nGood,5\nIn sum: not worth half of its price,2\n",
        "name,age\nAnn,30\nMax,30\n",
        "name,age\nAnn,30\nBob,20\nMax,31\nMin,25\n",
    ] {
        assert_eq!(items(file).len() + 1, file.lines().count());
    }
    let file = sales("Shell,,10|Total Energies,,20|Aral,,5|Total,,35");
    for query in [&[][..], &[("totals", "skip")]] {
        let error = read(&file, query).unwrap_err().to_string();
        assert!(
            error.contains("totals=3,5 if it has totals, or totals=5 if"),
            "{error}"
        );
    }
    assert_eq!(values(&file, &["totals=5"]), "10 20 5");
    let (items, summary) = read(&file, &[("totals", "2,3,5")]).unwrap();
    assert_eq!((items.len(), &summary.doubts[0].column), (2, &None));
    assert!(
        summary.doubts[0]
            .message
            .ends_with("line 2; correct the list, or delete such rows from the file")
    );
}

#[test]
fn last_rows_below_an_average_may_be_further_statistics() {
    for (rows, lines) in [("SD,,7.6", "5,6"), ("Spread,,15|Max,,20", "5,6,7")] {
        let file = sales(&format!("Mill,,10|Quay,,20|Hill,,5|Mean,,11.7|{rows}"));
        let error = read(&file, &[("totals", "skip")]).unwrap_err().to_string();
        let option = format!("totals={lines}");
        assert!(error.contains(&format!("{option} if it has")), "{error}");
        assert_eq!(values(&file, &[&option]), "10 20 5");
    }
}

#[test]
fn average_is_found_if_rounded_from_a_half_or_above_further_statistics() {
    let items = "Mill,,10|Quay,,14|Hill,,11|Dock,,18";
    for (rows, lines) in [
        (format!("{items}|Average,,13.3"), "6"),
        (format!("{items}|Average,,13.2|Min,,10|Max,,18"), "6,7,8"),
        (format!("Average,,13.25|Min,,10|Max,,18|{items}"), "2,3,4"),
    ] {
        let file = sales(&rows);
        assert!(read(&file, &[]).is_err(), "{rows}");
        let option = format!("totals={lines}");
        assert_eq!(values(&file, &[&option]), "10 14 11 18", "{rows}");
    }
}

#[test]
fn item_that_is_named_like_totals_is_not_skipped_with_them() {
    for rows in [
        "Ann,,10|Bob,,20|Max,,5|Total,,35",
        "Ann,,10|Bob,,20|Max,,5|Min,,5|Max,,20|Average,,11.7",
    ] {
        assert_eq!(values(sales(rows), &["totals=skip"]), "10 20 5", "{rows}");
    }
    for name in ["Sum", "Somme", "Soma"] {
        let rows = format!("Aisne,,10|{name},,20|Tarn,,5");
        assert_eq!(values(sales(&rows), &[]), "10 20 5");
        let file = sales(&format!("{rows}|Total,,35"));
        assert_eq!(values(file, &["totals=skip"]), "10 20 5");
    }
    for rows in [
        "Shell,,10|Total,,20|Aral,,5|Total,,35",
        "Aisne,,10|Somme,,20|Tarn,,5|Somme,,35",
    ] {
        let error = read(sales(rows), &[("totals", "skip")]).unwrap_err();
        let error = error.to_string();
        assert!(error.contains("totals=5 if it is an item"), "{error}");
        assert_eq!(values(sales(rows), &["totals=5"]), "10 20 5");
    }
    for rows in [
        "Aisne,,10|Tarn,,5|Total,,16",
        "Aisne,,10|Tarn,,5|Sum,,16",
        "Aisne,,10|Somme,,10|Tarn,,5",
    ] {
        assert!(read(sales(rows), &[]).is_err(), "{rows}");
        assert_eq!(values(sales(rows), &["totals=skip"]), "10 5");
    }
}

/// Builds a sheet with the column `width`, which has these cells, as XML after `<c r="B2"`.
fn sheet(cells: &[&str], merged: &str) -> Vec<u8> {
    let text = |text: &str| format!(r#" t="inlineStr"><is><t>{text}</t></is>"#);
    let mut rows = format!(
        r#"<row r="1"><c r="A1"{}</c><c r="B1"{}</c></row>"#,
        text("id"),
        text("width")
    );
    for (line, cell) in (2..).zip(cells) {
        rows += &format!(
            r#"<row r="{line}"><c r="A{line}"><v>7</v></c><c r="B{line}"{cell}</c></row>"#
        );
    }
    workbook(&[("S", &(rows + merged))])
}

#[test]
fn cells_that_a_workbook_leaves_open_are_in_doubt() {
    let ten = "><v>10</v>";
    let file = sheet(&[ten, "><f>A3*2</f><v/>", "><f>A4*2</f><v>14</v>"], "");
    assert!(doubted(&file, &["Line 3 has a formula", "missing=#FORMULA"]).is_some());
    assert_eq!(values(&file, &["missing=#FORMULA"]), "10 null 14");

    let file = sheet(&[ten, r#" t="str"><v>20</v>"#], "");
    assert!(doubted(&file, &["Line 3 ", "types=width:number"]).is_some());
    assert_eq!(values(&file, &["types=width:number"]), "10 20");

    let merged = r#"<mergeCells><mergeCell ref="B2:B3"/></mergeCells>"#;
    let file = sheet(&[ten, ">", ">", ten], merged);
    assert!(doubted(&file, &["Line 3 has a merged", "merged=fill"]).is_some());
    assert_eq!(values(&file, &["merged=fill"]), "10 10 null 10");
    assert_eq!(values(&file, &["merged=empty"]), "10 null null 10");
}

#[test]
fn hidden_rows_are_read_only_on_request() {
    let text = |text: &str| format!(r#"<c t="inlineStr"><is><t>{text}</t></is></c>"#);
    let row = |attributes: &str, name: &str, size: u32| {
        format!("<row {attributes}>{}<c><v>{size}</v></c></row>", text(name))
    };
    let header = format!("<row>{}{}</row>", text("name"), text("size"));
    let book = |rows: &[String]| workbook(&[("S", &(header.clone() + &rows.concat()))]);
    for hidden in [r#"hidden="1""#, r#"r="3" hidden="true""#, r#"ht="0""#] {
        let file = book(&[row("", "a", 1), row(hidden, "b", 2), row("", "c", 4)]);
        let advice = ["hides line 3", "filtered=skip", "filtered=keep"];
        assert_eq!(doubted(&file, &advice), None);
        assert_eq!(items(&file).len(), 2);
        assert_eq!(values(&file, &["filtered=skip"]), "1 4");
        assert_eq!(values(&file, &["filtered=keep"]), "1 2 4");
    }
    let hidden = r#"hidden="1""#;
    // SUM adds the hidden rows too, and SUBTOTAL does not.
    for total in [15, 13] {
        let file = book(&[
            row("", "a", 1),
            row(hidden, "b", 2),
            row("", "c", 4),
            row("", "d", 8),
            row("", "North Total", total),
        ]);
        for (policy, sizes) in [("skip", "1 4 8"), ("keep", "1 2 4 8")] {
            let error = read(&file, &[("filtered", policy)]).unwrap_err();
            assert!(error.to_string().contains("North Total"), "{error}");
            let option = format!("filtered={policy}");
            assert_eq!(values(&file, &[&option, "totals=6"]), sizes);
        }
    }
    let file = book(&[row("", "a", 1), format!("<row {hidden}/>")]);
    assert_eq!(values(&file, &[]), "1");
    let error = read(book(&[row(hidden, "a", 1)]), &[]).unwrap_err();
    assert!(error.to_string().contains("filtered=keep"), "{error}");
}

#[test]
fn hidden_columns_and_sheets_are_read_only_on_request() {
    let cell = |text: &str| format!(r#"<c t="inlineStr"><is><t>{text}</t></is></c>"#);
    let row = |cells: [&str; 3]| format!("<row>{}</row>", cells.map(cell).concat());
    let rows = row(["id", "salary", "part"]) + &row(["a", "private", "rail"]);
    for attributes in [r#"hidden="1""#, r#"hidden="true""#, r#"width="0""#] {
        let columns = format!(
            r#"<cols><col min="1" max="1" hidden="0"/><col min="2" max="2" {attributes}/><col min="4" max="16384" hidden="1"/></cols>"#
        );
        let file = workbook(&[("Empty", ""), ("R&amp;D", &(columns + &rows))]);
        let column = doubted(&file, &["types=salary:skip", "types=salary:text"]);
        assert_eq!(column.as_deref(), Some("salary"));
        assert_eq!(items(&file), [r#"{"id":"a","part":"rail"}"#]);
        assert_eq!(values(&file, &["types=salary:skip,part:skip"]), r#""a""#);
        assert_eq!(
            values(&file, &["types=salary:text,part:skip"]),
            r#""private""#
        );
    }
    let prices = r#"<cols><col min="2" max="2" hidden="1"/></cols>"#.to_owned()
        + &format!("<row>{}{}</row>", cell("part"), cell("price"))
        + &format!("<row>{}<c><v>20</v></c></row>", cell("rail"));
    let file = workbook(&[("Prices", &prices)]);
    let column = doubted(&file, &["or types=price:number to send it"]);
    assert_eq!(column.as_deref(), Some("price"));
    let list = "<row><c><v>7</v></c></row>";
    let file = workbook(&[("Hidden", &rows), ("List", list)]);
    assert_eq!(values(&file, &["header=none"]), "7");
    let error = read(workbook(&[("Hidden", &rows)]), &[]).unwrap_err();
    assert!(error.to_string().contains("sheet=NAME"), "{error}");
}
