use std::io::Write;

use super::*;

fn map(pairs: &[(&str, &str)]) -> BTreeMap<String, String> {
    pairs
        .iter()
        .map(|(name, value)| ((*name).to_owned(), (*value).to_owned()))
        .collect()
}

fn load_settings(
    flags: &[(&'static str, &str)],
    environment: &[(&str, &str)],
    file: Option<&Path>,
) -> Result<RawSettings, ConfigErrors> {
    let flags = flags
        .iter()
        .map(|(name, value)| (*name, (*value).to_owned()))
        .collect();
    let environment = map(environment);
    RawSettings::load(&ConfigSources {
        flags: &flags,
        file,
        environment: &environment,
    })
}

#[test]
fn every_key_is_read_and_every_default_is_valid() {
    let settings = load_settings(&[], &[], None).unwrap();
    NodeConfig::new(&settings).unwrap();
    let names: std::collections::BTreeSet<_> = KEYS.iter().map(|key| key.name).collect();
    assert_eq!(names.len(), KEYS.len(), "names are unique");
}

#[test]
fn flags_override_environment_and_environment_overrides_file() {
    let mut file = tempfile::NamedTempFile::new().unwrap();
    writeln!(
        file,
        "# ours\nport = 1\ndata_dir = \"/f\"\nlisten = \"::1\""
    )
    .unwrap();
    let path = file.path();
    let environment = [("HERMOD_PORT", "2"), ("HERMOD_DATA_DIR", "/e")];
    let settings = load_settings(&[("port", "3")], &environment, Some(path)).unwrap();
    assert_eq!(
        settings.setting("port").origin,
        SettingOrigin::Flag("--port".to_owned())
    );
    assert_eq!(
        settings.setting("data_dir").origin,
        SettingOrigin::Environment("HERMOD_DATA_DIR".to_owned())
    );
    assert_eq!(
        settings.setting("listen").origin,
        SettingOrigin::File(format!("{}:4", path.display()))
    );
    assert_eq!(settings.setting("log").origin, SettingOrigin::Default);
    let config = NodeConfig::new(&settings).unwrap();
    assert_eq!((config.port, config.data_dir), (3, PathBuf::from("/e")));
    assert_eq!(config.listen, "::1".parse::<IpAddr>().unwrap());
}

#[test]
fn unknown_keys_and_invalid_files_are_reported_with_line() {
    let mut errors = ConfigErrors::default();
    file::parse("h.toml", "port = 1\nprot = 2\n[table]\n", &mut errors);
    assert_eq!(errors.details.len(), 2, "{errors:?}");
    assert!(errors.details.iter().any(|detail| {
        detail
            .text
            .starts_with("h.toml:2: unknown key `prot`. Did you mean `port`?")
    }));
    let mut errors = ConfigErrors::default();
    file::parse("h.toml", "port = 1\nlisten = \n", &mut errors);
    assert!(
        errors.details[0].text.starts_with("h.toml:2: invalid TOML"),
        "{errors:?}"
    );
    assert_eq!(errors.details[0].value["pointer"], "");
    assert!(load_settings(&[], &[], Some(Path::new("/nowhere/h.toml"))).is_err());
    assert!(load_settings(&[], &[(FILE_VARIABLE, "/nowhere/h.toml")], None).is_err());
}

#[test]
fn reports_all_invalid_values_at_once() {
    let flags = [
        ("port", "70000"),
        ("listen", "localhost:80"),
        ("drain_timeout", "30"),
        ("sync", "0s"),
    ];
    let errors = NodeConfig::new(&load_settings(&flags, &[], None).unwrap()).unwrap_err();
    assert_eq!(errors.details.len(), 4, "{errors:?}");
    assert!(
        errors.details[0]
            .text
            .contains("`listen` = `localhost:80` (flag --listen)"),
        "{errors:?}"
    );
}

#[test]
fn errors_carry_pointer_and_log_format() {
    let mut file = tempfile::NamedTempFile::new().unwrap();
    writeln!(file, "log_format = \"text\"\n\"a/b\" = 1").unwrap();
    let errors = load_settings(&[], &[], Some(file.path())).unwrap_err();
    assert_eq!(errors.log_format, LogFormat::Text);
    assert_eq!(errors.details[0].value["pointer"], "/a~1b");
    let errors = load_settings(&[("log_format", "json")], &[], Some(file.path())).unwrap_err();
    assert_eq!(errors.log_format, LogFormat::Json);
    let flags = [("log_format", "text"), ("port", "x")];
    let errors = NodeConfig::new(&load_settings(&flags, &[], None).unwrap()).unwrap_err();
    assert_eq!(errors.log_format, LogFormat::Text);
    assert_eq!(errors.details[0].value["pointer"], "/port");
}

#[test]
fn parses_values_with_units() {
    assert_eq!(parse::duration("250ms"), Ok(Duration::from_millis(250)));
    assert_eq!(parse::duration("2 m"), Ok(Duration::from_mins(2)));
    assert_eq!(parse::duration("1m30s"), Ok(Duration::from_secs(90)));
    assert!(parse::duration("30s1m").is_err());
    assert_eq!(parse::quota("20GiB"), Ok(Some(20 << 30)));
    assert_eq!(parse::quota("0"), Ok(None));
    assert_eq!(parse::quota("16MiB"), Ok(Some(16 << 20)));
    for text in ["1G", "1 gib", "1024m", "1048576 KiB"] {
        assert_eq!(parse::quota(text), Ok(Some(1 << 30)), "{text}");
    }
    assert_eq!(parse::quota("20GB"), Ok(Some(20_000_000_000)));
    assert!(parse::quota("16777215").is_err());
    assert!(parse::quota("20 gigs").is_err());
    assert!(parse::duration("99999999999999999h").is_err());
    assert_eq!(
        parse::sync("100ms"),
        Ok(SyncMode::Interval(Duration::from_millis(100)))
    );
    assert_eq!(
        parse::list(" a, ,b"),
        Ok(vec!["a".to_owned(), "b".to_owned()])
    );
}

#[test]
fn reports_unknown_environment_variables() {
    let settings = load_settings(
        &[],
        &[("HERMOD_PROT", "1"), ("HERMOD_PORT", "1"), ("HOME", "/")],
        None,
    );
    let unknown = settings.unwrap().unknown_variables;
    let names: Vec<_> = unknown
        .iter()
        .map(|variable| variable.name.as_str())
        .collect();
    assert_eq!(names, ["HERMOD_PROT"]);
}

#[test]
fn misspelled_data_dir_variable_fails_startup_unless_set_correctly_too() {
    let misspelled = ("HERMOD_DATADIR", "/srv/hermod");
    let errors = NodeConfig::new(&load_settings(&[], &[misspelled], None).unwrap()).unwrap_err();
    assert!(
        errors.details[0].text.contains("`HERMOD_DATA_DIR`"),
        "{errors:?}"
    );
    for settings in [
        load_settings(&[], &[misspelled, ("HERMOD_DATA_DIR", "/srv/hermod")], None),
        load_settings(&[("data_dir", "/srv/hermod")], &[misspelled], None),
        load_settings(&[], &[("HERMOD_PROT", "9000")], None),
    ] {
        NodeConfig::new(&settings.unwrap()).unwrap();
    }
}

#[test]
fn ignores_port_variable_injected_by_kubernetes() {
    let settings = load_settings(&[], &[("HERMOD_PORT", "tcp://10.0.0.1:8080")], None).unwrap();
    assert_eq!(settings.setting("port").origin, SettingOrigin::Default);
    assert_eq!(settings.service_variables, ["HERMOD_PORT"]);
}

/// Loads settings with a data directory whose `db_config.yaml` has the given content.
fn load_with_db_config(
    text: &str,
    flags: &[(&'static str, &str)],
) -> Result<RawSettings, ConfigErrors> {
    let directory = tempfile::tempdir().unwrap();
    std::fs::write(directory.path().join(database::FILE), text).unwrap();
    let data_dir = directory.path().to_str().unwrap();
    load_settings(&[&[("data_dir", data_dir)], flags].concat(), &[], None)
}

#[test]
fn data_directory_remembers_its_metadata_store() {
    let written = database::render("sqlite", "odd: \"name\".db");
    let settings = load_with_db_config(&written, &[]).unwrap();
    assert_eq!(settings.setting("db_type").text, "sqlite");
    assert_eq!(settings.setting("db_conn").text, "odd: \"name\".db");
    assert!(
        matches!(&settings.setting("db_conn").origin, SettingOrigin::File(location) if location.ends_with("db_config.yaml:2"))
    );
    let settings = load_with_db_config(&written, &[("db_conn", "other.db")]).unwrap();
    assert_eq!(settings.setting("db_conn").text, "other.db");
    // The stored connection string is not used for a different store type.
    let settings = load_with_db_config(&written, &[("db_type", "raft")]).unwrap();
    assert_eq!(settings.setting("db_conn").text, "");
    assert_eq!(
        load_with_db_config(&database::render("raft", ""), &[])
            .unwrap()
            .setting("db_type")
            .text,
        "raft"
    );
}

#[test]
fn db_config_errors_are_reported_with_line() {
    for (text, expected) in [
        (
            "type: sqlite\ncon: x",
            "db_config.yaml:2: unknown field `con`",
        ),
        (
            "type: sqlite\nconn: 5",
            "db_config.yaml:2: `conn` must be a string",
        ),
        ("- sqlite", "db_config.yaml:1: must be a mapping"),
        ("type: [", "db_config.yaml:"),
    ] {
        let errors = load_with_db_config(text, &[]).unwrap_err();
        assert!(
            errors.details[0].text.contains(expected),
            "{text}: {errors:?}"
        );
    }
    assert!(load_with_db_config("type: sqlite\nlog_type: \"\"", &[]).is_ok());
}

#[test]
fn reports_missing_dependent_keys_and_conflicts() {
    let pointers = |flags: &[(&'static str, &str)]| {
        let settings = load_settings(flags, &[], None).unwrap();
        let details =
            NodeConfig::new(&settings).map_or_else(|errors| errors.details, |_| Vec::new());
        let pointers = details
            .into_iter()
            .map(|error| error.value["pointer"].as_str().unwrap().to_owned());
        pointers.collect::<Vec<_>>()
    };
    assert_eq!(pointers(&[("tls_cert", "a")]), ["/tls_key"]);
    assert_eq!(pointers(&[("tls_key", "a")]), ["/tls_cert"]);
    assert_eq!(pointers(&[("tls_client_ca", "a")]), ["/tls_cert"]);
    assert!(pointers(&[("tls_cert", "a"), ("tls_key", "b")]).is_empty());
    let with_listeners =
        |ingress, metrics| pointers(&[("ingress_listen", ingress), ("metrics_listen", metrics)]);
    assert_eq!(with_listeners("[::1]:90", "[::1]:90"), ["/metrics_listen"]);
    assert!(with_listeners("[::1]:90", "[::1]:91").is_empty());
    assert!(with_listeners("[::1]:0", "[::1]:0").is_empty());
    assert_eq!(pointers(&[("ingress_listen", "9090")]), ["/ingress_listen"]);
    assert_eq!(
        pointers(&[("trusted_proxies", "10.0.0.1, lb")]),
        ["/trusted_proxies"]
    );
}
