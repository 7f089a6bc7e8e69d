//! Request and response types of `/api/datasets`.

use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use shared::ids::DatasetId;
use shared::variant_names;

use super::IsoTime;

/// Content type of a [`FilePieces`] body.
pub const PIECES_CONTENT_TYPE: &str = "application/vnd.cluster.files+json";

/// A file given as stored pieces, which are concatenated in this order.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct FilePieces {
    /// The SHA-256 hash of each piece.
    pub files: Vec<String>,
    /// Doubts about the tables from which the file's items were taken.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub doubts: Vec<Doubt>,
}

/// A reason why items may not have the values that their file meant. It stops the programs that it concerns.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct Doubt {
    /// The column in doubt; `None` if the doubt concerns every program.
    pub column: Option<String>,
    /// The line, the cause, and the options that settle it.
    pub message: String,
    /// The facts that a reader of several files needs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub kind: Option<DoubtKind>,
}

impl Doubt {
    /// Creates a doubt that means the same for one file as among several.
    pub fn new(column: Option<&str>, message: String) -> Self {
        Self {
            column: column.map(str::to_owned),
            message,
            kind: None,
        }
    }
}

/// A doubt that depends on the other files, because one set of options applies to them all.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case", rename_all_fields = "camelCase")]
pub enum DoubtKind {
    /// The row below the header may have units.
    Units {
        /// The value of the option `header` that leaves the row out, such as `1-2`.
        header: String,
        /// The message without that option, for files of which only some have the row.
        other_message: String,
    },
    /// The option `totals` names a line without a label, which may be meant for another file.
    UnlabelledTotals,
}

/// The format of an input file.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "lowercase")]
pub enum DataFormat {
    /// Detected from the content.
    #[default]
    Auto,
    /// One JSON value per line.
    Ndjson,
    /// One JSON array.
    Json,
    /// Delimited text, such as CSV or TSV.
    Csv,
    /// A sheet of a workbook.
    Xlsx,
    /// One value per line.
    Lines,
    /// Apache Parquet; each row is an item.
    Parquet,
    /// One `NAME=VALUES` per line; each combination of values is an item.
    Grid,
}

/// The type of a column.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "lowercase")]
pub enum ColumnType {
    /// Strings, unchanged.
    Text,
    /// Numbers that keep all their digits.
    Number,
    /// True and false.
    Boolean,
    /// Dates or timestamps, as ISO 8601 strings.
    Date,
}

variant_names!(
    DataFormat,
    "auto, ndjson, json, csv, xlsx, lines, parquet, grid",
    Auto = "auto",
    Ndjson = "ndjson",
    Json = "json",
    Csv = "csv",
    Xlsx = "xlsx",
    Lines = "lines",
    Parquet = "parquet",
    Grid = "grid"
);
variant_names!(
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
    /// The name of the field in each item.
    pub name: String,
    /// The type of its values.
    #[serde(rename = "type")]
    pub kind: ColumnType,
    /// Whether it has only empty cells, so that its type means nothing.
    #[serde(default, rename = "empty", skip_serializing_if = "std::ops::Not::not")]
    pub is_empty: bool,
}

/// A description of a file that was read. It is stored as JSON, so a new field needs a default.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct DatasetSummary {
    /// The number of items.
    pub items: u64,
    /// The total size of the items.
    pub bytes: u64,
    /// Never `auto`.
    pub format: DataFormat,
    /// The text's encoding by its WHATWG name; `None` for XLSX and Parquet.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub encoding: Option<String>,
    /// The cell separator of a CSV file.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub delimiter: Option<String>,
    /// The sheet of an XLSX file.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sheet: Option<String>,
    /// The columns of a table.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub columns: Vec<Column>,
    /// The first items.
    pub sample: Vec<Box<RawValue>>,
    /// Warnings about how the file was read, apart from the doubts.
    pub notes: Vec<String>,
    /// The warnings for which a program is refused.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub doubts: Vec<Doubt>,
}

/// A stored dataset: the response of `POST /api/datasets` and to `GET /api/datasets/<id>`, and a row of a
/// listing, which has no sample.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct DatasetView {
    /// The dataset's id.
    #[serde(with = "super::text")]
    #[cfg_attr(feature = "schema", schemars(with = "String"))]
    pub dataset: DatasetId,
    /// As in [`DatasetSummary`].
    pub items: u64,
    /// As in [`DatasetSummary`].
    pub bytes: u64,
    /// As in [`DatasetSummary`].
    pub format: DataFormat,
    /// As in [`DatasetSummary`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub encoding: Option<String>,
    /// As in [`DatasetSummary`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub delimiter: Option<String>,
    /// As in [`DatasetSummary`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sheet: Option<String>,
    /// As in [`DatasetSummary`].
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub columns: Vec<Column>,
    /// As in [`DatasetSummary`].
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub sample: Vec<Box<RawValue>>,
    /// As in [`DatasetSummary`].
    #[serde(default)]
    pub notes: Vec<String>,
    /// As in [`DatasetSummary`].
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub doubts: Vec<Doubt>,
    /// Creation time.
    pub created_at: IsoTime,
    /// Time at which the dataset is deleted if unused; `None` while a job that ran over it is kept.
    pub expires_at: Option<IsoTime>,
    /// Unfinished jobs that need it.
    pub jobs: u64,
}

/// A page of the caller's datasets, newest first.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct DatasetList {
    /// The datasets.
    pub datasets: Vec<DatasetView>,
    /// Cursor for the next page (`after`); `None` on the last page.
    pub next: Option<String>,
}

/// A page of a dataset's items.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct DatasetItems {
    /// The items.
    pub items: Vec<Box<RawValue>>,
    /// Index of the next page's first item; `None` on the last page.
    pub next: Option<u64>,
}
