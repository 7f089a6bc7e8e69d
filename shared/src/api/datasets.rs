//! Data sets: people's files as ordered lists of JSON values, `/api/datasets`.

use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;

use super::IsoTime;
use super::choice::names;
use crate::ids::DatasetId;

/// Content type of a [`FilePieces`] body.
pub const PIECES_CONTENT_TYPE: &str = "application/vnd.cluster.files+json";

/// Names stored files whose bytes, in this order, are the file to be read.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct FilePieces {
    /// Their hashes.
    pub files: Vec<String>,
}

/// How a file is read.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "lowercase")]
pub enum DataFormat {
    /// As its content says.
    #[default]
    Auto,
    /// A JSON value a line.
    Ndjson,
    /// One JSON array.
    Json,
    /// A table as text, whatever separates its cells.
    Csv,
    /// A sheet of a workbook.
    Xlsx,
    /// A text a line.
    Lines,
    /// Apache Parquet; each row is an item.
    Parquet,
}

/// What the cells of a column are.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "lowercase")]
pub enum ColumnType {
    /// Texts, letter by letter.
    Text,
    /// Numbers, none of which loses anything by it.
    Number,
    /// True and false.
    Boolean,
    /// Days or times as ISO text.
    Date,
}

names!(
    DataFormat,
    "auto, ndjson, json, csv, xlsx, lines, parquet",
    Auto = "auto",
    Ndjson = "ndjson",
    Json = "json",
    Csv = "csv",
    Xlsx = "xlsx",
    Lines = "lines",
    Parquet = "parquet"
);
names!(
    ColumnType,
    "text, number, boolean, date",
    Text = "text",
    Number = "number",
    Boolean = "boolean",
    Date = "date"
);

/// A column of a table.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct Column {
    /// The member of each item.
    pub name: String,
    /// What its cells are.
    #[serde(rename = "type")]
    pub kind: ColumnType,
}

/// How a file was understood. Its JSON is stored: what is added has a default.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct Understood {
    /// Items in it.
    pub items: u64,
    /// Bytes that they take.
    pub bytes: u64,
    /// Never `auto`.
    pub format: DataFormat,
    /// The text's encoding by its WHATWG name; `None` for workbooks.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub encoding: Option<String>,
    /// What separates cells; only of tables that are text.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub delimiter: Option<String>,
    /// The sheet; only of workbooks.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sheet: Option<String>,
    /// Only of tables.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub columns: Vec<Column>,
    /// The first items.
    pub sample: Vec<Box<RawValue>>,
    /// What its owner should know, in whole sentences.
    pub notes: Vec<String>,
}

/// A stored data set: the answer to `POST /api/datasets` and to `GET /api/datasets/<id>`, and a row of a
/// listing, which has no sample.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct DatasetView {
    /// Names it.
    #[serde(with = "super::text")]
    #[cfg_attr(feature = "schema", schemars(with = "String"))]
    pub dataset: DatasetId,
    /// As in [`Understood`].
    pub items: u64,
    /// As in [`Understood`].
    pub bytes: u64,
    /// As in [`Understood`].
    pub format: DataFormat,
    /// As in [`Understood`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub encoding: Option<String>,
    /// As in [`Understood`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub delimiter: Option<String>,
    /// As in [`Understood`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sheet: Option<String>,
    /// As in [`Understood`].
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub columns: Vec<Column>,
    /// As in [`Understood`].
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub sample: Vec<Box<RawValue>>,
    /// As in [`Understood`].
    #[serde(default)]
    pub notes: Vec<String>,
    /// When it was stored.
    pub created_at: IsoTime,
    /// When it is deleted if nothing uses it; `None` while an unfinished job needs it.
    pub expires_at: Option<IsoTime>,
    /// Unfinished jobs that need it.
    pub jobs: u64,
}

/// A page of the caller's data sets, the newest first.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct DatasetList {
    /// The data sets.
    pub datasets: Vec<DatasetView>,
    /// Where the next page begins (`after`); `None` on the last one.
    pub next: Option<String>,
}

/// A stretch of a data set.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct DatasetItems {
    /// The items.
    pub items: Vec<Box<RawValue>>,
    /// The index after them; `None` at the end.
    pub next: Option<u64>,
}
