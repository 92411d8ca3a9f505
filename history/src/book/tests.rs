use std::path::PathBuf;

use tempfile::TempDir;

use super::*;
use crate::Happened;

const DAY_MS: u64 = 86_400_000;

fn place() -> (TempDir, PathBuf) {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("history.db");
    (directory, path)
}

fn subject(workflow: &str, sink: &str) -> Subject {
    Subject {
        workflow: workflow.to_owned(),
        source: if workflow.is_empty() || !sink.is_empty() {
            String::new()
        } else {
            "hook".to_owned()
        },
        sink: sink.to_owned(),
    }
}

/// What a workflow and the node have done in a step.
fn step(at_ms: u64, taken: u64) -> News {
    let figures = Figures {
        taken,
        delivered: taken,
        waiting: 5,
        latency_us: 10,
        free_bytes: 50,
        total_bytes: 100,
        ..Figures::default()
    };
    let all = [subject("", ""), subject("w", ""), subject("w", "pg")];
    News {
        figures: all
            .into_iter()
            .map(|subject| ((subject, at_ms), figures))
            .collect(),
        events: Vec::new(),
    }
}

#[tokio::test]
async fn figures_add_up_whoever_asks_and_however_old_they_are() {
    let (_directory, path) = place();
    let book = Book::open(&path).await.unwrap();
    let begin = 100 * DAY_MS;
    for at in 0..180 {
        let at_ms = begin + at * 60_000;
        book.keep(at_ms, &step(at_ms, 3)).await.unwrap();
        book.keep(at_ms, &step(at_ms, 4)).await.unwrap();
    }
    book.coarsen().await.unwrap();
    // A second time, as after a restart: nothing counts twice.
    book.coarsen().await.unwrap();
    let times = (begin, begin + 180 * 60_000);
    for grain in Grain::ALL {
        for scope in [
            Scope::All,
            Scope::Workflow("w".to_owned()),
            Scope::Source("hook".to_owned()),
            Scope::Sink("pg".to_owned()),
        ] {
            let course = book.course(&scope, times, grain).await.unwrap();
            let sum: u64 = course.whole.taken.iter().flatten().sum();
            assert_eq!(sum, 180 * 7, "{grain:?} {scope:?}");
            assert_eq!(course.whole.waiting[0], Some(5));
            assert_eq!(course.whole.latency_us[0], Some(10));
            let sinks = usize::from(matches!(scope, Scope::Workflow(_)));
            assert_eq!(course.sinks.len(), sinks);
        }
    }
    book.forget(begin + 40 * DAY_MS).await.unwrap();
    let course = book.course(&Scope::All, times, Grain::Hour).await.unwrap();
    assert!(course.whole.taken.iter().all(Option::is_none));
}

#[tokio::test]
async fn what_lasted_when_a_node_was_killed_was_last_seen_then() {
    let (_directory, path) = place();
    let book = Book::open(&path).await.unwrap();
    assert_eq!(book.before(), None);
    let outage = Event::since(1_000, Happened::SinkAway).of("w").part("pg");
    let news = News {
        events: vec![outage.clone()],
        ..News::default()
    };
    book.keep(9_000, &news).await.unwrap();
    drop(book);
    let book = Book::open(&path).await.unwrap();
    assert_eq!(book.before(), Some((9_000, false)));
    let told = book.events(Some("w"), (0, u64::MAX), 10).await.unwrap();
    let expected = Event {
        until_ms: Some(9_000),
        ..outage
    };
    assert_eq!(told, [expected]);
    assert_eq!(book.events(Some("x"), (0, u64::MAX), 10).await.unwrap(), []);
    assert_eq!(book.events(None, (9_001, u64::MAX), 10).await.unwrap(), []);
    book.close(12_000).await.unwrap();
    let book = Book::open(&path).await.unwrap();
    assert_eq!(book.before(), Some((12_000, true)));
}

#[tokio::test]
async fn a_damaged_history_is_set_aside_and_a_newer_one_left_alone() {
    let (directory, path) = place();
    std::fs::write(&path, "no database at all, and long enough to be looked at").unwrap();
    let book = Book::open(&path).await.unwrap();
    book.keep(1_000, &step(0, 1)).await.unwrap();
    assert!(directory.path().join("history.damaged").exists());
    sqlx::query("PRAGMA user_version = 9")
        .execute(&book.pool)
        .await
        .unwrap();
    book.close(2_000).await.unwrap();
    let refused = Book::open(&path).await.unwrap_err().to_string();
    assert!(refused.contains("format 9"), "{refused}");
}

#[tokio::test]
async fn i9_a_workflow_is_known_as_long_as_it_has_figures_and_lends_them_to_no_other() {
    let (_directory, path) = place();
    let book = Book::open(&path).await.unwrap();
    let taken = async |workflow: &str, until_ms| {
        let scope = Scope::Workflow(workflow.to_owned());
        let course = book.course(&scope, (100 * DAY_MS, until_ms), Grain::Hour);
        let course = course.await.unwrap();
        course.whole.taken.iter().flatten().sum::<u64>()
    };
    let subjects = async || -> i64 {
        let count = sqlx::query_scalar("SELECT COUNT(*) FROM subjects");
        count.fetch_one(&book.pool).await.unwrap()
    };
    for (day, taken) in [(100, 3), (110, 4)] {
        let at_ms = day * DAY_MS;
        book.keep(at_ms, &step(at_ms, taken)).await.unwrap();
        book.coarsen().await.unwrap();
    }
    book.forget(135 * DAY_MS).await.unwrap();
    assert_eq!((taken("w", 135 * DAY_MS).await, subjects().await), (4, 3));

    let now_ms = 141 * DAY_MS;
    book.forget(now_ms).await.unwrap();
    assert_eq!(subjects().await, 0);
    let mut other = step(now_ms, 9);
    let figures = other.figures[&(subject("w", ""), now_ms)];
    other.figures = [((subject("x", ""), now_ms), figures)].into();
    book.keep(now_ms, &other).await.unwrap();
    book.keep(now_ms, &step(now_ms, 5)).await.unwrap();
    book.coarsen().await.unwrap();
    let until_ms = now_ms + DAY_MS;
    assert_eq!(
        (taken("x", until_ms).await, taken("w", until_ms).await),
        (9, 5)
    );
}
