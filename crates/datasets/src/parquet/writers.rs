//! Meanings that Parquet's own types cannot express, from the metadata that Spark, pandas and Arrow add.

use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use parquet::basic::Type as Physical;
use parquet::file::metadata::FileMetaData;

/// Arrow's `Type::Duration`, and its `TimeUnit`.
const DURATION: u8 = 18;
const UNITS: [&str; 4] = ["seconds", "milliseconds", "microseconds", "nanoseconds"];
/// Limit on the fields that are visited. FlatBuffers can share a table, so a small schema could describe endless ones.
const MAX_FIELDS: usize = 20_000;
const MAX_NOTES: usize = 10;

/// Returns whether the writer stores INT96 timestamps in UTC, as Spark and Hive do. Others store a local time.
pub(super) fn is_int96_utc(file: &FileMetaData) -> bool {
    let mut entries = file.key_value_metadata().into_iter().flatten();
    entries.any(|it| it.key.starts_with("org.apache.spark.") || it.key == "writer.time.zone")
}

/// Returns notes on the columns whose values alone would mislead.
pub(super) fn notes(file: &FileMetaData) -> Vec<String> {
    let mut notes = Vec::new();
    let is_utc = is_int96_utc(file);
    for column in file.schema_descr().columns() {
        let name = column.path().string();
        if column.physical_type() == Physical::INT96 && !is_utc {
            notes.push(format!(
                "Column '{name:.80}' has INT96 timestamps without a time zone, which JavaScript reads as local times; append Z if they are UTC"
            ));
        } else if name.starts_with("__index_level_") || name == "__null_dask_index__" {
            notes.push(format!(
                "Column '{name:.80}' is the index of a data frame; write the file without its index to leave it out"
            ));
        }
    }
    let mut entries = file.key_value_metadata().into_iter().flatten();
    let schema = entries.find(|it| it.key == "ARROW:schema");
    let schema = schema.and_then(|it| BASE64.decode(it.value.as_ref()?).ok());
    notes.extend(schema.as_deref().and_then(durations).unwrap_or_default());
    notes.truncate(MAX_NOTES);
    notes
}

/// Returns a note for each column with durations in an Arrow IPC schema message; `None` if that is malformed.
fn durations(message: &[u8]) -> Option<Vec<String>> {
    // A continuation marker, which old writers omit, and a length precede the FlatBuffer.
    let buffer = message
        .strip_prefix(&[0xff; 4])
        .unwrap_or(message)
        .get(4..)?;
    let root = Object { buffer, at: 0 }.follow()?;
    // The slots are Message.header, Schema.fields, and Field's name (0), type (2 and 3) and children (5).
    let (mut notes, mut visited) = (Vec::new(), 0);
    for column in root.slot(2)?.follow()?.slot(1)?.tables()? {
        let (column, mut open) = (column?, Vec::new());
        open.push(column);
        while let Some(field) = open.pop() {
            if field.slot(2).and_then(Object::bytes) == Some([DURATION]) {
                let unit = field.slot(3)?.follow()?.slot(0).and_then(Object::bytes);
                let unit = UNITS.get(usize::from(unit.map_or(1, u16::from_le_bytes)))?;
                let name = column.slot(0)?.text()?;
                notes.push(format!(
                    "Column '{name:.80}' has durations, as numbers of {unit}"
                ));
                break;
            }
            let children = field.slot(5).and_then(Object::tables).into_iter().flatten();
            for child in children.map(Some).chain([None]) {
                visited += 1;
                if visited > MAX_FIELDS {
                    return Some(notes);
                }
                open.extend(child.flatten());
            }
        }
        if notes.len() >= MAX_NOTES {
            break;
        }
    }
    Some(notes)
}

/// A position in a FlatBuffer.
#[derive(Clone, Copy)]
struct Object<'b> {
    buffer: &'b [u8],
    at: usize,
}

impl<'b> Object<'b> {
    fn bytes<const N: usize>(self) -> Option<[u8; N]> {
        self.buffer.get(self.at..)?.first_chunk().copied()
    }

    fn plus(self, offset: i64) -> Option<Self> {
        let at = self.at.checked_add_signed(offset.try_into().ok()?)?;
        Some(Self { at, ..self })
    }

    fn number(self) -> Option<i64> {
        self.bytes().map(u32::from_le_bytes).map(i64::from)
    }

    /// Returns the table, vector or string that the offset here points to.
    fn follow(self) -> Option<Self> {
        self.plus(self.number()?)
    }

    /// Returns a field of the table here; `None` if it has its default value.
    fn slot(self, index: i64) -> Option<Self> {
        let vtable = self.plus(-i64::from(i32::from_le_bytes(self.bytes()?)))?;
        let entry = |at| Some(i64::from(u16::from_le_bytes(vtable.plus(at)?.bytes()?)));
        let (at, length) = (4 + 2 * index, entry(0)?);
        self.plus(entry(at).filter(|offset| at < length && *offset > 0)?)
    }

    /// Returns the elements of the vector of tables that the offset here points to.
    fn tables(self) -> Option<impl Iterator<Item = Option<Self>>> {
        let vector = self.follow()?;
        Some((1..=vector.number()?).map(move |index| vector.plus(4 * index)?.follow()))
    }

    fn text(self) -> Option<&'b str> {
        let string = self.follow()?;
        let (start, length) = (string.plus(4)?.at, string.number()?.try_into().ok()?);
        str::from_utf8(self.buffer.get(start..)?.get(..length)?).ok()
    }
}
