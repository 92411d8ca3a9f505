//! Which sinks can be written in parallel lanes.

use super::*;

fn lanes(bundle: &Value) -> Option<(usize, String)> {
    let plan = check(bundle, &CATALOG).ok().unwrap().plan;
    let lanes = ExecutionPlan::from(plan).options_of(&"out".into()).lanes?;
    Some((lanes.count, format!("{:?}", lanes.key)))
}

/// Builds a workflow whose sink supports parallel writers.
fn sharded(key: &str, value: &str) -> Value {
    let mut bundle = bundle("fake");
    bundle["sinks"][0]["type"] = json!("http");
    bundle["workflow"][key] = json!(value);
    bundle
}

#[test]
fn shard_key_enables_lanes_and_each_sink_can_override_count() {
    let mut bundle = sharded("shard_key", "customer.id");
    let key = || "Payload(\"customer.id\")".to_owned();
    assert_eq!(lanes(&bundle), Some((4, key())));
    bundle["workflow"]["lanes"] = json!(8);
    assert_eq!(lanes(&bundle), Some((8, key())));
    bundle["sinks"][0]["lanes"] = json!(32);
    assert_eq!(lanes(&bundle), Some((32, key())));
    bundle["sinks"][0]["lanes"] = json!(1);
    assert_eq!(lanes(&bundle), None);
    let meta = sharded("shard_key_meta", "tenant");
    assert_eq!(lanes(&meta), Some((4, "Metadata(\"tenant\")".to_owned())));
    assert_eq!(lanes(&super::bundle("fake")), None);
}

#[test]
fn only_edition_2_orders_requests_per_key_and_lets_messages_expire() {
    let limit = |bundle: &Value| {
        let plan = check(bundle, &CATALOG).ok().unwrap().plan;
        ExecutionPlan::from(plan)
            .options_of(&"out".into())
            .dead_letter_after_ms
    };
    assert_eq!(limit(&sharded("shard_key", "key")), None);

    let mut bundle = sharded("edition", "2");
    assert_eq!(lanes(&bundle), Some((256, "Key".to_owned())));
    assert_eq!(limit(&bundle), Some(3_600_000));
    bundle["sinks"][0]["ordered"] = json!(false);
    assert_eq!(lanes(&bundle), Some((256, "Unordered".to_owned())));
    bundle["workflow"]["edition"] = json!(1);
    assert_eq!(lanes(&bundle), None);
}

#[test]
fn rejects_lanes_that_would_break_guarantee() {
    let assert_rejected = |bundle: &Value, pointer: &str, message: &str| {
        let problems = problems(bundle);
        let mut iter = problems.iter();
        assert!(
            iter.any(|problem| problem.pointer == pointer && problem.message.contains(message)),
            "{problems}"
        );
    };
    let mut bundle = sharded("shard_key", "key");
    bundle["sinks"][0]["lanes"] = json!(33);
    assert_rejected(&bundle, "/sinks/0/lanes", "must be between 1 and 32");
    bundle["sinks"][0]["lanes"] = json!(2);
    bundle["sinks"][0]["type"] = json!("postgres");
    assert_rejected(&bundle, "/sinks/0/lanes", "tracks a single sequence");
    bundle["sinks"][0]["type"] = json!("fake");
    assert_rejected(&bundle, "/sinks/0/lanes", "one writer at a time");
    bundle["sinks"][0].as_object_mut().unwrap().remove("lanes");
    assert_rejected(&bundle, "/workflow/shard_key", "Set `lanes: 1`");

    let mut bundle = sharded("shard_key", "customer.id");
    bundle["sinks"][0]["encode"] = json!({"format": "csv", "columns": ["a"]});
    assert_rejected(&bundle, "/workflow/shard_key", "another format");
    let mut bundle = sharded("shard_key", "@nothing");
    assert_rejected(
        &bundle,
        "/workflow/shard_key",
        "`@nothing` is not a valid key",
    );
    bundle["workflow"]
        .as_object_mut()
        .unwrap()
        .remove("shard_key");
    bundle["workflow"]["lanes"] = json!(2);
    assert_rejected(&bundle, "/workflow/lanes", "require a `shard_key`");
}
