//! Tables, plain and in Markdown.

/// Rows under a header. The first column holds names, the others numbers.
#[derive(Debug)]
pub(super) struct Table {
    rows: Vec<Vec<String>>,
}

impl Table {
    pub(super) fn new(header: &[&str]) -> Self {
        let header = header.iter().map(|&title| title.to_owned());
        Self {
            rows: vec![header.collect()],
        }
    }

    pub(super) fn row(&mut self, cells: impl Into<Vec<String>>) {
        self.rows.push(cells.into());
    }

    /// Renders the table as text with aligned columns.
    pub(super) fn plain(&self) -> String {
        let lines = self.padded();
        let lines = lines
            .iter()
            .map(|cells| cells.join("  ").trim_end().to_owned() + "\n");
        lines.collect()
    }

    pub(super) fn markdown(&self) -> String {
        let mut lines: Vec<String> = self
            .padded()
            .iter()
            .map(|cells| cells.join(" | "))
            .collect();
        let rules = self
            .widths()
            .into_iter()
            .enumerate()
            .map(|(column, width)| match column {
                0 => "-".repeat(width),
                _ => "-".repeat(width - 1) + ":",
            });
        lines.insert(1, rules.collect::<Vec<_>>().join(" | "));
        lines.iter().map(|line| format!("| {line} |\n")).collect()
    }

    fn widths(&self) -> Vec<usize> {
        let width = |column: usize| {
            let cells = self.rows.iter().map(|cells| cells[column].chars().count());
            cells.max().unwrap_or_default()
        };
        (0..self.rows[0].len()).map(width).collect()
    }

    fn padded(&self) -> Vec<Vec<String>> {
        let widths = self.widths();
        let pad = |(column, cell): (usize, &String)| match (column, widths[column]) {
            (0, width) => format!("{cell:<width$}"),
            (_, width) => format!("{cell:>width$}"),
        };
        let rows = self.rows.iter();
        rows.map(|cells| cells.iter().enumerate().map(pad).collect())
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use super::Table;

    #[test]
    fn table_columns_are_aligned() {
        let mut table = Table::new(&["family", "s"]);
        table.row(["pi".to_owned(), "12.5".to_owned()]);
        assert_eq!(table.plain(), "family     s\npi      12.5\n");
        assert_eq!(
            table.markdown(),
            "| family |    s |\n| ------ | ---: |\n| pi     | 12.5 |\n"
        );
    }
}
