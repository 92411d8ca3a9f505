//! File lifecycles: several growing files, and new, rewritten, copied and deleted files.

use std::{
    os::unix::fs::FileExt,
    time::{Duration, SystemTime},
};

use super::{
    format_detection::{COMPRESSIONS, compress},
    *,
};

fn follow_pattern(pattern: &str) -> FileReaderFixture {
    FileReaderFixture::new(|config| config.pattern = Some(pattern.to_owned()))
}

fn read_pattern_once(pattern: &str) -> FileReaderFixture {
    FileReaderFixture::new(|config| {
        config.pattern = Some(pattern.to_owned());
        config.mode = ReadMode::Once;
    })
}

fn sorted(mut texts: Vec<String>) -> Vec<String> {
    texts.sort();
    texts
}

/// Sets a file's modification time.
fn set_mtime(path: &Path, seconds_ago: u64) {
    let time = SystemTime::now() - Duration::from_secs(seconds_ago);
    let file = OpenOptions::new().append(true).open(path).unwrap();
    file.set_modified(time).unwrap();
}

/// Counts the files in `directory` that this process has open.
fn open_file_count(directory: &Path) -> usize {
    let descriptors = fs::read_dir("/proc/self/fd").unwrap();
    let targets = descriptors.filter_map(|entry| fs::read_link(entry.ok()?.path()).ok());
    targets.filter(|path| path.starts_with(directory)).count()
}

#[test]
fn follows_multiple_growing_files() {
    let mut fixture = follow_pattern("*.log");
    for round in 0..5 {
        fixture.append("api.log", format!("api {round}\n"));
        if round > 0 {
            fixture.append("web.log", format!("web {round}\n"));
            assert_eq!(fixture.texts().len(), 2, "round {round}");
        } else {
            assert_eq!(fixture.texts(), ["api 0"]);
        }
        if round == 3 {
            fixture.restart();
            assert!(fixture.texts().is_empty());
        }
    }
}

#[test]
fn constantly_growing_file_does_not_starve_others() {
    let mut fixture = follow_pattern("*.log");
    fixture.append("a.log", "a\n");
    fixture.append("b.log", "b\n");
    assert_eq!(fixture.texts(), ["a", "b"]);
    fixture.append("b.log", "b\n");
    let mut lines = Vec::new();
    for _ in 0..10 {
        fixture.append("a.log", "a\n".repeat(100));
        lines.extend(fixture.read_up_to(10));
    }
    assert!(lines.contains(&"b".to_owned()), "{lines:?}");
}

#[test]
fn files_are_read_in_natural_sort_order() {
    let mut fixture = read_pattern_once("orders-*.csv");
    for number in [10, 9, 100, 8] {
        fixture.append(&format!("orders-{number}.csv"), format!("{number}\n"));
    }
    assert_eq!(fixture.texts(), ["8", "9", "10", "100"]);
    fixture.append("orders-11.csv", "11\n");
    fixture.append("orders-2.csv", "2\n");
    fixture.restart();
    assert_eq!(
        fixture.texts(),
        ["2", "11"],
        "includes newer files that sort earlier"
    );
    fixture.restart();
    assert!(fixture.texts().is_empty());
}

#[test]
fn rewritten_file_of_same_length_is_reread() {
    for restart in [false, true] {
        for seconds_ago in [0, 3600] {
            let mut fixture = FileReaderFixture::new(|_| {});
            let lines = |middle: &str| format!("{0}{middle}\n{0}", "the same\n".repeat(100));
            fixture.append("app.log", lines("old"));
            set_mtime(&fixture.path("app.log"), seconds_ago);
            assert_eq!(fixture.texts().len(), 201);
            fixture.rewrite("app.log", &lines("new"));
            if restart {
                fixture.restart();
            }
            let texts = fixture.texts();
            assert_eq!(texts.len(), 201, "restart {restart}, {seconds_ago}");
            assert_eq!(texts[100], "new");
            assert!(fixture.texts().is_empty());
        }
    }
}

#[test]
fn rewritten_longer_file_is_reread() {
    for restart in [false, true] {
        let mut fixture = FileReaderFixture::new(|_| {});
        let tail = "the same\n".repeat(100);
        fixture.append("app.log", format!("{tail}old\n{tail}"));
        assert_eq!(fixture.texts().len(), 201);
        fixture.rewrite("app.log", &format!("{tail}new\n{tail}more\n"));
        if restart {
            fixture.restart();
        }
        assert_eq!(fixture.texts().len(), 202, "restart {restart}");
    }
}

#[test]
fn touched_file_is_not_reread() {
    for restart in [false, true] {
        let mut fixture = FileReaderFixture::new(|_| {});
        fixture.append("app.log", "1\n2\n");
        set_mtime(&fixture.path("app.log"), 3600);
        assert_eq!(fixture.texts().len(), 2);
        set_mtime(&fixture.path("app.log"), 0);
        if restart {
            fixture.restart();
        }
        assert!(fixture.texts().is_empty());
        fixture.append("app.log", "3\n");
        assert_eq!(fixture.texts(), ["3"]);
    }
}

#[test]
fn restored_copy_resumes_at_previous_offset() {
    for restart in [false, true] {
        for pattern in [None, Some("*.log")] {
            let mut fixture =
                FileReaderFixture::new(|config| config.pattern = pattern.map(str::to_owned));
            fixture.append("app.log", "1\n2\n");
            assert_eq!(fixture.texts().len(), 2);
            fs::copy(fixture.path("app.log"), fixture.path("saved")).unwrap();
            fs::remove_file(fixture.path("app.log")).unwrap();
            if !restart {
                assert!(fixture.texts().is_empty());
            }
            fixture.rename("saved", "app.log");
            if restart {
                fixture.restart();
            }
            assert!(fixture.texts().is_empty(), "restart {restart}, {pattern:?}");
            fixture.append("app.log", "3\n");
            assert_eq!(fixture.texts(), ["3"], "restart {restart}, {pattern:?}");
        }
    }
}

#[test]
fn waits_for_partially_restored_copy() {
    for in_place in [false, true] {
        let mut fixture = FileReaderFixture::new(|config| config.rotate_wait_ms = 3_600_000);
        let text = "a line of a file\n".repeat(100);
        fixture.append("app.log", &text);
        assert_eq!(fixture.texts().len(), 100);
        if !in_place {
            fs::remove_file(fixture.path("app.log")).unwrap();
        }
        for length in [0, 10, 300, text.len()] {
            fixture.rewrite("app.log", &text[..length]);
            assert!(
                fixture.texts().is_empty(),
                "{length} bytes, in place: {in_place}"
            );
        }
        fixture.append("app.log", "more\n");
        assert_eq!(fixture.texts(), ["more"], "in place: {in_place}");
    }
}

#[test]
fn replaced_file_is_finished_before_its_replacement() {
    let mut fixture = FileReaderFixture::new(|_| {});
    fixture.append("app.log", "1\n2\n");
    assert_eq!(fixture.read_up_to(1), ["1"]);
    fixture.append("new", "3\n4\n");
    fixture.rename("new", "app.log");
    assert_eq!(fixture.texts(), ["2", "3", "4"]);
}

#[test]
fn deleted_file_is_closed() {
    for pattern in [None, Some("*.log")] {
        let mut fixture =
            FileReaderFixture::new(|config| config.pattern = pattern.map(str::to_owned));
        fixture.append("app.log", "1\n");
        assert_eq!(fixture.texts(), ["1"]);
        assert_eq!(open_file_count(fixture.directory.path()), 1);
        fs::remove_file(fixture.path("app.log")).unwrap();
        assert!(fixture.texts().is_empty());
        assert_eq!(open_file_count(fixture.directory.path()), 0);
        fixture.append("app.log", "2\n");
        assert_eq!(fixture.texts(), ["2"], "a new file of that name is read");
    }
}

#[test]
fn deleted_files_are_pruned_from_position() {
    let mut fixture = follow_pattern("*.log");
    for number in 0..200 {
        let name = format!("{number}.log");
        fixture.append(&name, format!("{number}\n"));
        assert_eq!(fixture.texts().len(), 1);
        fs::remove_file(fixture.path(&name)).unwrap();
    }
    let tracked = fixture.position.as_ref().unwrap().offsets().count();
    assert!(tracked < 70, "{tracked}");
}

#[test]
fn rotation_to_names_matching_pattern_causes_no_duplicates() {
    for restart in [false, true] {
        let mut fixture = follow_pattern("app.log*");
        let mut lines = Vec::new();
        for round in 0..12 {
            fixture.append("app.log", format!("{round}\n"));
            lines.extend(fixture.texts());
            fixture.append("app.log", format!("rest of {round}\n"));
            for number in (1..20).rev() {
                let from = format!("app.log.{number}");
                if fixture.path(&from).exists() {
                    fixture.rename(&from, &format!("app.log.{}", number + 1));
                }
            }
            fixture.rename("app.log", "app.log.1");
            if restart {
                fixture.restart();
            }
        }
        lines.extend(fixture.texts());
        assert_eq!(lines.len(), 24, "restart {restart}: {lines:?}");
        lines.dedup();
        assert_eq!(lines.len(), 24);
    }
}

#[test]
fn file_compressed_after_reading_is_not_reread() {
    for (compression, extension) in COMPRESSIONS {
        for restart in [false, true] {
            let mut fixture = follow_pattern("app.log*");
            fixture.append("app.log", "packed\n");
            assert_eq!(fixture.texts(), ["packed"]);
            fixture.rename("app.log", "app.log.1");
            fixture.append("app.log", "next\n");
            assert_eq!(fixture.texts(), ["next"]);
            if restart {
                fixture.restart();
            }
            let bytes = compress(b"packed\n", compression);
            let name = format!("app.log.1.{extension}");
            // The original file remains until compression has finished.
            fixture.append(&name, &bytes[..12]);
            assert!(fixture.texts().is_empty(), "{extension}, restart {restart}");
            fixture.append(&name, &bytes[12..]);
            fs::remove_file(fixture.path("app.log.1")).unwrap();
            assert!(fixture.texts().is_empty(), "{extension}, restart {restart}");
        }
    }
}

#[test]
fn unread_lines_are_read_from_compressed_rotated_files() {
    for (compression, extension) in COMPRESSIONS {
        let mut fixture = FileReaderFixture::new(|_| ()).with_detection();
        fixture.append("app.log", "line 1\n");
        assert_eq!(fixture.texts(), ["line 1"]);
        fs::remove_file(fixture.path("app.log")).unwrap();
        for (number, text, seconds_ago) in [(3, "line 1\nline 2\n", 300), (2, "line 3\n", 200)] {
            let name = format!("app.log.{number}.{extension}");
            fixture.append(&name, compress(text.as_bytes(), compression));
            set_mtime(&fixture.path(&name), seconds_ago);
        }
        fixture.append("app.log.1", "line 4\n");
        set_mtime(&fixture.path("app.log.1"), 100);
        fixture.append("app.log", "line 5\n");
        fixture.restart();
        assert_eq!(
            fixture.texts(),
            ["line 2", "line 3", "line 4", "line 5"],
            "{extension}"
        );
    }
}

#[test]
fn preallocated_space_is_read_once_written() {
    let mut fixture = follow_pattern("*.log");
    fixture.append("a.log", "1\n");
    fixture.append("a.log", vec![0; 4096]);
    assert_eq!(fixture.texts(), ["1"]);
    let file = OpenOptions::new()
        .write(true)
        .open(fixture.path("a.log"))
        .unwrap();
    for (offset, text, expected) in [(2, "2\n3", &["2"][..]), (5, "3\n", &["33"])] {
        file.write_all_at(text.as_bytes(), offset).unwrap();
        assert_eq!(fixture.texts(), expected);
    }
}

#[test]
fn skips_hidden_and_partial_files() {
    let mut fixture = read_pattern_once("*.csv");
    for name in [".hidden.csv", "~$open.csv", "a.csv.part", "B.CSV"] {
        fixture.append(name, format!("{name}\n"));
    }
    assert_eq!(fixture.texts(), ["B.CSV"]);
}

#[test]
fn unterminated_last_line_is_delivered_once_newer_file_appears() {
    let mut fixture = follow_pattern("*.csv");
    fixture.append("1.csv", "a\nb");
    assert_eq!(fixture.texts(), ["a"]);
    fixture.append("2.csv", "c\nd");
    assert_eq!(fixture.texts(), ["b", "c"]);
}

#[test]
fn once_mode_fails_without_file_but_not_without_new_data() {
    for mut fixture in [
        FileReaderFixture::new(|config| config.mode = ReadMode::Once),
        read_pattern_once("*.log"),
    ] {
        let error = fixture
            .reader
            .poll(LIMIT, PollUnit::PositionedRecords)
            .err()
            .unwrap();
        assert_eq!(
            error.kind().policy(),
            hermod_sdk::ErrorPolicy::Stop,
            "{error}"
        );
        fixture.append("app.log", "1\n");
        fixture.restart();
        assert_eq!(fixture.texts(), ["1"]);
        fixture.restart();
        assert!(matches!(
            fixture.reader.poll(LIMIT, PollUnit::PositionedRecords),
            Ok(PollOutcome::End)
        ));
        fs::remove_file(fixture.path("app.log")).unwrap();
        fixture.restart();
        assert!(matches!(
            fixture.reader.poll(LIMIT, PollUnit::PositionedRecords),
            Ok(PollOutcome::End)
        ));
    }
}

#[test]
fn v1_position_marks_lexically_earlier_files_as_read() {
    let mut fixture = read_pattern_once("*.log");
    for name in ["1.log", "10.log", "9.log"] {
        fixture.append(name, format!("{name} a\n{name} b\n"));
    }
    // The previous release had read `1.log`, `10.log` and half of `9.log`.
    let mut legacy = FileReaderFixture::new(|_| {});
    legacy.config.local_path = fixture.path("9.log").to_str().unwrap().to_owned();
    legacy.restart();
    assert_eq!(legacy.read_up_to(1), ["9.log a"]);
    let checkpoint = legacy.position.unwrap().files[0].position.clone();
    let stored = Position::encode(1, &checkpoint);
    fixture.position = Some(stored.decode().unwrap());
    fixture.restart();
    assert_eq!(fixture.texts(), ["9.log b"]);
    fixture.append("2.log", "later\n");
    fixture.restart();
    assert_eq!(fixture.texts(), ["later"]);
}

#[test]
fn thousands_of_files_are_read_once_with_bounded_handles_and_position() {
    const COUNT: usize = 3000;
    let mut fixture = follow_pattern("*.log");
    let name = |number: usize| format!("a file with a name that is not short {number}.log");
    for number in 0..COUNT {
        fixture.append(&name(number), format!("{number}\n"));
    }
    let mut read = 0;
    while read < COUNT {
        read += fixture.step_with_positions(LIMIT, false).len();
        let position = Position::encode(1, fixture.position.as_ref().unwrap());
        assert!(position.to_bytes().len() < 64 << 10);
        assert!(open_file_count(fixture.directory.path()) < 40);
        fixture.restart();
    }
    assert!(fixture.step_with_positions(LIMIT, false).is_empty());
    fixture.restart();
    fixture.append(&name(COUNT - 1), "more\n");
    fixture.append("0.log", "new\n");
    let read = fixture.step_with_positions(LIMIT, false);
    assert_eq!(sorted(read.iter().map(text).collect()), ["more", "new"]);
}

#[test]
fn unreadable_file_does_not_block_others() {
    let mut fixture = read_pattern_once("*.log");
    fixture.append("2.log", "2\n");
    // Reading the start of this file fails for every user, including root.
    std::os::unix::fs::symlink("/proc/self/mem", fixture.path("1.log")).unwrap();
    assert_eq!(fixture.read_up_to(9), ["2"]);
}

#[test]
fn rejected_file_does_not_block_others() {
    let mut fixture = follow_pattern("*.csv").with_detection();
    fixture.config.format = RecordFormat::Csv;
    fixture.restart();
    fixture.append("1.csv", "%PDF-1.7\n");
    fixture.append("2.csv", "a\n1\n");
    assert_eq!(fixture.read_up_to(9), [r#"{"a":"1"}"#]);
    fixture.append("2.csv", "2\n");
    assert_eq!(fixture.texts(), [r#"{"a":"2"}"#]);
    fs::remove_file(fixture.path("2.csv")).unwrap();
    fs::remove_file(fixture.path("1.csv")).unwrap();
    assert!(fixture.texts().is_empty());
    // If it is the only file, the source reports an outage.
    let mut fixture = follow_pattern("*.csv").with_detection();
    fixture.config.format = RecordFormat::Csv;
    fixture.restart();
    fixture.append("3.csv", "%PDF-1.7\n");
    let Err(error) = fixture.reader.poll(LIMIT, PollUnit::PositionedRecords) else {
        panic!("the file is not tabular");
    };
    assert_eq!(error.kind(), ErrorKind::Unavailable);
    assert!(error.report().contains("PDF"));
    fixture.append("good", "a\n5\n");
    fixture.rename("good", "3.csv");
    assert_eq!(fixture.texts(), [r#"{"a":"5"}"#]);
}

#[test]
fn i9_more_files_than_max_files_are_refused_until_it_is_raised() {
    let mut fixture = read_pattern_once("*.log");
    for name in ["a.log", "b.log", "c.log"] {
        fixture.append(name, "line\n");
    }
    fixture.config.max_files = Some(2);
    fixture.restart();
    let error = fixture
        .reader
        .poll(LIMIT, PollUnit::PositionedRecords)
        .err()
        .unwrap();
    assert!(error.report().contains("`max_files` is 2"), "{error}");

    fixture.config.max_files = Some(3);
    fixture.restart();
    assert_eq!(fixture.texts().len(), 3);
}
