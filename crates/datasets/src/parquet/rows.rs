//! Record assembly: rebuilds the nested structure of a Parquet row from the levels of its leaf columns.

use std::collections::HashSet;
use std::ops::Range;

use parquet::basic::{ConvertedType, LogicalType, Repetition};
use parquet::schema::types::Type;

use super::column::Column;
use crate::error::DatasetError;
use crate::string::write_text;

/// A field of the schema.
pub(super) struct Node {
    /// Indices of the leaf columns under this field; never empty.
    leaves: Range<usize>,
    /// The definition level below which the field is null or, if it is a list, empty.
    definition: i16,
    shape: Shape,
}

enum Shape {
    Leaf,
    /// Each field with its name as a JSON string.
    Object(Vec<(Vec<u8>, Node)>),
    List {
        repetition: i16,
        element: Box<Node>,
    },
    /// A group that only wraps its one child, as in the standard encoding of lists and maps.
    Wrapper(Box<Node>),
}

#[derive(Clone, Copy, Default)]
struct Levels {
    definition: i16,
    repetition: i16,
}

impl Node {
    pub(super) fn root(schema: &Type) -> Result<Self, DatasetError> {
        Self::value(schema, Levels::default(), 0, false)
    }

    /// Builds the node for a field. `list` is the parent's name, if the parent is annotated as a list.
    fn field(
        field: &Type,
        mut levels: Levels,
        first_leaf: usize,
        list: Option<&str>,
    ) -> Result<Self, DatasetError> {
        let repetition = field.get_basic_info().repetition();
        levels.definition += i16::from(repetition != Repetition::REQUIRED);
        if repetition != Repetition::REPEATED {
            return Self::value(field, levels, first_leaf, false);
        }
        levels.repetition += 1;
        // Under these two names, old writers make the repeated group itself the element.
        let is_wrapper = list
            .is_some_and(|list| field.name() != "array" && field.name() != format!("{list}_tuple"));
        let element = Box::new(Self::value(field, levels, first_leaf, is_wrapper)?);
        Ok(Self {
            leaves: element.leaves.clone(),
            definition: levels.definition,
            shape: Shape::List {
                repetition: levels.repetition,
                element,
            },
        })
    }

    fn value(
        field: &Type,
        levels: Levels,
        first_leaf: usize,
        is_wrapper: bool,
    ) -> Result<Self, DatasetError> {
        let node = |end, shape| Self {
            leaves: first_leaf..end,
            definition: levels.definition,
            shape,
        };
        if field.is_primitive() {
            return Ok(node(first_leaf + 1, Shape::Leaf));
        }
        if let Some(LogicalType::Variant(_)) = field.get_basic_info().logical_type_ref() {
            let (name, found) = (field.name().to_owned(), "the type VARIANT");
            return Err(DatasetError::ParquetColumn { name, found });
        }
        let annotation = field.get_basic_info().converted_type();
        let is_list = annotation == ConvertedType::LIST;
        match field.get_fields() {
            [] => Err(DatasetError::ParquetUnsupported(
                "a group without columns".into(),
            )),
            [child] if is_wrapper || is_list || annotation == ConvertedType::MAP => {
                let child = Self::field(child, levels, first_leaf, is_list.then(|| field.name()))?;
                Ok(node(child.leaves.end, Shape::Wrapper(Box::new(child))))
            }
            children => {
                let (mut end, mut fields, mut names) = (first_leaf, Vec::new(), HashSet::new());
                for child in children {
                    if !names.insert(child.name()) {
                        return Err(DatasetError::ParquetUnsupported(format!(
                            "the name '{:.80}' for two columns",
                            child.name()
                        )));
                    }
                    let mut name = Vec::new();
                    write_text(child.name().as_bytes(), &mut name);
                    let child = Self::field(child, levels, end, None)?;
                    end = child.leaves.end;
                    fields.push((name, child));
                }
                Ok(node(end, Shape::Object(fields)))
            }
        }
    }

    /// Appends this field of the current row. Stops as soon as `json` is longer than `max_bytes`.
    pub(super) fn write(
        &self,
        columns: &mut [Column],
        json: &mut Vec<u8>,
        max_bytes: usize,
    ) -> Result<(), DatasetError> {
        let first = self.leaves.start;
        if json.len() > max_bytes {
            return Ok(());
        }
        if columns[first].definition() < self.definition {
            let is_list = matches!(self.shape, Shape::List { .. });
            json.extend_from_slice(if is_list { b"[]" } else { b"null" });
            return columns[self.leaves.clone()]
                .iter_mut()
                .try_for_each(Column::skip);
        }
        match &self.shape {
            Shape::Leaf => columns[first].write(json, max_bytes)?,
            Shape::Wrapper(child) => child.write(columns, json, max_bytes)?,
            Shape::Object(fields) => {
                for (at, (name, field)) in fields.iter().enumerate() {
                    json.push(if at == 0 { b'{' } else { b',' });
                    json.extend_from_slice(name);
                    json.push(b':');
                    field.write(columns, json, max_bytes)?;
                }
                json.push(b'}');
            }
            Shape::List {
                repetition,
                element,
            } => {
                json.push(b'[');
                element.write(columns, json, max_bytes)?;
                while columns[first].repetition() == *repetition && json.len() <= max_bytes {
                    json.push(b',');
                    element.write(columns, json, max_bytes)?;
                }
                json.push(b']');
            }
        }
        Ok(())
    }
}
