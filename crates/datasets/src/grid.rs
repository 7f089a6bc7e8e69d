//! The reader for grids: each line is `NAME=VALUES`, and each combination of values becomes an item.

mod list;
mod logarithmic;
mod values;

use http_api::{Column, DataFormat, DatasetSummary};

use crate::error::{DatasetError, excerpt};
use crate::items::Items;
use crate::lines::Lines;
use crate::string::write_text;
use crate::text::Text;
use list::Problem;
use values::Values;

const MAX_PARAMETERS: usize = 64;
/// Size limit of all lines together.
const MAX_TEXT_BYTES: usize = 1 << 20;

struct Parameter {
    name: String,
    /// The JSON text that precedes the value in an item.
    prefix: Vec<u8>,
    values: Values,
    note: Option<String>,
}

/// The last parameter varies fastest. No item is generated unless the sink has capacity for all.
pub(crate) fn read(
    text: Text<'_>,
    max_bytes: u64,
    mut items: Items<'_>,
) -> Result<DatasetSummary, DatasetError> {
    let parameters = parse(text)?;
    let count = parameters
        .iter()
        .fold(1_u64, |count, it| count.saturating_mul(it.values.count()));
    let item_bytes: usize = parameters
        .iter()
        .map(|it| it.prefix.len() + it.values.mean_bytes())
        .sum();
    let bytes = count.saturating_mul(item_bytes as u64 + 1);
    if bytes > max_bytes {
        return Err(DatasetError::GridTooLarge {
            count,
            max: max_bytes,
        });
    }
    items
        .announce(count, bytes)
        .map_err(|_| DatasetError::NoRoomForGrid { count, bytes })?;
    // Only the text from the first changed value on is written again. `starts` has the offset of each parameter.
    let (mut positions, mut starts) = (vec![0; parameters.len()], vec![0; parameters.len()]);
    let (mut json, mut changed) = (Vec::new(), 0);
    loop {
        json.truncate(starts[changed]);
        for (at, parameter) in parameters.iter().enumerate().skip(changed) {
            starts[at] = json.len();
            json.extend_from_slice(&parameter.prefix);
            parameter.values.write(positions[at], &mut json);
        }
        json.push(b'}');
        items.push(&json, 1)?;
        let has_more = |at: &usize| positions[*at] + 1 < parameters[*at].values.count();
        let Some(next) = (0..parameters.len()).rfind(has_more) else {
            break;
        };
        positions[next] += 1;
        positions[next + 1..].fill(0);
        changed = next;
    }
    let mut summary = items.finish(DataFormat::Grid)?;
    for parameter in parameters {
        summary.columns.push(Column {
            name: parameter.name,
            kind: parameter.values.kind(),
            is_empty: false,
        });
        summary.notes.extend(parameter.note);
    }
    Ok(summary)
}

fn parse(text: Text<'_>) -> Result<Vec<Parameter>, DatasetError> {
    let mut lines = Lines::new(text, MAX_TEXT_BYTES);
    let (mut parameters, mut bytes) = (Vec::<Parameter>::new(), 0);
    while let Some(line) = lines.next()? {
        let invalid = |problem| DatasetError::Grid {
            parameter: excerpt(line.text),
            problem,
        };
        let text = String::from_utf8_lossy(line.text);
        if text.trim().is_empty() {
            continue;
        }
        bytes += text.len();
        if parameters.len() == MAX_PARAMETERS || bytes > MAX_TEXT_BYTES {
            return Err(invalid(
                "exceeds the limit of 64 parameters with 1 MiB of text; use a data file",
            ));
        }
        let pair = text
            .split_once('=')
            .map(|(name, values)| (name.trim(), values.trim()));
        let (name, values) = pair
            .filter(|(name, _)| !name.is_empty())
            .ok_or_else(|| invalid("is not NAME=VALUES; write it like angle=0..15"))?;
        if parameters.iter().any(|it| it.name == name) {
            return Err(invalid("repeats a name; give all its values in one list"));
        }
        let mut prefix = vec![if parameters.is_empty() { b'{' } else { b',' }];
        write_text(name.as_bytes(), &mut prefix);
        prefix.push(b':');
        let (values, note) = Values::parse(name, values).map_err(|problem| match problem {
            Problem::Syntax(problem) => invalid(problem),
            Problem::Value(value, problem) => DatasetError::GridValue {
                parameter: name.to_owned(),
                value: value.to_owned(),
                problem: problem.to_string(),
            },
        })?;
        parameters.push(Parameter {
            name: name.to_owned(),
            prefix,
            values,
            note,
        });
    }
    match parameters.is_empty() {
        true => Err(DatasetError::Empty),
        false => Ok(parameters),
    }
}
