//! Data that is on one disk is counted, and no removal or backup loses it unnoticed.

use std::{process::Output, sync::atomic::Ordering};

use serde_json::{Value, json};

use super::{ClusterScenario, NAMES};
use crate::process::{hermod, run, text, wait_for};

impl ClusterScenario {
    /// Runs a command as an administrator who has no data directory.
    fn run_remotely(&self, through: usize, arguments: &[&str]) -> Output {
        let address = self.cluster.running_node(through).address;
        hermod(self.cluster.directory.path())
            .args(arguments)
            .env("HERMOD_SERVER", format!("http://{address}"))
            .env("HERMOD_TOKEN", &self.cluster.token)
            .output()
            .unwrap()
    }

    fn remove(&self, through: usize, node: usize, options: &[&str]) -> Output {
        let server = format!("http://{}", self.cluster.running_node(through).address);
        let command = ["cluster", "remove", NAMES[node], "--server", &server];
        self.run_remotely(through, &[&command, options].concat())
    }

    fn status(&self, through: usize) -> Value {
        self.cluster
            .get(self.cluster.running_node(through), "/api/cluster")
    }

    /// Leaves two dead letters on the owner. Returns it, and another node.
    fn with_dead_letters() -> (Self, usize, usize) {
        let mut scenario = Self::start();
        let owner = scenario.cluster.wait_for_owner();
        let other = (owner + 1) % NAMES.len();
        scenario.wait_for_delivery();

        scenario.service.rejecting.store(true, Ordering::SeqCst);
        scenario.send(other, "first".to_owned());
        scenario.send(other, "second".to_owned());
        wait_for("the dead letters to be counted", || {
            let data = &scenario.status(other)["unreplicated_data"][0];
            data["node"] == NAMES[owner] && data["dead_letters"] == 2 && data["backlog"] == 0
        });
        (scenario, owner, other)
    }
}

#[test]
fn i3_dead_letters_on_one_disk_are_named_wherever_they_could_be_lost() {
    let (mut scenario, owner, other) = ClusterScenario::with_dead_letters();
    let named = |count: &str| format!("{count} of workflow `orders` on node `{}`", NAMES[owner]);
    assert_eq!(scenario.status(other)["survives"], 1);

    let other_dir = scenario.cluster.node_dir(other);
    for said in [
        run(&other_dir, &["backup", "../backup"]),
        run(&other_dir, &["dlq", "list"]),
        scenario.remove(other, owner, &[]),
    ] {
        let said = text(&said.stderr);
        assert!(said.contains(&named("2 dead letters")), "{said}");
        assert!(said.contains("--buffer cluster"), "{said}");
    }

    // Only one node has this number, so it needs no `--node`.
    let discarded = scenario.run_remotely(other, &["dlq", "discard", "0"]);
    assert!(discarded.status.success(), "{}", text(&discarded.stderr));
    // A login is not enough for a change of membership.
    let implied = scenario.run_remotely(other, &["cluster", "remove", NAMES[owner], "--force"]);
    assert!(text(&implied.stderr).contains("add `--server"));
    assert!(!implied.status.success());

    wait_for("the owner's report", || {
        let path = "/api/workflows/orders/status";
        let status = scenario
            .cluster
            .get(scenario.cluster.running_node(other), path);
        status["dead_letters"] == 1
    });
    scenario.cluster.nodes[owner].take().unwrap().stop();
    wait_for("every list to call the node unreachable", || {
        let listed = text(&scenario.run_remotely(other, &["cluster", "status"]).stdout);
        let workers = scenario
            .cluster
            .get(scenario.cluster.running_node(other), "/api/workers");
        let worker = &workers["data"][owner];
        worker["state"] == "unreachable"
            && worker["alive"] == false
            && listed
                .lines()
                .any(|row| row.starts_with(NAMES[owner]) && row.ends_with("unreachable"))
    });

    wait_for("the status to name what it leaves out", || {
        let shown = scenario.run_remotely(other, &["workflow", "status", "orders"]);
        text(&shown.stderr).contains(&named("1 dead letter"))
    });

    let removed = scenario.remove(other, owner, &[]);
    assert!(removed.status.success(), "{}", text(&removed.stderr));
    let said = text(&removed.stdout);
    assert!(
        said.contains(&format!("lost: {}", named("1 dead letter"))),
        "{said}"
    );

    let audit = scenario
        .cluster
        .get(scenario.cluster.running_node(other), "/api/audit");
    let audit = audit.to_string();
    assert!(
        audit.contains(r#""failed":"removing the node would lose"#),
        "{audit}"
    );
    assert!(audit.contains(r#""lost":"1 dead letter"#), "{audit}");
    scenario.cluster.finish();
}

#[test]
#[ignore = "long: a rarer case on three nodes"]
fn forced_removal_of_a_running_node_names_the_loss() {
    let (scenario, owner, other) = ClusterScenario::with_dead_letters();

    let removed = scenario.remove(other, owner, &["--force", "--output", "json"]);
    assert!(removed.status.success(), "{}", text(&removed.stderr));
    let removal: Value = serde_json::from_slice(&removed.stdout).unwrap();
    assert_eq!(removal["lost"][0]["dead_letters"], 2, "{removal}");
}

#[test]
#[ignore = "long: waits for a removal to give up"]
fn i1_running_node_delivers_its_backlog_before_it_is_removed() {
    let mut scenario = ClusterScenario::start();
    let owner = scenario.cluster.wait_for_owner();
    let other = (owner + 1) % NAMES.len();
    scenario.wait_for_delivery();
    scenario.service.unavailable.store(true, Ordering::SeqCst);
    scenario.send(other, "waiting".to_owned());

    let refused = text(&scenario.remove(other, owner, &[]).stderr);
    assert!(refused.contains("1 undelivered message"), "{refused}");

    scenario.service.unavailable.store(false, Ordering::SeqCst);
    let removed = wait_for("the removal", || {
        Some(scenario.remove(other, owner, &["--output", "json"])).filter(|it| it.status.success())
    });
    assert_eq!(
        serde_json::from_slice::<Value>(&removed.stdout).unwrap(),
        json!({})
    );
    scenario.cluster.nodes[owner].take().unwrap().kill();
    scenario.wait_for_delivery();
}
