//! The contract that every remote buffer must satisfy, regardless of its backend.

use bytes::Bytes;
use hermod_sdk::{ConnectorError, ErrorKind, ErrorPolicy, RemoteLog, RemoteLogName, SinkFactory};

pub(crate) async fn open(factory: &dyn SinkFactory, workflow: &str) -> Box<dyn RemoteLog> {
    let name = RemoteLogName::new(workflow.to_owned(), None);
    let opened = factory.journal(&name).await;
    let opened = opened.unwrap_or_else(|error| panic!("{}", error.report()));
    opened.expect("the server supports a remote buffer")
}

/// Retries an append as the engine does, until it succeeds or fails permanently.
async fn append(buffer: &mut dyn RemoteLog, entries: &[Bytes]) -> Result<(), ConnectorError> {
    loop {
        match buffer.append(entries).await {
            Err(error) if error.kind().policy() == ErrorPolicy::Pause => {
                tokio::time::sleep(std::time::Duration::from_millis(50)).await;
            }
            result => return result,
        }
    }
}

async fn read(buffer: &mut dyn RemoteLog) -> Vec<(u64, String)> {
    let mut entries = Vec::new();
    loop {
        let chunk = buffer.read().await;
        let chunk = chunk.unwrap_or_else(|error| panic!("{}", error.report()));
        if chunk.is_empty() {
            return entries;
        }
        let text = |entry: Bytes| String::from_utf8(entry.to_vec()).unwrap();
        entries.extend(
            chunk
                .into_iter()
                .map(|(number, entry)| (number, text(entry))),
        );
    }
}

fn entries(numbers: std::ops::Range<u32>) -> Vec<Bytes> {
    numbers.map(|n| format!("entry {n}").into()).collect()
}

fn texts(entries: &[(u64, String)]) -> Vec<&str> {
    entries.iter().map(|(_, text)| &**text).collect()
}

/// Runs the contract against a remote buffer. `restart` kills and restarts its server.
pub(crate) async fn check(factory: &dyn SinkFactory, mut restart: impl FnMut()) {
    let mut first = open(factory, "orders.v1").await;
    assert!(read(&mut *first).await.is_empty());
    append(&mut *first, &entries(0..200)).await.unwrap();
    // An outage partway through must neither lose nor duplicate entries.
    restart();
    append(&mut *first, &entries(200..203)).await.unwrap();
    let end = first.end().await.unwrap();
    append(&mut *first, &entries(203..205)).await.unwrap();

    let mut second = open(factory, "orders.v1").await;
    let stored = read(&mut *second).await;
    let expected = entries(0..205);
    let expected: Vec<_> = expected
        .iter()
        .map(|one| std::str::from_utf8(one).unwrap())
        .collect();
    assert_eq!(texts(&stored), expected);
    assert!(
        stored[203].0 >= end && stored[202].0 < end,
        "{end}: {stored:?}"
    );
    // A separate reader can read any range concurrently.
    let mut reader = second
        .reader()
        .expect("readable while the owner has it open");
    let buffer_end = second.end().await.unwrap();
    for (from, max_entries) in [(205, 1), (3, 2), (0, 64), (100, 64)] {
        let (mut next, mut index) = (
            stored.get(from).map_or(buffer_end, |(number, _)| *number),
            from,
        );
        while next < buffer_end {
            let chunk = reader.read(next..buffer_end, max_entries).await;
            let chunk = chunk.unwrap_or_else(|error| panic!("{}", error.report()));
            let Some((last, _)) = chunk.last() else { break };
            next = last + 1;
            for (number, entry) in chunk {
                assert_eq!(
                    (number, &entry[..]),
                    (stored[index].0, stored[index].1.as_bytes())
                );
                index += 1;
            }
        }
        assert_eq!(index, 205);
    }
    // I5: the previous owner is fenced and can no longer write.
    let refused = append(&mut *first, &entries(900..901)).await.unwrap_err();
    assert_eq!(refused.kind(), ErrorKind::Fenced, "{}", refused.report());
    append(&mut *second, &entries(205..206)).await.unwrap();
    second.forget(end).await.unwrap();

    let mut third = open(factory, "orders.v1").await;
    assert_eq!(
        texts(&read(&mut *third).await),
        ["entry 203", "entry 204", "entry 205"]
    );
    let mut other = open(factory, "orders").await;
    assert!(
        read(&mut *other).await.is_empty(),
        "each workflow has its own buffer"
    );
}
