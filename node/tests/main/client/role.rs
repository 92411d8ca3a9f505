//! Role-based access control.

use super::{ClientFixture, bundle};
use crate::process::text;

#[test]
fn viewer_is_read_only_and_errors_name_required_role() {
    let platform = ClientFixture::signed_in();
    platform.write("orders.json", &bundle());
    platform.ok(&["apply", "-f", "orders.json"]);
    let token = platform.create_viewer();
    for allowed in [
        &["workflow", "list"][..],
        &["source", "show", "hook"],
        &["workflow", "export", "orders"],
    ] {
        let output = platform.run_as(&token, allowed);
        assert!(
            output.status.success(),
            "{allowed:?}: {}",
            text(&output.stderr)
        );
    }
    for forbidden in [
        &["workflow", "start", "orders"][..],
        &["workflow", "delete", "orders"],
        &["apply", "-f", "orders.json"],
        &["audit"],
        &["user", "list"],
        &["worker", "drain", "w"],
    ] {
        let output = platform.run_as(&token, forbidden);
        let stderr = text(&output.stderr);
        assert_eq!(output.status.code(), Some(1), "{forbidden:?}: {stderr}");
        assert!(
            stderr.contains("HMD-0120") && stderr.contains("role"),
            "{forbidden:?}: {stderr}"
        );
        assert!(!stderr.contains(&token), "{stderr}");
    }

    // A user cannot create a token with a higher role than their own.
    let create_editor_token = [
        "token",
        "create",
        "more",
        "--role",
        "editor",
        "--user",
        "ann",
        "--password-file",
        "ann",
    ];
    let stderr = platform.fails(1, &create_editor_token);
    assert!(stderr.contains("HMD-0120"), "{stderr}");

    let list = platform.json(&["token", "list"]);
    let tokens = list["data"].as_array().unwrap();
    let viewer_token = tokens.iter().find(|token| token["name"] == "hers").unwrap();
    platform.ok(&["token", "revoke", viewer_token["id"].as_str().unwrap()]);
    let output = platform.run_as(&token, &["workflow", "list"]);
    assert_eq!(output.status.code(), Some(1));
    let stderr = text(&output.stderr);
    assert!(
        stderr.contains("HMD-0133") && stderr.contains("hermod login"),
        "{stderr}"
    );
}
