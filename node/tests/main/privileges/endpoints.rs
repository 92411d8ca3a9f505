//! A push path belongs to one workflow.

use std::fs;

use serde_json::json;

use super::{Installation, assert_rejected, bundle};
use crate::{
    documents::{lines, write},
    platform::post,
    process::wait_for,
};

const PATH_IN_USE: &str = "belongs to workflow `orders`";

#[test]
fn i13_no_route_can_take_over_another_workflows_path() {
    let installation = Installation::start(&[]);
    installation.platform.run(&bundle("orders", "in"));
    installation.platform.run(&bundle("clicks", "clicks"));
    let (admin, address) = (installation.admin(), installation.platform.node.address);
    let mut sharing = bundle("a", "unused")["workflow"].take();
    sharing["nodes"][0]["ref_id"] = json!("orders");
    sharing["nodes"][1]["ref_id"] = json!("clicks");
    let mut edited = sharing.clone();
    edited["id"] = json!("clicks");
    let moved = bundle("clicks", "in")["sources"][0].take();
    for state in ["running", "stopped"] {
        for response in [
            installation.post(
                admin,
                "/api/workflows/import",
                &bundle("a", "/api/webhooks/in/"),
            ),
            installation.post(admin, "/api/workflows/validate", &bundle("a", "in")),
            installation.post(admin, "/api/workflows", &sharing),
            installation.put(admin, "/api/workflows/clicks", &edited),
            installation.put(admin, "/api/sources/clicks", &moved),
        ] {
            assert_rejected(&response, PATH_IN_USE, &state);
        }
        if state == "running" {
            assert_eq!(post(address, "in", b"one"), 200);
            let file = installation.directory.path().join("data/orders.ndjson");
            wait_for("the message", || lines(&file).pop());
            installation.post(admin, "/api/workflows/orders/stop", &json!({}));
        }
    }
    wait_for("503", || (post(address, "in", b"two") == 503).then_some(()));
}

#[test]
fn i13_exactly_one_concurrent_path_claim_succeeds() {
    let installation = Installation::start(&[]);
    let (address, token) = (installation.platform.node.address, installation.admin());
    let statuses: Vec<u16> = std::thread::scope(|scope| {
        let claim = |n| {
            let bundle = bundle(&format!("w{n}"), "in");
            scope.spawn(move || {
                crate::platform::call(address, token, "POST", "/api/workflows/import", &bundle)
                    .status
            })
        };
        let claims: Vec<_> = (0..8).map(claim).collect();
        claims
            .into_iter()
            .map(|claim| claim.join().unwrap())
            .collect()
    });
    let accepted = statuses.iter().filter(|status| **status == 201).count();
    assert_eq!(accepted, 1, "{statuses:?}");
}

#[test]
fn i13_workflow_file_cannot_take_over_path_and_failed_workflow_keeps_its_path() {
    let mut installation = Installation::start(&[]);
    installation.platform.run(&bundle("orders", "in"));
    let mut broken = bundle("broken", "broken");
    broken["sources"][0]["config"]["secret"] = json!("${env:SURELY_UNSET}");
    installation.platform.start_bundle(&broken);
    let directory = installation.directory.path();
    fs::create_dir(directory.join("workflows")).unwrap();
    write(directory, "workflows/a.json", &bundle("a", "in"));
    installation.platform.restart(directory);

    let node = &installation.platform.node;
    assert!(node.stderr().contains(PATH_IN_USE), "{}", node.stderr());
    wait_for("200", || {
        (post(node.address, "in", b"one") == 200).then_some(())
    });
    wait_for("the message", || {
        lines(&directory.join("data/orders.ndjson")).pop()
    });
    assert_eq!(post(node.address, "broken", b"one"), 503);
}
