use super::*;

#[test]
fn parses_path_with_or_without_scheme() {
    for (text, path) in [
        ("hermod.db", "hermod.db"),
        ("sqlite:hermod.db", "hermod.db"),
        ("sqlite://hermod.db", "hermod.db"),
        ("sqlite:///var/lib/hermod.db", "/var/lib/hermod.db"),
        ("/var/lib/hermod.db", "/var/lib/hermod.db"),
    ] {
        assert_eq!(
            SqliteStoreOptions::parse(text).unwrap().path,
            Path::new(path)
        );
    }
    for text in [
        "",
        "sqlite:",
        ":memory:",
        "sqlite::memory:",
        "postgres://host/db",
        "a?mode=ro",
    ] {
        assert!(SqliteStoreOptions::parse(text).is_err(), "{text}");
    }
}

#[test]
fn parses_busy_timeout_in_milliseconds() {
    let options = || SqliteStoreOptions::new("a");
    assert_eq!(options().busy_timeout, Duration::from_secs(15));
    let configured = options().with_busy_timeout_ms("250").unwrap();
    assert_eq!(configured.busy_timeout, Duration::from_millis(250));
    for text in ["", "0", "-1", "fast", "600001"] {
        assert!(options().with_busy_timeout_ms(text).is_err(), "{text}");
    }
}
