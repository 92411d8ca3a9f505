//! Login, logout and user management.

use std::{fs, io::Write, os::unix::fs::PermissionsExt, process::Stdio};

use serde_json::json;

use super::{ANN_PASSWORD, ClientFixture, PASSWORD};
use crate::process::{hermod, text};

#[test]
fn i10_login_saves_token_readable_only_by_owner() {
    let fixture = ClientFixture::start();
    let printed = fixture.fails(1, &["workflow", "list", "--server", &fixture.url]);
    assert!(
        printed.contains("HMD-0133") && printed.contains("hermod login"),
        "{printed}"
    );

    fs::write(fixture.path().join("wrong"), "not the password").unwrap();
    let wrong = [
        "login",
        "--server",
        &fixture.url,
        "--user",
        "admin",
        "--password-file",
        "wrong",
    ];
    let printed = fixture.fails(1, &wrong);
    assert!(
        printed.contains("incorrect username or password") && !printed.contains("not the password"),
        "{printed}"
    );
    assert!(!fixture.config_path().exists());

    // Without a terminal, the password is read from stdin.
    let mut login = hermod(fixture.path())
        .args(["login", "--server", &fixture.url, "--user", "admin"])
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    login
        .stdin
        .take()
        .unwrap()
        .write_all(format!("{PASSWORD}\n").as_bytes())
        .unwrap();
    let output = login.wait_with_output().unwrap();
    let printed = format!("{}{}", text(&output.stdout), text(&output.stderr));
    assert!(output.status.success(), "{printed}");
    assert!(printed.contains("as `admin` (Administrator)"), "{printed}");
    let saved_config = fs::read_to_string(fixture.config_path()).unwrap();
    let token = saved_config
        .lines()
        .find_map(|line| line.strip_prefix("token = \""))
        .unwrap();
    let token = token.trim_end_matches('"').to_owned();
    assert!(
        !printed.contains(&token) && !printed.contains(PASSWORD),
        "{printed}"
    );
    assert!(!saved_config.contains(PASSWORD));
    let mode = fs::metadata(fixture.config_path())
        .unwrap()
        .permissions()
        .mode();
    assert_eq!(mode & 0o777, 0o600);

    // After login, neither the server nor the token has to be specified.
    assert_eq!(fixture.json(&["workflow", "list"]), json!({"data": []}));
    let tokens = fixture.json(&["token", "list"]);
    assert_eq!(tokens["data"].as_array().unwrap().len(), 1, "{tokens}");
    assert!(!tokens.to_string().contains(&token));

    // A second login replaces the first login's token.
    fixture.ok(&["login", "--password-file", "password"]);
    let tokens = fixture.json(&["token", "list"]);
    assert_eq!(tokens["data"].as_array().unwrap().len(), 1, "{tokens}");
    let output = fixture.run_as(&token, &["workflow", "list"]);
    assert_eq!(output.status.code(), Some(1));
}

#[test]
fn i10_logout_revokes_token_and_world_readable_login_is_rejected() {
    let fixture = ClientFixture::signed_in();
    let saved_config = fs::read_to_string(fixture.config_path()).unwrap();
    fixture.ok(&["logout"]);
    assert!(!fixture.config_path().exists());
    fs::create_dir_all(fixture.config_path().parent().unwrap()).unwrap();
    fs::write(fixture.config_path(), &saved_config).unwrap();
    let printed = fixture.fails(2, &["workflow", "list"]);
    assert!(printed.contains("is accessible by others"), "{printed}");
    fs::set_permissions(fixture.config_path(), fs::Permissions::from_mode(0o600)).unwrap();
    let printed = fixture.fails(1, &["workflow", "list"]);
    assert!(
        printed.contains("HMD-0133") && printed.contains("hermod login"),
        "{printed}"
    );
    // If the token is already revoked, logout only removes the local copy.
    fixture.ok(&["logout"]);
    fixture.ok(&["logout"]);
}

#[test]
fn i10_saved_token_is_not_sent_to_other_servers() {
    let fixture = ClientFixture::signed_in();
    let other_url = fixture.url.replace("127.0.0.1", "localhost");
    let printed = fixture.fails(1, &["workflow", "list", "--server", &other_url]);
    assert!(printed.contains("not logged in to"), "{printed}");
    // An equivalent spelling of the URL counts as the same server.
    fixture.ok(&["workflow", "list", "--server", &format!("{}/", fixture.url)]);
    let printed = fixture.fails(2, &["workflow", "list", "--server", "ann:hunter2@h"]);
    assert!(!printed.contains("hunter2"), "{printed}");
}

#[test]
fn manages_users_and_passwords_and_records_audit_log() {
    let fixture = ClientFixture::signed_in();
    fixture.create_viewer();
    fs::write(fixture.path().join("short"), "short").unwrap();
    let printed = fixture.fails(2, &["user", "create", "bob", "--password-file", "short"]);
    assert!(
        printed.contains("HMD-0125") && printed.contains("/password"),
        "{printed}"
    );
    let printed = fixture.fails(2, &["user", "create", "bob"]);
    assert!(
        printed.contains("no password found in standard input"),
        "{printed}"
    );
    let printed = fixture.fails(1, &["user", "create", "ann", "--password-file", "ann"]);
    assert!(printed.contains("HMD-0122"), "{printed}");

    fs::write(fixture.path().join("new"), "another long password").unwrap();
    fixture.ok(&["user", "password", "ann", "--password-file", "new"]);
    fixture.ok(&[
        "user",
        "password",
        "--current-password-file",
        "password",
        "--password-file",
        "new",
    ]);
    let login = ["login", "--user", "admin", "--password-file", "password"];
    fixture.fails(1, &login);
    fixture.ok(&[
        "login",
        "--user",
        "admin",
        "--password-file",
        "new",
        "--role",
        "administrator",
    ]);
    let list = fixture.json(&["user", "list", "--search", "an"]);
    assert_eq!(list["data"][0]["username"], "ann", "{list}");
    fixture.ok(&["user", "delete", "ann"]);

    let audit = fixture.json(&[
        "audit",
        "--since",
        "1h",
        "--user",
        "admin",
        "--action",
        "user.create",
    ]);
    assert_eq!(audit["data"].as_array().unwrap().len(), 1, "{audit}");
    assert_eq!(audit["data"][0]["entity_id"], "ann");
    assert!(!audit.to_string().contains(ANN_PASSWORD));
    let audit = fixture.json(&["audit", "--limit", "2"]);
    assert_eq!(audit["data"].as_array().unwrap().len(), 2);
    let table = fixture.ok(&["audit", "--since", "2000-01-01"]);
    assert!(table.contains("user.delete"), "{table}");
    let no_entries = fixture.json(&["audit", "--since", "0s"]);
    assert_eq!(no_entries["data"], json!([]));
}
