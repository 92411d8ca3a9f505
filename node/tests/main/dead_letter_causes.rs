//! Grouping of dead letters by cause, when there are more than fit in a single read.

use serde_json::{Value, json};

use crate::{
    documents::generator_to_file,
    platform::TestPlatform,
    process::{text, wait_for},
};

const DEAD_LETTERS_PATH: &str = "/api/workflows/orders/dead-letters";

/// Returns a bundle that generates 20,000 messages: the first 9,000 fail at `low` and the last
/// 10,900 at `high`.
fn bundle_with_two_causes() -> Value {
    let check = |id: &str, bound: &str, value: u64| {
        let schema = json!({"properties": {"index": {bound: value}}});
        json!({"id": id, "type": "validate", "config": {"schema": schema}})
    };
    let mut bundle = generator_to_file(20_000);
    let workflow = &mut bundle["workflow"];
    let nodes = workflow["nodes"].as_array_mut().unwrap();
    nodes.push(check("low", "minimum", 9_000));
    nodes.push(check("high", "maximum", 9_099));
    let edges = [("in", "low"), ("low", "high"), ("high", "out")];
    workflow["edges"] =
        json!(edges.map(|(from, to)| json!({"id": to, "source_id": from, "target_id": to})));
    bundle
}

fn get(platform: &TestPlatform, rest: &str) -> Value {
    let response = platform.call("GET", &format!("{DEAD_LETTERS_PATH}{rest}"), &Value::Null);
    assert_eq!(response.status, 200, "{rest}: {}", text(&response.body));
    response.json()
}

/// Waits for counting to finish and returns each group's origin and count.
fn group_counts(platform: &TestPlatform) -> Value {
    let result = wait_for("all are counted", || {
        Some(get(platform, "/groups")).filter(|result| result["complete"] == true)
    });
    let groups = result["groups"].as_array().unwrap().iter();
    let groups = groups.map(|group| json!([group["origin"]["id"], group["count"]]));
    groups.collect()
}

/// Returns the total number of matches and the message IDs on the first page.
fn page(platform: &TestPlatform, query: &str) -> Value {
    let page = get(platform, &format!("?limit=3&{query}"));
    let ids = page["data"].as_array().unwrap().iter();
    let ids: Value = ids
        .map(|dead_letter| dead_letter["message_id"].clone())
        .collect();
    json!([page["total"], ids])
}

#[test]
fn counts_and_pages_per_cause_exclude_discarded_dead_letters() {
    let directory = tempfile::tempdir().unwrap();
    let platform = TestPlatform::start(directory.path(), &[]);
    platform.start_bundle(&bundle_with_two_causes());
    wait_for("all have failed", || {
        (get(&platform, "?limit=1")["total"] == 19_900).then_some(())
    });
    for _ in 0..2 {
        assert_eq!(
            group_counts(&platform),
            json!([["high", 10_900], ["low", 9_000]])
        );
    }
    let ids = |numbers: [u64; 3]| numbers.map(|number| format!("gen-7-{number}"));
    assert_eq!(
        page(&platform, "origin=high"),
        json!([10_900, ids([9_100, 9_101, 9_102])])
    );
    assert_eq!(
        page(&platform, "origin=low&from=8191"),
        json!([9_000, ids([8_191, 8_192, 8_193])])
    );

    let node = get(&platform, "?limit=1")["data"][0]["node"].clone();
    let selection = json!({"node": node, "seqs": [1, 8_192, 9_000], "all": false});
    let discarded = platform.call("POST", &format!("{DEAD_LETTERS_PATH}/discard"), &selection);
    assert_eq!(discarded.status, 200, "{}", text(&discarded.body));
    assert_eq!(
        group_counts(&platform),
        json!([["high", 10_899], ["low", 8_998]])
    );
    assert_eq!(
        page(&platform, "origin=low"),
        json!([8_998, ids([0, 2, 3])])
    );
    assert_eq!(
        page(&platform, "from=8191"),
        json!([19_897, ids([8_191, 8_193, 8_194])])
    );
    platform.node.stop();
}
