//! Rows with the totals of other rows, wherever they stand.
//!
//! A label such as "Total" or "Subtotal (EUR)" marks such a row. "North Total" and "Total Recall" have the same form, so
//! a longer label counts only if the row's figures add up. Above the last row, even a plain label is certain only if
//! they do.

mod figures;
mod labels;

use std::collections::VecDeque;

use super::row::{Gap, Row, Source, Visit};
use crate::error::{DatasetError, excerpt};
use crate::options::Totals;
use figures::{Figure, Sums, figures};
use labels::{Label, first_filled, label_in, spread_in};

/// The most rows without a known label that may be further statistics at the end of a table.
const MAX_CLOSING_ROWS: usize = 12;
/// The most items that are labelled like statistics by chance.
const MAX_NAMED_ITEMS: usize = 3;

/// The number of earlier labelled rows at which the group of a subtotal may begin.
const MAX_GROUP_STARTS: usize = 16;
/// The most line numbers in a message.
const MAX_LISTED: usize = 40;

/// Whether [`lines_to_skip`] has to examine a table with this row.
pub(super) fn has_label(row: &Row<'_>) -> bool {
    label_in(row).is_some()
}

#[derive(Debug)]
struct Labelled {
    line: u64,
    label: Label,
    is_sure: bool,
}

impl Labelled {
    fn is_statistic(&self) -> bool {
        matches!(self.label, Label::Mean | Label::Statistic)
    }
}

/// A row that may be a statistic, but follows an item. The rows below it decide whether it is one.
#[derive(Debug)]
struct Undecided {
    line: u64,
    figures: Vec<Option<Figure>>,
    /// Whether its label is one such as "Max".
    is_named: bool,
    /// Whether it has such a label, or one such as "N", which is more often an item's.
    is_labelled: bool,
    /// Whether it is named, and repeats an extreme of the items above it.
    is_extreme: bool,
}

fn has_extremes(rows: &[Undecided]) -> bool {
    rows.iter().filter(|it| it.is_extreme).count() > 1
}

/// Returns the statistics among consecutive `rows`, and adds the others to `sums`. `below` is the label of the next row,
/// and `adds_up` tells whether some sums explain that row.
fn decide(
    rows: &[Undecided],
    sums: &mut Sums,
    below: Option<Label>,
    adds_up: impl Fn(&Sums) -> bool,
) -> Vec<Labelled> {
    if rows.is_empty() {
        return Vec::new();
    }
    // Each number of leading rows with which, as items, the row below adds up.
    let mut with_items = sums.clone();
    let fitting = Vec::from_iter((0..=rows.len()).filter(|at| {
        let fits = adds_up(&with_items);
        with_items.add(rows.get(*at).map_or(&[], |it| &it.figures));
        fits
    }));
    let has_extremes = has_extremes(rows);
    let has_names = rows.iter().filter(|it| it.is_named).count() > 1;
    let (items, is_proven) = match fitting[..] {
        [items, _, ..] if has_extremes => (items, false),
        [.., items] => (items, true),
        [] if has_extremes || has_names && below == Some(Label::Mean) => (0, false),
        [] => (rows.len(), false),
    };
    let may_lack_label = below.is_none() || !fitting.is_empty();
    let mut statistics = Vec::new();
    for (at, row) in rows.iter().enumerate() {
        if at < items || !(row.is_labelled || may_lack_label) {
            sums.add(&row.figures);
        } else {
            statistics.push(Labelled {
                line: row.line,
                label: Label::Statistic,
                is_sure: is_proven || has_extremes && row.is_extreme,
            });
        }
    }
    statistics
}

/// Several statistics directly below a row that adds up belong to it. A single one may be the next group's first item.
fn confirm_statistics(found: &mut [Labelled]) {
    for block in found.chunk_by_mut(|_, next| next.label == Label::Statistic) {
        if block[0].is_sure && block.len() > 2 {
            for row in block {
                row.is_sure = true;
            }
        }
    }
}

/// Returns the labelled rows after the line `header`; none if they all seem to be items.
fn find(table: &mut dyn Source, header: u64) -> Result<Vec<Labelled>, DatasetError> {
    let mut found: Vec<Labelled> = Vec::new();
    let (mut sums, mut starts) = (Sums::default(), VecDeque::<Sums>::new());
    // The figures of the last total or mean, which may also be those of the rows below it and its further statistics.
    let mut last_figures = Vec::new();
    let look_below = |found: &mut [Labelled], sums: &Sums, start: Option<&Sums>, own: &[_]| {
        let mut latest = found.iter_mut().rev().take(MAX_CLOSING_ROWS);
        let summary = latest.find(|it| it.label != Label::Statistic);
        if let Some((last, start)) = summary.zip(start) {
            last.is_sure |= sums.explain(start, last.label, own);
        }
    };
    let mut follows_label = false;
    // The first lines below the last labelled row.
    let mut closing = Vec::new();
    let (mut undecided, mut named_items) = (Vec::<Undecided>::new(), 0);
    table.each(&mut |row| {
        if row.line <= header {
            return Ok(true);
        }
        let mut own = figures(row);
        let written = label_in(row);
        let label = written.filter(|(label, _)| *label != Label::Statistic || follows_label);
        let follows_statistic = follows_label && found.last().is_some_and(Labelled::is_statistic);
        let label = label.or_else(|| spread_in(row).filter(|_| follows_statistic));
        follows_label = label.is_some();
        let Some((label, column)) = label else {
            let (is_named, is_labelled) = (
                written.is_some(),
                written.or_else(|| spread_in(row)).is_some(),
            );
            // In a table that has such labels among its items, they name a kind of item.
            let may_be_statistic = named_items <= MAX_NAMED_ITEMS
                && undecided.len() < MAX_CLOSING_ROWS
                && (is_labelled || has_extremes(&undecided));
            undecided.push(Undecided {
                line: row.line,
                is_named,
                is_labelled,
                is_extreme: is_named && sums.has_extreme(&own),
                figures: own,
            });
            if !may_be_statistic {
                for item in undecided.drain(..) {
                    sums.add(&item.figures);
                    named_items += usize::from(item.is_named);
                }
            }
            if closing.len() <= MAX_CLOSING_ROWS && !row.is_empty() {
                closing.push(row.line);
            }
            return Ok(true);
        };
        closing.clear();
        // A row's number before the label may be the sum of earlier ones by chance.
        own[..2 * (column + 1)].fill(None);
        let adds_up = |sums: &Sums| {
            (starts.iter().chain([&Sums::default()])).any(|it| sums.explain(it, label, &own))
        };
        let above = decide(
            &std::mem::take(&mut undecided),
            &mut sums,
            Some(label),
            adds_up,
        );
        look_below(&mut found, &sums, starts.back(), &last_figures);
        found.extend(above);
        let is_sure = adds_up(&sums);
        if !is_sure {
            sums.add(&own);
        }
        if starts.len() == MAX_GROUP_STARTS {
            starts.pop_front();
        }
        starts.push_back(sums.clone());
        if label != Label::Statistic {
            last_figures = own;
        }
        let line = row.line;
        found.push(Labelled {
            line,
            label,
            is_sure,
        });
        Ok(true)
    })?;
    confirm_statistics(&mut found);
    // No list has the names of all statistics, so a few rows after a summary of the rows above are unclear.
    let summary = found.iter().rfind(|it| it.label != Label::Statistic);
    let may_continue = summary.is_some_and(|it| it.is_sure)
        && found.last().is_some_and(Labelled::is_statistic)
        && closing.len() <= MAX_CLOSING_ROWS;
    let last_rows = decide(&undecided, &mut sums, None, |_| false);
    look_below(&mut found, &sums, starts.back(), &last_figures);
    if may_continue {
        found.extend(closing.into_iter().map(|line| Labelled {
            line,
            label: Label::Statistic,
            is_sure: false,
        }));
    } else {
        found.extend(last_rows);
    }
    if let Some(last) = found.last_mut() {
        last.is_sure |= follows_label && matches!(last.label, Label::Plain | Label::Name);
    }
    Ok(without_items(found, follows_label))
}

/// Drops the labelled rows that seem to be items. `ends_with_label` says whether the last of them is the table's last row.
fn without_items(mut found: Vec<Labelled>, ends_with_label: bool) -> Vec<Labelled> {
    // Such a word is a name, unless the table also uses it for totals.
    if !(found.iter()).any(|it| it.is_sure && it.label == Label::Name) {
        found.retain(|it| it.label != Label::Name);
    }
    // Among many titles with such a word, a few add up by chance.
    let sure = found.iter().filter(|it| it.is_sure).count();
    let unsure = (found.iter()).filter(|it| !it.is_sure && it.label == Label::Sum);
    let has_plain = (found.iter()).any(|it| matches!(it.label, Label::Plain | Label::Name));
    if has_plain || sure > 0 && sure >= unsure.count() {
        return found;
    }
    let last = (found.pop()).filter(|it| ends_with_label && (it.is_sure || it.label == Label::Sum));
    Vec::from_iter(last)
}

/// Returns the lines to leave out of the rows after the line `header`, in order. Fails if `option` does not decide them.
pub(super) fn lines_to_skip(
    table: &mut dyn Source,
    header: u64,
    option: &Totals,
) -> Result<Vec<u64>, DatasetError> {
    if *option == Totals::Keep {
        return Ok(Vec::new());
    }
    let found = find(table, header)?;
    let all = Vec::from_iter(found.iter().map(|it| it.line));
    let sure = Vec::from_iter(found.iter().filter(|it| it.is_sure).map(|it| it.line));
    match (option, found.iter().find(|it| !it.is_sure), all.first()) {
        // The same option may apply to several files, so it never drops a row without a label.
        (Totals::Lines(lines), ..) => Ok(all.into_iter().filter(|it| lines.contains(it)).collect()),
        (_, Some(unsure), _) => Err(DatasetError::UnclearTotals {
            line: unsure.line,
            label: label_at(table, unsure.line)?,
            if_totals: as_option(&all),
            if_item: as_option(&sure),
        }),
        (Totals::Reject, None, Some(first)) => Err(DatasetError::Totals {
            lines: listed(&all),
            label: label_at(table, *first)?,
        }),
        (Totals::Reject | Totals::Skip | Totals::Keep, None, _) => Ok(all),
    }
}

/// Does the same for a sheet with `hidden` lines. Its totals may add up all rows, or only the visible ones.
pub(super) fn lines_to_skip_in_sheet(
    table: &mut dyn Source,
    header: u64,
    option: &Totals,
    hidden: &[u64],
) -> Result<Vec<u64>, DatasetError> {
    let visible = &mut Without {
        table,
        lines: hidden,
    };
    let mut lines = lines_to_skip(visible, header, option)?;
    lines.extend(lines_to_skip(table, header, option)?);
    lines.sort_unstable();
    lines.dedup();
    Ok(lines)
}

/// Returns the lines of the items that `option` names, but that are not among the `skipped` ones.
pub(super) fn named_in_vain(
    table: &mut dyn Source,
    header: u64,
    option: &Totals,
    skipped: &[u64],
) -> Result<Vec<u64>, DatasetError> {
    let mut kept = Vec::new();
    if let Totals::Lines(lines) = option {
        table.each(&mut |row| {
            if row.line > header && lines.contains(&row.line) && !skipped.contains(&row.line) {
                kept.push(row.line);
            }
            Ok(true)
        })?;
    }
    Ok(kept)
}

fn label_at(table: &mut dyn Source, line: u64) -> Result<String, DatasetError> {
    let mut label = String::new();
    table.each(&mut |row| {
        if row.line == line
            && let Some(at) = label_in(row)
                .map(|(_, at)| at)
                .or_else(|| first_filled(row))
        {
            label = excerpt(row.text_of(&row.cells[at]));
        }
        Ok(row.line < line)
    })?;
    Ok(label)
}

fn joined(lines: &[u64], separator: &str) -> String {
    Vec::from_iter(lines.iter().map(u64::to_string)).join(separator)
}

/// Returns the value of the `totals` option that leaves out these lines.
fn as_option(lines: &[u64]) -> String {
    match lines.len() {
        0 => "keep".into(),
        1..=MAX_LISTED => joined(lines, ","),
        _ => "LINE,LINE,…".into(),
    }
}

/// Formats lines for a sentence, as in `line 4` or `lines 4, 6, 7`.
pub(super) fn listed(lines: &[u64]) -> String {
    match lines.split_at_checked(MAX_LISTED) {
        Some((first, more @ [_, ..])) => {
            format!("lines {} and {} more", joined(first, ", "), more.len())
        }
        _ if lines.len() == 1 => format!("line {}", lines[0]),
        _ => format!("lines {}", joined(lines, ", ")),
    }
}

/// A table without some of its lines, and without the empty rows that set those apart.
pub(super) struct Without<'t> {
    pub(super) table: &'t mut dyn Source,
    /// In ascending order.
    pub(super) lines: &'t [u64],
}

impl Source for Without<'_> {
    fn each(&mut self, visit: &mut Visit<'_>) -> Result<(), DatasetError> {
        let mut follows_skipped = false;
        self.table.each(&mut |row| {
            let is_skipped = self.lines.binary_search(&row.line).is_ok();
            let gap = match std::mem::replace(&mut follows_skipped, is_skipped) {
                true => Gap::default(),
                false => row.gap,
            };
            Ok(is_skipped || visit(&Row { gap, ..*row })?)
        })
    }

    fn has_short_rows(&self) -> bool {
        self.table.has_short_rows()
    }

    fn delimiter(&self) -> Option<u8> {
        self.table.delimiter()
    }
}
