//! Returns the database's free pages to the file system.

use rusqlite::Connection;

/// Free pages that are kept for reuse, so that a steady load moves none: 16 MiB.
const SPARE_PAGES: u64 = 4096;
/// Pages released per slice: 4 MiB.
const SLICE_PAGES: u64 = 1024;

/// Enables incremental vacuum, which is possible only before the first table is created. Databases of earlier releases
/// only reuse their free pages.
pub(super) fn enable(connection: &Connection) -> rusqlite::Result<()> {
    if pragma(connection, "page_count")? > 0 {
        return Ok(());
    }
    connection.pragma_update(None, "auto_vacuum", "incremental")
}

pub(super) fn is_due(connection: &Connection) -> rusqlite::Result<bool> {
    Ok(pragma(connection, "freelist_count")? > SPARE_PAGES
        && pragma(connection, "auto_vacuum")? > 0)
}

/// Releases some pages if too many are free, and returns whether more are due.
pub(super) fn slice(connection: &Connection) -> rusqlite::Result<bool> {
    if !is_due(connection)? {
        return Ok(false);
    }
    // Each step of the statement releases one page.
    connection.pragma(None, "incremental_vacuum", SLICE_PAGES, |_| Ok(()))?;
    // The file is truncated by a checkpoint, which an idle server would not make.
    connection.query_row("PRAGMA wal_checkpoint(PASSIVE)", (), |_| Ok(()))?;
    is_due(connection)
}

fn pragma(connection: &Connection, name: &str) -> rusqlite::Result<u64> {
    connection.pragma_query_value(None, name, |row| row.get(0))
}
