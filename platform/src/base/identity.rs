//! This process's identity as a lease owner: the node ID and a count of starts from its data
//! directory.

use std::{fs, io, os::unix::fs::FileExt as _, path::Path};

use hermod_api::ErrorCode;
use hermod_host::{
    data_dir::{file_failure, is_out_of_space, write_line},
    error::CommandError,
};
use hermod_storage::LeaseOwner;

/// Name of the file in the data directory that holds the hexadecimal node ID and the start count.
const FILE: &str = "NODE";

/// Returns whether a node has used this directory before.
pub(crate) fn exists(directory: &Path) -> bool {
    directory.join(FILE).exists()
}

/// Returns the ID of the node that has used this directory, if any.
pub(crate) fn node_id(directory: &Path) -> Option<u64> {
    let text = fs::read_to_string(directory.join(FILE)).ok()?;
    parse(&text).map(|(node, _)| node)
}

/// Increments the start count, and returns this process's identity. `raft_id` is the node ID
/// assigned by a Raft store.
///
/// # Durability
/// The count is on disk before it is used, so the holder of the directory lock always has the
/// highest.
pub(crate) fn register_start(
    directory: &Path,
    raft_id: Option<u64>,
) -> Result<LeaseOwner, CommandError> {
    let path = directory.join(FILE);
    let unusable = |error: io::Error| file_failure(&path, &error);
    let previous = match fs::read_to_string(&path) {
        Ok(text) => Some(parse(&text).ok_or_else(|| {
            let message = format!(
                "`{}` does not contain a valid node ID and start count",
                path.display()
            );
            CommandError::new(ErrorCode::DirectoryUnusable, message)
        })?),
        Err(error) if error.kind() == io::ErrorKind::NotFound => None,
        Err(error) => return Err(unusable(error)),
    };
    let owner = LeaseOwner {
        node: raft_id
            .or(previous.map(|(node, _)| node))
            .unwrap_or_else(rand::random),
        start: previous.map_or(1, |(_, start)| start + 1),
    };
    let line = format!("{:016x} {}", owner.node, owner.start);
    let written = match write_line(directory, FILE, &line) {
        Err(error) if previous.is_some() && is_out_of_space(&error) => overwrite(&path, &line),
        written => written,
    };
    written.map_err(unusable)?;
    Ok(owner)
}

/// I8: needs no new disk block. The line fits in one sector, so a crash leaves either the old or
/// the new one.
fn overwrite(path: &Path, line: &str) -> io::Result<()> {
    let file = fs::File::options().write(true).open(path)?;
    file.write_all_at(format!("{line}\n").as_bytes(), 0)?;
    file.sync_all()
}

fn parse(text: &str) -> Option<(u64, u64)> {
    let (node, start) = text.trim().split_once(' ')?;
    Some((u64::from_str_radix(node, 16).ok()?, start.parse().ok()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn i5_start_count_increases_and_node_id_is_stable() {
        let dir = tempfile::tempdir().unwrap();
        let first = register_start(dir.path(), None).unwrap();
        let second = register_start(dir.path(), None).unwrap();
        assert_eq!((second.node, second.start), (first.node, first.start + 1));
        assert_eq!(register_start(dir.path(), Some(7)).unwrap().node, 7);
        fs::write(dir.path().join(FILE), "nonsense").unwrap();
        assert!(
            register_start(dir.path(), None).is_err(),
            "a corrupt file is never reset"
        );
    }
}
