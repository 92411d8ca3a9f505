//! Role-based access control.

use super::{ClientFixture, bundle};
use crate::process::text;

#[test]
fn viewer_is_read_only_and_errors_name_required_role() {
    let fixture = ClientFixture::signed_in();
    fixture.write("orders.json", &bundle());
    fixture.ok(&["apply", "-f", "orders.json"]);
    let token = fixture.create_viewer();
    for allowed in [
        &["workflow", "list"][..],
        &["source", "show", "hook"],
        &["workflow", "export", "orders"],
    ] {
        let output = fixture.run_as(&token, allowed);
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
        let output = fixture.run_as(&token, forbidden);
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
    let stderr = fixture.fails(1, &create_editor_token);
    assert!(stderr.contains("HMD-0120"), "{stderr}");

    let list = fixture.json(&["token", "list"]);
    let tokens = list["data"].as_array().unwrap();
    let viewer_token = tokens.iter().find(|token| token["name"] == "hers").unwrap();
    fixture.ok(&["token", "revoke", viewer_token["id"].as_str().unwrap()]);
    let output = fixture.run_as(&token, &["workflow", "list"]);
    assert_eq!(output.status.code(), Some(1));
    let stderr = text(&output.stderr);
    assert!(
        stderr.contains("HMD-0133") && stderr.contains("hermod login"),
        "{stderr}"
    );
}
