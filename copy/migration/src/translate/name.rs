//! Gives objects names that PostgreSQL accepts.

use std::collections::HashSet;

use crate::session::MigrationError;

/// PostgreSQL silently cuts longer names and refuses longer enum labels.
pub(super) const NAME_BYTES_MAX: usize = 63;

/// The names that are taken. In PostgreSQL, tables, indexes and types share those of a schema.
#[derive(Default)]
pub(super) struct NameRegistry(HashSet<String>);

impl NameRegistry {
    /// Takes a name that must stay as it is.
    pub(super) fn reserve(&mut self, name: &str) -> Result<(), MigrationError> {
        ensure_fits(name)?;
        self.0.insert(name.to_owned());
        Ok(())
    }

    /// Takes the wanted name if it is free, or else one that starts with the table's.
    pub(super) fn take(&mut self, table: &str, wanted: &str) -> String {
        let mut name = shorten(wanted);
        let mut attempt = 1;
        while !self.0.insert(name.clone()) {
            name = match attempt {
                1 if !wanted.starts_with(table) => shorten(&format!("{table}_{wanted}")),
                _ => shorten(&format!("{wanted}{attempt}")),
            };
            attempt += 1;
        }
        name
    }
}

pub(super) fn ensure_fits(name: &str) -> Result<(), MigrationError> {
    if name.len() > NAME_BYTES_MAX {
        return Err(MigrationError::NameTooLong(name.to_owned()));
    }
    Ok(())
}

/// Ends a name that is too long with a hash, so that it still differs from similar ones.
fn shorten(name: &str) -> String {
    if name.len() <= NAME_BYTES_MAX {
        return name.to_owned();
    }
    let hash = format!("_{:08x}", crc32fast::hash(name.as_bytes()));
    let end = name.floor_char_boundary(NAME_BYTES_MAX - hash.len());
    format!("{}{hash}", &name[..end])
}
