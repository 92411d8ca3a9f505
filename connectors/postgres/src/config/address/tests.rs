use hermod_sdk::Secret;
use tokio_postgres::config::ChannelBinding;

use super::*;

/// Returns settings with this connection string and defaults for all other keys.
fn connection_fields(connection_string: &Secret) -> PgConnectionFields<'_> {
    PgConnectionFields {
        connection_string: Some(connection_string),
        host: None,
        port: 5432,
        user: None,
        password: None,
        identity: None,
        dbname: None,
        sslmode: None,
        sslrootcert: None,
        tls: None,
        proxy: None,
        application_name: "hermod",
        timeout_ms: 60_000,
        connect_timeout_ms: 10_000,
    }
}

fn address(text: &str) -> PgConnectSettings {
    let address = PgConnectSettings::resolve(&connection_fields(&Secret::new(text)));
    address.unwrap_or_else(|error| panic!("{text}: {}", error.report()))
}

fn parse_error(text: &str) -> String {
    let error = PgConnectSettings::resolve(&connection_fields(&Secret::new(text))).err();
    error
        .unwrap_or_else(|| panic!("{text} was accepted"))
        .report()
}

/// Keywords from the libpq documentation (versions 12 to 18), each with a typical value. These are
/// the supported ones.
const SUPPORTED: &[(&str, &str)] = &[
    ("application_name", "shop"),
    ("channel_binding", "prefer"),
    ("client_encoding", "UTF8"),
    ("connect_timeout", "7"),
    ("dbname", "d"),
    ("fallback_application_name", "shop"),
    ("gssdelegation", "0"),
    ("gssencmode", "prefer"),
    ("host", "a,b"),
    ("hostaddr", "127.0.0.1,::1"),
    ("keepalives", "1"),
    ("keepalives_count", "2"),
    ("keepalives_idle", "5"),
    ("keepalives_interval", "6"),
    ("load_balance_hosts", "random"),
    ("max_protocol_version", "latest"),
    ("min_protocol_version", "3.0"),
    ("options", "-c search_path=shop"),
    ("password", "p"),
    ("port", "6000"),
    ("replication", "false"),
    ("requiressl", "1"),
    ("ssl_max_protocol_version", "TLSv1.3"),
    ("ssl_min_protocol_version", "TLSv1.2"),
    ("sslcertmode", "allow"),
    ("sslcompression", "0"),
    ("sslmode", "require"),
    ("sslnegotiation", "postgres"),
    ("sslsni", "0"),
    ("target_session_attrs", "primary"),
    ("tcp_user_timeout", "8000"),
    ("user", "u"),
];

const UNSUPPORTED: &[(&str, &str)] = &[
    ("gssencmode", "require"),
    ("gsslib", "gssapi"),
    ("krbsrvname", "postgres"),
    ("oauth_client_id", "x"),
    ("oauth_client_secret", "x"),
    ("oauth_issuer", "x"),
    ("oauth_scope", "x"),
    ("passfile", "/x"),
    ("replication", "database"),
    ("require_auth", "scram-sha-256"),
    ("requirepeer", "postgres"),
    ("scram_client_key", "x"),
    ("scram_server_key", "x"),
    ("service", "shop"),
    ("servicefile", "/x"),
    ("sslcompression", "1"),
    ("sslcrl", "/x"),
    ("sslcrldir", "/x"),
    ("sslkeylogfile", "/x"),
    ("sslpassword", "x"),
    ("target_session_attrs", "read-only"),
    ("target_session_attrs", "standby"),
    ("target_session_attrs", "prefer-standby"),
];

#[test]
fn every_libpq_keyword_is_supported_or_rejected_by_name() {
    for (keyword, value) in SUPPORTED {
        address(&format!("{keyword}='{value}'"));
        address(&format!(
            "postgresql:///?{keyword}={}",
            value.replace(' ', "%20")
        ));
    }
    for (keyword, value) in UNSUPPORTED {
        for text in [
            format!("{keyword}={value}"),
            format!("postgres://h/d?{keyword}={value}"),
        ] {
            let error = parse_error(&text);
            assert!(error.contains(&format!("`{keyword}`")), "{text}: {error}");
        }
    }
    // Files named in the connection string are read.
    for keyword in ["sslrootcert", "sslcert"] {
        let text =
            format!("sslmode=verify-full sslkey=/no/key {keyword}=/no/file sslcert=/no/file");
        assert!(
            parse_error(&text).contains("`/no/file`"),
            "{}",
            parse_error(&text)
        );
    }
    assert!(parse_error("sslkey=/no/key").contains("`sslcert`"));
}

#[test]
fn i10_unknown_keyword_is_not_echoed() {
    let error = parse_error("postgres://h/d?hunter2=1");
    assert!(
        !error.contains("hunter2") && error.contains("`sslmode`"),
        "{error}"
    );
}

#[test]
fn keywords_map_to_connection_options() {
    let settings = address(
        "host=a,,c hostaddr=127.0.0.1,::1, port=6000,,6002 user=u dbname=d password=p options='-c a=b' \
         application_name=shop channel_binding=disable connect_timeout=7 keepalives_idle=5 keepalives_interval=6 \
         keepalives_count=2 tcp_user_timeout=8000",
    );
    assert_eq!(settings.display_name, "a:6000,[::1]:5432,c:6002/d");
    assert_eq!(settings.servers[0].address, Some([127, 0, 0, 1].into()));
    assert_eq!(settings.connect_timeout, Duration::from_secs(7));
    let options = &settings.options;
    assert_eq!(options.get_options(), Some("-c a=b"));
    assert_eq!(options.get_application_name(), Some("shop"));
    assert_eq!(options.get_channel_binding(), ChannelBinding::Disable);
    assert_eq!(options.get_keepalives_idle(), Duration::from_secs(5));
    assert_eq!(
        options.get_keepalives_interval(),
        Some(Duration::from_secs(6))
    );
    assert_eq!(options.get_keepalives_retries(), Some(2));
    // In milliseconds, as in libpq.
    assert_eq!(
        options.get_tcp_user_timeout(),
        Some(&Duration::from_secs(8))
    );
    assert!(!address("keepalives=0").options.get_keepalives());
}

#[test]
fn explicit_keys_override_connection_string() {
    let text =
        Secret::new("postgres://h/d?sslmode=disable&connect_timeout=7&application_name=shop");
    let config = PgConnectionFields {
        connect_timeout_ms: 500,
        application_name: "ours",
        sslmode: Some(PostgresTlsMode::Require),
        ..connection_fields(&text)
    };
    let settings = PgConnectSettings::resolve(&config).unwrap();
    assert_eq!(settings.connect_timeout, Duration::from_millis(500));
    assert_eq!(settings.options.get_application_name(), Some("ours"));
    assert_eq!(settings.modes, [SslMode::Require]);
}

#[test]
fn rejects_mismatched_host_and_port_lists() {
    for text in ["host=a,b port=1,2,3", "host=a,b hostaddr=::1,::1,::1"] {
        assert!(parse_error(text).contains("do not match"));
    }
    assert_eq!(address("postgres:///d").display_name, "localhost:5432/d");
}

#[test]
fn sslmode_selects_matching_tls_modes() {
    for (text, modes) in [
        ("", [SslMode::Prefer, SslMode::Disable].as_slice()),
        ("sslmode=allow", &[SslMode::Disable, SslMode::Require]),
        ("sslmode=disable", &[SslMode::Disable]),
        ("sslmode=verify-full", &[SslMode::Require]),
        ("sslrootcert=system", &[SslMode::Require]),
        ("postgres://h/d?ssl=true", &[SslMode::Require]),
    ] {
        assert_eq!(address(text).modes, modes, "{text}");
    }
    for (text, expected_text) in [
        ("sslmode=verify-ca", "`sslrootcert`"),
        (
            "sslmode=require sslrootcert=system",
            "`sslmode=verify-full`",
        ),
        ("sslnegotiation=direct", "`require`"),
        ("sslmode=full", "`verify-full`"),
    ] {
        assert!(
            parse_error(text).contains(expected_text),
            "{text}: {}",
            parse_error(text)
        );
    }
}

#[test]
fn i10_address_is_displayed_without_password() {
    let settings = address("postgres://joe:hunter2@db.example:6000/shop");
    assert_eq!(settings.display_name, "db.example:6000/shop");
    assert!(!parse_error("postgres://joe:hunter2@[").contains("hunter2"));
}
