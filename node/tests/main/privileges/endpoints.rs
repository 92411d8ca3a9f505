//! A push path belongs to one workflow.

use std::fs;

use serde_json::json;

use super::{Installation, assert_refused, bundle};
use crate::{
    documents::{lines, write},
    platform::post,
    process::wait_for,
};

const HELD: &str = "belongs to workflow `orders`";

#[test]
fn i13_no_route_takes_a_path_from_its_workflow() {
    let site = Installation::start(&[]);
    site.platform.run(&bundle("orders", "in"));
    site.platform.run(&bundle("clicks", "clicks"));
    let (admin, address) = (site.admin(), site.platform.node.address);
    let mut sharing = bundle("a", "unused")["workflow"].take();
    sharing["nodes"][0]["ref_id"] = json!("orders");
    sharing["nodes"][1]["ref_id"] = json!("clicks");
    let mut edited = sharing.clone();
    edited["id"] = json!("clicks");
    let moved = bundle("clicks", "in")["sources"][0].take();
    for state in ["running", "stopped"] {
        for answer in [
            site.post(
                admin,
                "/api/workflows/import",
                &bundle("a", "/api/webhooks/in/"),
            ),
            site.post(admin, "/api/workflows/validate", &bundle("a", "in")),
            site.post(admin, "/api/workflows", &sharing),
            site.put(admin, "/api/workflows/clicks", &edited),
            site.put(admin, "/api/sources/clicks", &moved),
        ] {
            assert_refused(&answer, HELD, &state);
        }
        if state == "running" {
            assert_eq!(post(address, "in", b"one"), 200);
            let file = site.directory.path().join("data/orders.ndjson");
            wait_for("the message", || lines(&file).pop());
            site.post(admin, "/api/workflows/orders/stop", &json!({}));
        }
    }
    wait_for("503", || (post(address, "in", b"two") == 503).then_some(()));
}

#[test]
fn i13_one_of_several_simultaneous_claims_wins() {
    let site = Installation::start(&[]);
    let (address, token) = (site.platform.node.address, site.admin());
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
fn i13_a_workflow_file_does_not_take_a_path_and_a_broken_workflow_keeps_its_own() {
    let mut site = Installation::start(&[]);
    site.platform.run(&bundle("orders", "in"));
    let mut broken = bundle("broken", "broken");
    broken["sources"][0]["config"]["secret"] = json!("${env:SURELY_UNSET}");
    site.platform.start_bundle(&broken);
    let directory = site.directory.path();
    fs::create_dir(directory.join("workflows")).unwrap();
    write(directory, "workflows/a.json", &bundle("a", "in"));
    site.platform.restart(directory);

    let node = &site.platform.node;
    assert!(node.errors().contains(HELD), "{}", node.errors());
    wait_for("200", || {
        (post(node.address, "in", b"one") == 200).then_some(())
    });
    wait_for("the message", || {
        lines(&directory.join("data/orders.ndjson")).pop()
    });
    assert_eq!(post(node.address, "broken", b"one"), 503);
}
