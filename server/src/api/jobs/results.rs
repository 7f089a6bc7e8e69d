//! Route for the results of a job's items or shards, one per line, at any size.
//!
//! This module parses the query and pages through the database as the job progresses. Line formats are in
//! `results/lines`, tables in `results/table`, and ZIP in `results/archive`.

mod archive;
pub(super) mod lines;
mod source;
mod table;

use std::collections::HashMap;
use std::str::FromStr;
use std::sync::Arc;
use std::time::Duration;

use axum::Json;
use axum::body::Bytes;
use axum::extract::rejection::PathRejection;
use axum::extract::{Path, Query, State};
use axum::http::header;
use axum::response::{IntoResponse, Response};
use datasets::export::csv::CsvOptions;
use futures_util::{StreamExt, TryStreamExt, stream};
use http_api::{ItemError, RESULT_FORMATS, ResultsEnd, ResultsSummary};
use scheduler::Ending;
use shared::ids::{JobId, ShardIndex};
use shared::job::OnShardError;
use shared::wire::ShardResult;
use store::blobs::items::Items;
use store::{Arrival, Outcome, Receipt, StoreError, StoredJob, Viewer};
use tokio::time::{Instant, timeout};
use tokio_util::io::ReaderStream;

use super::lookup::{self, Found};
use super::state;
use crate::api::extract::ApiClient;
use crate::api::stream_permit::StreamPermit;
use crate::app::App;
use crate::dispatch::{Watch, job_status};
use crate::http::problem::ApiError;
use archive::Archive;
use source::{Export, Input, Source};
use table::{Table, csv, parquet, xlsx};

/// Longest pause between two database reads for a follower.
const PACE: Duration = Duration::from_millis(100);
/// Interval of the empty lines that show proxies and clients that an idle connection is alive.
pub(super) const KEEP_ALIVE: Duration = Duration::from_secs(15);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Format {
    Ndjson,
    Json,
    Csv,
    Xlsx,
    Parquet,
    Zip,
}

/// The order of the result lines.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Order {
    /// By item index.
    Index,
    /// By time of completion.
    Done,
}

/// The parsed query.
#[derive(Debug, Clone, Copy)]
struct Params {
    format: Format,
    order: Order,
    /// The first index or, with `order=done`, the number of results to skip.
    from: u64,
    limit: u64,
    follow: bool,
    /// Send a summary in place of the lines.
    summary: bool,
    /// Send `null` in place of each value.
    omits_values: bool,
    /// Send each result's item too.
    has_items: bool,
    /// Send each result's record of misses, if it is kept.
    has_misses: bool,
    csv_options: CsvOptions,
}

impl Params {
    fn read(query: &HashMap<String, String>) -> Result<Self, ApiError> {
        let format = match query.get("format").map(String::as_str) {
            None | Some("ndjson") => Format::Ndjson,
            Some("json") => Format::Json,
            Some("csv") => Format::Csv,
            Some("xlsx") => Format::Xlsx,
            Some("parquet") => Format::Parquet,
            Some("zip") => Format::Zip,
            Some(_) => {
                return Err(bad_request(&format!(
                    "format must be one of: {RESULT_FORMATS}."
                )));
            }
        };
        let follow = flag(query, "follow")?;
        if follow && format != Format::Ndjson {
            return Err(bad_request("Only format=ndjson can be followed."));
        }
        let (order, start) = match query.get("order").map(String::as_str) {
            None | Some("index") => (Order::Index, "from"),
            Some("done") => (Order::Done, "after"),
            Some(_) => return Err(bad_request("order must be index or done.")),
        };
        if order == Order::Done && format != Format::Ndjson {
            return Err(bad_request("Only format=ndjson has order=done."));
        }
        let summary = flag(query, "summary")?;
        let omits_values = query.contains_key("values") && !flag(query, "values")?;
        if (summary || omits_values) && format != Format::Ndjson || summary && follow {
            return Err(bad_request(
                "summary and values need format=ndjson, and a summary cannot be followed.",
            ));
        }
        let has_items = flag(query, "items")?;
        if has_items && order == Order::Done {
            return Err(bad_request("items needs order=index."));
        }
        Ok(Self {
            has_items,
            has_misses: flag(query, "misses")?,
            summary,
            omits_values,
            format,
            order,
            from: number(query, start, 0)?,
            limit: number(query, "limit", u64::MAX)?,
            follow,
            csv_options: CsvOptions {
                bom: flag(query, "bom")?,
                raw_formulas: match query.get("formulas").map(String::as_str) {
                    None | Some("") => false,
                    Some("raw") => true,
                    Some(_) => return Err(bad_request("formulas must be raw, or left out.")),
                },
            },
        })
    }
}

pub(super) fn flag(query: &HashMap<String, String>, name: &str) -> Result<bool, ApiError> {
    match query.get(name).map(String::as_str) {
        None | Some("" | "0" | "false") => Ok(false),
        Some("1" | "true") => Ok(true),
        Some(_) => Err(bad_request(&format!("{name} must be 0 or 1."))),
    }
}

fn bad_request(text: &str) -> ApiError {
    ApiError::BadRequest(text.into())
}

pub(super) fn number<N: FromStr>(
    query: &HashMap<String, String>,
    name: &str,
    usual: N,
) -> Result<N, ApiError> {
    query.get(name).map_or(Ok(usual), |text| {
        let number = text.parse();
        number.map_err(|_| bad_request(&format!("{name} must be a non-negative integer.")))
    })
}

/// `GET /api/jobs/<id>/results`
pub(crate) async fn results(
    State(app): State<App>,
    client: ApiClient,
    job: Result<Path<String>, PathRejection>,
    Query(query): Query<HashMap<String, String>>,
) -> Result<Response, ApiError> {
    let job = lookup::visible_job(&app, &client, job).await?;
    let params = Params::read(&query)?;
    let stored = app.store.job(job).await?.ok_or(ApiError::UnknownJob)?;
    let keeps_rows = stored.spec.reducer().is_some_and(|it| it.keeps_rows());
    let selects = stored.spec.reducer().is_some_and(|it| it.selects());
    let is_table = matches!(params.format, Format::Csv | Format::Xlsx | Format::Parquet);
    if !keeps_rows && stored.spec.reducer().is_some() && !(selects && is_table) {
        return Err(bad_request(
            "This job does not keep per-shard results: its aggregate is in GET /api/jobs/<id>.",
        ));
    }
    check_not_deleted(&app, &stored, params).await?;
    let permit = client.stream(&app)?;
    if !matches!(params.format, Format::Ndjson | Format::Json) {
        let export = Export::new(app, &client);
        return download(export, &stored, params, query.get("name"), permit).await;
    }
    let watch = match params.follow {
        true => app.dispatch.watch(job).await?,
        false => None,
    };
    let end = params.from.saturating_add(params.limit);
    let data = stored.spec.program().and_then(|program| program.data);
    let items = match data.filter(|_| params.has_items) {
        Some(data) => app.storage.stored_items(data.dataset).await?,
        None => None,
    };
    let reader = Reader {
        items,
        total: stored.spec.plan().total_shards(),
        app,
        job,
        keeps_rows,
        params,
        next: params.from,
        end,
        watch,
        stage: Stage::First,
        began: Instant::now(),
        silent_since: Instant::now(),
    };
    if params.summary {
        return Ok(Json(reader.summary().await?).into_response());
    }
    let content_type = match params.format {
        Format::Ndjson => "application/x-ndjson",
        Format::Json | Format::Csv | Format::Xlsx | Format::Parquet | Format::Zip => {
            "application/json"
        }
    };
    let extension = if params.format == Format::Json {
        "json"
    } else {
        "ndjson"
    };
    let disposition = format!("inline; filename=\"{}\"", file_name(&stored, extension));
    let headers = [
        (header::CONTENT_TYPE.as_str(), content_type),
        (header::CONTENT_DISPOSITION.as_str(), disposition.as_str()),
        // A client that follows the job must not wait for a proxy's buffer to fill.
        (
            "x-accel-buffering",
            if params.follow { "no" } else { "yes" },
        ),
    ];
    let body = permit.body(stream::try_unfold(reader, Reader::piece));
    Ok((headers, body).into_response())
}

/// Whether some items or shards have no row, not even one with an error.
fn lacks_rows(stored: &StoredJob) -> bool {
    let skips = stored.spec.policy().on_shard_error == OnShardError::Skip;
    state::ending(stored) != Some(Ending::Done) || (skips && stored.progress.failed_shards > 0)
}

/// Names a download, so that a part of the results cannot pass for all of them, nor doubted results for right ones.
fn file_name(stored: &StoredJob, extension: &str) -> String {
    let partial = if lacks_rows(stored) { ".partial" } else { "" };
    let doubted = job_status::doubt(stored).map_or("", |_| ".doubted");
    format!("results{partial}{doubted}.{extension}")
}

/// Returns an error if the request asks for results that the server has already deleted. The results of function calls
/// and command lines are deleted once their client has acknowledged them, or when they expire.
async fn check_not_deleted(app: &App, stored: &StoredJob, params: Params) -> Result<(), ApiError> {
    let received = match app.store.receipt(stored.job).await? {
        None | Some(Receipt::Through(0)) => return Ok(()),
        Some(Receipt::Through(seq)) if params.order == Order::Done && params.from >= seq => {
            return Ok(());
        }
        Some(_) if !stored.spec.is_calls() => {
            return Err(ApiError::Gone(
                "The server has deleted results of this job, because the command that submitted it has received them or did not come for them in time (FILE_RETENTION_HOURS); run that command again.".into(),
            ));
        }
        Some(Receipt::Through(seq)) => seq,
        Some(Receipt::Expired) => {
            return Err(ApiError::Gone(
                "The results of these function calls have expired, because the program that made them did not fetch them in time (FILE_RETENTION_HOURS); run that program again.".into(),
            ));
        }
    };
    let has_failed = matches!(stored.outcome, Some(Outcome::Failed(_)));
    let has_unread =
        !has_failed && (stored.outcome.is_none() || stored.progress.completed > received);
    Err(ApiError::Gone(match has_unread {
        true => {
            "Some results of these function calls went to the program that made them. The server keeps the others for that program, which alone can decode them; run that program again, with --resume if `python -m cluster_client run` started it."
        }
        false => {
            "The results of these function calls went to the program that made them, and the server keeps no copy; run that program again."
        }
    }.into()))
}

const CSV: &str = "text/csv; charset=utf-8";
const XLSX: &str = "application/vnd.openxmlformats-officedocument.spreadsheetml.sheet";
const PARQUET: &str = "application/vnd.apache.parquet";

/// Responds with a finished job's results as a table or an archive, or with a table of the results selected so far.
/// `name` is the template for an archive's file names.
async fn download(
    export: Export,
    stored: &StoredJob,
    params: Params,
    name: Option<&String>,
    permit: StreamPermit,
) -> Result<Response, ApiError> {
    let app = export.app.clone();
    let selects = stored.spec.reducer().is_some_and(|it| it.selects());
    if stored.outcome.is_none() && !selects {
        return Err(ApiError::Conflict(match params.format == Format::Zip {
            true => {
                "The archive is available once the job has ended; until then use format=ndjson."
            }
            false => "Tables are available once the job has ended; until then use format=ndjson.",
        }));
    }
    let data = stored.spec.program().and_then(|program| program.data);
    // Selected results carry their items.
    let input = match data.filter(|_| !selects) {
        Some(data) => app
            .storage
            .stored_items(data.dataset)
            .await?
            .map_or(Input::Gone, Input::Items),
        // An archive's files are named by their indexes anyway.
        None if lacks_rows(stored) && params.format != Format::Zip => Input::Indexes,
        None => Input::None,
    };
    let range = params.from..params.from.saturating_add(params.limit);
    let mut source = Source::new(export.clone(), stored.job, input.clone(), range.clone());
    if selects {
        let state = match lookup::find(&app, stored.job).await? {
            Found::Live(live) => live.view.reducer_state,
            Found::Stored(stored) => stored.progress.reducer_state.unwrap_or_default(),
        };
        source.select(state.selected());
    }
    // These formats need scratch space or memory until the response ends.
    if params.format != Format::Csv {
        export.reserve().await;
    }
    let hold_export = move || {
        let _held = &export;
    };
    let (content_type, name, body) = match params.format {
        Format::Zip => {
            let total = stored.spec.plan().total_shards();
            let template = archive::check(name, input, range.start..range.end.min(total)).await?;
            if let Some(Outcome::Single(result)) = &stored.outcome {
                source.add_single(result.clone());
            }
            let chunks = stream::try_unfold(
                Archive::new(source, template, params.csv_options),
                Archive::chunk,
            );
            ("application/zip", "zip", permit.body(chunks))
        }
        Format::Xlsx => {
            let table = Table::open(source).await?;
            let input = match data {
                Some(data) => app.storage.dataset(data.dataset, Viewer::Admin).await?,
                None => None,
            };
            let input = input.map_or_default(|it| it.columns);
            let file = xlsx::write(table, &input, app.storage.scratch_dir()?).await?;
            let chunks = ReaderStream::new(tokio::fs::File::from_std(file));
            (
                XLSX,
                "xlsx",
                permit.body(chunks.inspect(move |_| hold_export())),
            )
        }
        Format::Parquet => {
            let table = Table::open(source).await?;
            let chunks =
                stream::try_unfold(parquet::Writer::new(table).await?, parquet::Writer::chunk);
            let chunks = chunks.map_err(|_| StoreError::Failed);
            (
                PARQUET,
                "parquet",
                permit.body(chunks.inspect(move |_| hold_export())),
            )
        }
        Format::Ndjson | Format::Json | Format::Csv => {
            let reader = csv::Reader::new(Table::open(source).await?, params.csv_options);
            (
                CSV,
                "csv",
                permit.body(stream::try_unfold(reader, csv::Reader::piece)),
            )
        }
    };
    let disposition = format!("attachment; filename=\"{}\"", file_name(stored, name));
    let headers = [
        (header::CONTENT_TYPE, content_type),
        (header::CONTENT_DISPOSITION, &disposition),
    ];
    Ok((headers, body).into_response())
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Stage {
    /// No JSON array element has been written yet.
    First,
    Within,
    /// The response is complete.
    Over,
}

/// The state of one download of results as JSON or NDJSON.
struct Reader {
    app: App,
    job: JobId,
    total: u64,
    keeps_rows: bool,
    /// The job's dataset, if the client wants the items.
    items: Option<Arc<Items>>,
    params: Params,
    /// The position of the next result to write, in the requested order.
    next: u64,
    /// The exclusive end of the requested range.
    end: u64,
    /// Set while the client follows an unfinished job.
    watch: Option<Watch>,
    stage: Stage,
    began: Instant,
    silent_since: Instant,
}

impl Reader {
    /// Returns the next chunk of the response, or `None` after the last. An error aborts the connection, so that
    /// partial results do not look complete.
    async fn piece(mut self) -> Result<Option<(Bytes, Self)>, StoreError> {
        loop {
            if self.stage == Stage::Over {
                return Ok(None);
            }
            // Checked before reading the database, so that a read after the job's end has all results.
            let has_ended = !self.params.follow || self.has_ended();
            let mut rows = self.rows().await?;
            if self.params.omits_values {
                rows.iter_mut().for_each(|row| row.result.value = None);
            }
            if !self.params.has_misses {
                let details = rows.iter_mut().flat_map(|row| &mut row.result.details);
                details.for_each(|it| it.misses = None);
            }
            let mut page = Vec::new();
            if let Some(items) = self.items.clone() {
                let indexes = rows.iter().map(|row| row.shard).collect();
                page = source::read(|| source::page_of_items(items, indexes)).await?;
                rows.truncate(page.len());
            }
            let mut text = Vec::new();
            let written = self.write(&rows, &page, has_ended, &mut text);
            if !written && has_ended {
                self.close(&mut text).await?;
            }
            if !text.is_empty() {
                self.silent_since = Instant::now();
                return Ok(Some((text.into(), self)));
            }
            if !has_ended {
                self.wait().await;
                if self.silent_since.elapsed() >= KEEP_ALIVE {
                    self.silent_since = Instant::now();
                    return Ok(Some((Bytes::from_static(b"\n"), self)));
                }
            }
        }
    }

    /// Counts the results that exist now, so that a client need not download them for their notes and errors.
    async fn summary(mut self) -> Result<ResultsSummary, StoreError> {
        let mut summary = ResultsSummary::default();
        loop {
            let mut rows = self.rows().await?;
            rows.retain(|row| row.position <= self.end);
            let Some(last) = rows.last() else {
                return Ok(summary);
            };
            self.next = last.position;
            for Arrival { shard, result, .. } in &rows {
                match ItemError::of(result) {
                    Some(error) => summary.count(shard.0, Err(&error), &[]),
                    None => {
                        let value = result.value.as_deref().unwrap_or("null");
                        let notes = result.details.as_ref().map(|it| &it.notes[..]);
                        summary.count(shard.0, Ok(value), notes.unwrap_or_default());
                    }
                }
            }
        }
    }

    fn has_ended(&mut self) -> bool {
        if self
            .watch
            .as_ref()
            .is_some_and(|watch| watch.has_changed().is_err())
        {
            self.watch = None;
        }
        self.watch.is_none()
    }

    async fn wait(&mut self) {
        // The delay grows with the request's age: a short job responds at once, and a long one is read in larger
        // chunks.
        tokio::time::sleep(PACE.min(self.began.elapsed() / 10)).await;
        let left = KEEP_ALIVE.saturating_sub(self.silent_since.elapsed());
        if let Some(watch) = &mut self.watch
            && let Ok(Err(_)) = timeout(left, watch.changed()).await
        {
            self.watch = None;
        }
    }

    async fn rows(&self) -> Result<Vec<Arrival>, StoreError> {
        if self.next >= self.end {
            return Ok(Vec::new());
        }
        let store = &self.app.store;
        if self.keeps_rows && self.params.order == Order::Done {
            return store.arrivals(self.job, self.next).await;
        }
        // In index order, a result's 1-based position follows from its index.
        let arrival = |(shard, result): (ShardIndex, ShardResult)| Arrival {
            position: shard.0 + 1,
            shard,
            result,
        };
        if self.keeps_rows {
            let rows = store.rows(self.job, ShardIndex(self.next)).await?;
            return Ok(rows.into_iter().map(arrival).collect());
        }
        let stored = store.job(self.job).await?;
        let single = match stored.and_then(|stored| stored.outcome) {
            Some(Outcome::Single(result)) if self.next == 0 => Some((ShardIndex(0), result)),
            Some(_) | None => None,
        };
        Ok(single.into_iter().map(arrival).collect())
    }

    /// Writes the rows that are next in order, and returns whether there were any. `items` has one for each row, or none.
    fn write(
        &mut self,
        rows: &[Arrival],
        items: &[String],
        has_ended: bool,
        text: &mut Vec<u8>,
    ) -> bool {
        let (first, mut items) = (self.next, items.iter().map(String::as_str));
        for row in rows {
            // In index order, wait for earlier items that have not finished.
            let is_early = self.params.order == Order::Index && row.position > self.next + 1;
            if row.position > self.end || (!has_ended && is_early) {
                break;
            }
            if self.params.format == Format::Json {
                let is_first = std::mem::replace(&mut self.stage, Stage::Within) == Stage::First;
                text.extend_from_slice(if is_first { b"[\n" } else { b",\n" });
            }
            let seq = (self.params.order == Order::Done).then_some(row.position);
            lines::write_with_rows(row.shard, seq, items.next(), &row.result, text);
            if self.params.format == Format::Ndjson {
                text.push(b'\n');
            }
            self.next = row.position;
        }
        self.next > first
    }

    /// Writes the trailer: the closing bracket, or the `end` line.
    async fn close(&mut self, text: &mut Vec<u8>) -> Result<(), StoreError> {
        match self.params.format {
            Format::Json if self.stage == Stage::First => text.extend_from_slice(b"[]\n"),
            Format::Json => text.extend_from_slice(b"\n]\n"),
            Format::Ndjson if self.params.follow => {
                // No outcome means that the server is stopping. Without an `end` line, the client reconnects.
                if let Some(stored) = self.app.store.job(self.job).await?
                    && let Some(end) = end_of(&stored, self.total)
                {
                    lines::write_end(end, text);
                }
            }
            Format::Ndjson | Format::Csv | Format::Xlsx | Format::Parquet | Format::Zip => {}
        }
        self.stage = Stage::Over;
        Ok(())
    }
}

fn end_of(stored: &StoredJob, items: u64) -> Option<ResultsEnd> {
    let status = match state::ending(stored)? {
        Ending::Done => "done",
        Ending::Failed => "failed",
        Ending::Cancelled => "cancelled",
    };
    Some(ResultsEnd {
        status: status.into(),
        items,
        failed: stored.progress.failed_shards,
    })
}
