//! I6: possible data loss is logged with the file and offset.

use std::sync::{Arc, Mutex};

use tracing::subscriber::with_default;

use super::*;

#[derive(Clone, Default)]
struct CapturedLog(Arc<Mutex<Vec<u8>>>);

impl Write for CapturedLog {
    fn write(&mut self, bytes: &[u8]) -> std::io::Result<usize> {
        self.0.lock().unwrap().extend_from_slice(bytes);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> std::io::Result<()> {
        Ok(())
    }
}

/// Returns the warnings that `call` logs.
fn warnings(call: impl FnOnce()) -> Vec<String> {
    let log = CapturedLog::default();
    let writer = log.clone();
    let subscriber = tracing_subscriber::fmt()
        .with_ansi(false)
        .with_max_level(tracing::Level::WARN)
        .with_writer(move || writer.clone())
        .finish();

    // With only one dispatcher, `tracing` disables for all threads a log statement that a thread
    // without a subscriber reaches first.
    let _second = tracing::Dispatch::new(tracing::subscriber::NoSubscriber::default());
    with_default(subscriber, call);

    let text = String::from_utf8(log.0.lock().unwrap().clone()).unwrap();
    text.lines().map(str::to_owned).collect()
}

fn assert_one_warning(warnings: &[String], parts: &[&str]) {
    assert_eq!(warnings.len(), 1, "{warnings:?}");
    for part in parts {
        assert!(warnings[0].contains(part), "{part} in {warnings:?}");
    }
}

#[test]
fn i6_warns_when_file_is_truncated_without_copy() {
    for restart in [false, true] {
        let mut fixture = FileReaderFixture::new(|_| {});
        fixture.append("app.log", "1\n2\n");
        assert_eq!(fixture.texts().len(), 2);
        fixture.rewrite("app.log", "");
        let logged = warnings(|| {
            if restart {
                fixture.restart();
            }
            assert!(fixture.texts().is_empty());
        });
        assert_one_warning(&logged, &["truncated", "app.log", "offset=4"]);
        let logged = warnings(|| assert!(fixture.texts().is_empty()));
        assert!(logged.is_empty(), "logged only once: {logged:?}");
    }
}

#[test]
fn i6_warns_when_file_disappears() {
    let mut fixture = FileReaderFixture::new(|_| {});
    fixture.append("app.log", "1\n2\n");
    assert_eq!(fixture.read_up_to(1), ["1"]);
    fs::remove_file(fixture.path("app.log")).unwrap();
    fixture.append("app.log", "3\n");
    let logged = warnings(|| {
        fixture.restart();
        assert_eq!(fixture.texts(), ["3"]);
    });
    assert_one_warning(
        &logged,
        &["was removed, truncated or rewritten", "app.log", "offset=2"],
    );
    fs::remove_file(fixture.path("app.log")).unwrap();
    let logged = warnings(|| {
        for _ in 0..3 {
            assert!(fixture.texts().is_empty());
        }
    });
    assert_one_warning(&logged, &["removed; waiting", "app.log"]);
}

#[test]
fn i6_warns_when_record_is_skipped() {
    let mut fixture = FileReaderFixture::new(|config| {
        config.line_bytes_max = 10;
        config.oversized = OversizedRecordPolicy::Skip;
    });
    fixture.append("app.log", format!("1\n{}\n2\n", "x".repeat(1_500_000)));
    let logged = warnings(|| assert_eq!(fixture.texts(), ["1", "2"]));
    assert_one_warning(
        &logged,
        &["oversized", "app.log", "offset=2", "bytes=1500001"],
    );
}

#[test]
fn lossless_rotation_logs_no_warning() {
    let mut fixture = FileReaderFixture::new(|_| {});
    fixture.append("app.log", "1\n2\n");
    assert_eq!(fixture.read_up_to(1), ["1"]);
    fixture.copy_and_truncate("app.log", "app.log.1");
    fixture.append("app.log", "3\n");
    let logged = warnings(|| assert_eq!(fixture.texts(), ["2", "3"]));
    assert!(logged.is_empty(), "{logged:?}");
    fixture.rename("app.log", "app.log.2");
    fixture.append("app.log", "4\n");
    let logged = warnings(|| assert_eq!(fixture.texts(), ["4"]));
    assert!(logged.is_empty(), "{logged:?}");
}
