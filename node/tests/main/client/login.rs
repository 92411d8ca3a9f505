//! Login, logout and user management.

use std::{fs, io::Write, os::unix::fs::PermissionsExt, process::Stdio};

use serde_json::json;

use super::{ANN_PASSWORD, ClientFixture, PASSWORD};
use crate::process::{hermod, text};

#[test]
fn i10_login_saves_token_readable_only_by_owner() {
    let platform = ClientFixture::start();
    let printed = platform.fails(1, &["workflow", "list", "--server", &platform.url]);
    assert!(
        printed.contains("HMD-0133") && printed.contains("hermod login"),
        "{printed}"
    );

    fs::write(platform.path().join("wrong"), "not the password").unwrap();
    let wrong = [
        "login",
        "--server",
        &platform.url,
        "--user",
        "admin",
        "--password-file",
        "wrong",
    ];
    let printed = platform.fails(1, &wrong);
    assert!(
        printed.contains("incorrect username or password") && !printed.contains("not the password"),
        "{printed}"
    );
    assert!(!platform.config_path().exists());

    // Without a terminal, the password is read from stdin.
    let mut login = hermod(platform.path())
        .args(["login", "--server", &platform.url, "--user", "admin"])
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
    let saved_config = fs::read_to_string(platform.config_path()).unwrap();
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
    let mode = fs::metadata(platform.config_path())
        .unwrap()
        .permissions()
        .mode();
    assert_eq!(mode & 0o777, 0o600);

    // After login, neither the server nor the token has to be specified.
    assert_eq!(platform.json(&["workflow", "list"]), json!({"data": []}));
    let tokens = platform.json(&["token", "list"]);
    assert_eq!(tokens["data"].as_array().unwrap().len(), 1, "{tokens}");
    assert!(!tokens.to_string().contains(&token));

    // A second login replaces the first login's token.
    platform.ok(&["login", "--password-file", "password"]);
    let tokens = platform.json(&["token", "list"]);
    assert_eq!(tokens["data"].as_array().unwrap().len(), 1, "{tokens}");
    let output = platform.run_as(&token, &["workflow", "list"]);
    assert_eq!(output.status.code(), Some(1));
}

#[test]
fn i10_logout_revokes_token_and_world_readable_login_is_rejected() {
    let platform = ClientFixture::signed_in();
    let saved_config = fs::read_to_string(platform.config_path()).unwrap();
    platform.ok(&["logout"]);
    assert!(!platform.config_path().exists());
    fs::create_dir_all(platform.config_path().parent().unwrap()).unwrap();
    fs::write(platform.config_path(), &saved_config).unwrap();
    let printed = platform.fails(2, &["workflow", "list"]);
    assert!(printed.contains("is accessible by others"), "{printed}");
    fs::set_permissions(platform.config_path(), fs::Permissions::from_mode(0o600)).unwrap();
    let printed = platform.fails(1, &["workflow", "list"]);
    assert!(
        printed.contains("HMD-0133") && printed.contains("hermod login"),
        "{printed}"
    );
    // If the token is already revoked, logout only removes the local copy.
    platform.ok(&["logout"]);
    platform.ok(&["logout"]);
}

#[test]
fn i10_saved_token_is_not_sent_to_other_servers() {
    let platform = ClientFixture::signed_in();
    let other = platform.url.replace("127.0.0.1", "localhost");
    let printed = platform.fails(1, &["workflow", "list", "--server", &other]);
    assert!(printed.contains("not logged in to"), "{printed}");
    // An equivalent spelling of the URL counts as the same server.
    platform.ok(&[
        "workflow",
        "list",
        "--server",
        &format!("{}/", platform.url),
    ]);
    let printed = platform.fails(2, &["workflow", "list", "--server", "ann:hunter2@h"]);
    assert!(!printed.contains("hunter2"), "{printed}");
}

#[test]
fn manages_users_and_passwords_and_records_audit_log() {
    let platform = ClientFixture::signed_in();
    platform.create_viewer();
    fs::write(platform.path().join("short"), "short").unwrap();
    let printed = platform.fails(2, &["user", "create", "bob", "--password-file", "short"]);
    assert!(
        printed.contains("HMD-0125") && printed.contains("/password"),
        "{printed}"
    );
    let printed = platform.fails(2, &["user", "create", "bob"]);
    assert!(
        printed.contains("no password found in standard input"),
        "{printed}"
    );
    let printed = platform.fails(1, &["user", "create", "ann", "--password-file", "ann"]);
    assert!(printed.contains("HMD-0122"), "{printed}");

    fs::write(platform.path().join("new"), "another long password").unwrap();
    platform.ok(&["user", "password", "ann", "--password-file", "new"]);
    platform.ok(&[
        "user",
        "password",
        "--current-password-file",
        "password",
        "--password-file",
        "new",
    ]);
    let login = ["login", "--user", "admin", "--password-file", "password"];
    platform.fails(1, &login);
    platform.ok(&[
        "login",
        "--user",
        "admin",
        "--password-file",
        "new",
        "--role",
        "administrator",
    ]);
    let list = platform.json(&["user", "list", "--search", "an"]);
    assert_eq!(list["data"][0]["username"], "ann", "{list}");
    platform.ok(&["user", "delete", "ann"]);

    let audit = platform.json(&[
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
    let audit = platform.json(&["audit", "--limit", "2"]);
    assert_eq!(audit["data"].as_array().unwrap().len(), 2);
    let table = platform.ok(&["audit", "--since", "2000-01-01"]);
    assert!(table.contains("user.delete"), "{table}");
    let nothing = platform.json(&["audit", "--since", "0s"]);
    assert_eq!(nothing["data"], json!([]));
}
