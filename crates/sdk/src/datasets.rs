//! Dataset creation and item paging.

use std::io::Cursor;
use std::time::Duration;

use http_api::{
    DataFormat, DatasetItems, DatasetView, Doubt, FilePieces, OptionStyle, PIECES_CONTENT_TYPE,
};
use shared::ids::Digest32;
use ureq::http::Method;

use crate::calls::Client;
use crate::error::CallError;
use crate::query::query;

/// Timeout for creating a dataset. The server parses the whole file before it responds, at 80 MB/s or more.
const READ_LIMIT: Duration = Duration::from_secs(3600);

/// Options for parsing a file. The server detects each one that is `None`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ReadOptions {
    /// The spelling of options in messages.
    pub advice: Option<OptionStyle>,
    pub format: Option<DataFormat>,
    /// The file's name, from which the server takes the format.
    pub name: Option<String>,
    /// Column types, such as `zip:text,price:number`.
    pub types: Option<String>,
    /// The line or lines of a table's header, or `none`.
    pub header: Option<String>,
    /// The cell separator: a character, or `tab`.
    pub delimiter: Option<String>,
    /// The name of the worksheet to read from a workbook.
    pub sheet: Option<String>,
    /// The text encoding, as a WHATWG label.
    pub encoding: Option<String>,
    /// `auto`, `double` or `none`.
    pub quote: Option<String>,
    /// The character that starts comment lines.
    pub comment: Option<String>,
    /// `fill` or `reject`.
    pub ragged: Option<String>,
    /// `reject`, `skip`, `keep`, or the lines to leave out.
    pub totals: Option<String>,
    /// `fill` or `empty`.
    pub merged: Option<String>,
    /// `skip` or `keep`, for the hidden rows of a workbook.
    pub filtered: Option<String>,
    /// The texts that mark a missing value.
    pub missing: Vec<String>,
    /// The key of a list in a JSON object.
    pub list: Option<String>,
    /// Doubts about the tables from which the file's items were taken.
    pub doubts: Vec<Doubt>,
}

impl ReadOptions {
    /// Returns the names and values of the query parameters.
    #[must_use]
    pub fn parameters(&self) -> Vec<(&'static str, String)> {
        let format = self.format.map(|format| format.to_string());
        let advice = self.advice.map(|style| style.to_string());
        let single = [
            ("advice", &advice),
            ("format", &format),
            ("name", &self.name),
            ("types", &self.types),
            ("header", &self.header),
            ("delimiter", &self.delimiter),
            ("sheet", &self.sheet),
            ("encoding", &self.encoding),
            ("quote", &self.quote),
            ("comment", &self.comment),
            ("ragged", &self.ragged),
            ("totals", &self.totals),
            ("merged", &self.merged),
            ("filtered", &self.filtered),
            ("list", &self.list),
        ];
        let given = (single.into_iter()).filter_map(|(name, value)| Some((name, value.clone()?)));
        let marks = self.missing.iter().map(|mark| ("missing", mark.clone()));
        given.chain(marks).collect()
    }

    fn query(&self) -> String {
        let parameters = self.parameters();
        query(&Vec::from_iter(
            parameters
                .iter()
                .map(|(name, value)| (*name, value.as_str())),
        ))
    }
}

impl Client {
    /// Creates a dataset from a file that was uploaded as these `pieces`, in order.
    pub fn create_dataset(
        &self,
        pieces: &[Digest32],
        options: &ReadOptions,
    ) -> Result<DatasetView, CallError> {
        self.check_revision()?;
        let files = pieces.iter().map(Digest32::to_string).collect();
        let doubts = options.doubts.clone();
        let body =
            serde_json::to_vec(&FilePieces { files, doubts }).expect("hashes can be written");
        let headers = [self.authorization(), ("content-type", PIECES_CONTENT_TYPE)];
        let path = format!("/api/datasets?{}", options.query());
        let length = body.len() as u64;
        let response = self.http.upload(
            Method::POST,
            &path,
            &headers,
            0..length,
            &mut Cursor::new(body),
            READ_LIMIT,
        );
        self.read(response?)
    }

    /// Returns up to `limit` items of a dataset, starting at index `from`.
    pub fn dataset_items(
        &self,
        dataset: &str,
        from: u64,
        limit: u64,
    ) -> Result<DatasetItems, CallError> {
        self.get(&format!(
            "/api/datasets/{dataset}/items?from={from}&limit={limit}"
        ))
    }

    /// Works like [`Self::dataset_items`] for the dataset of `job`, which may belong to another key.
    pub fn job_items(
        &self,
        job: &str,
        dataset: &str,
        from: u64,
        limit: u64,
    ) -> Result<DatasetItems, CallError> {
        self.get(&format!(
            "/api/datasets/{dataset}/items?from={from}&limit={limit}&job={job}"
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn read_options_are_percent_encoded_in_the_query() {
        let options = ReadOptions {
            format: Some(DataFormat::Csv),
            types: Some("zip:text,größe:number".into()),
            delimiter: Some("&".into()),
            ..ReadOptions::default()
        };
        let query = "format=csv&types=zip%3Atext%2Cgr%C3%B6%C3%9Fe%3Anumber&delimiter=%26";
        assert_eq!(options.query(), query);
        assert_eq!(ReadOptions::default().query(), "");
    }
}
