use hermod_sdk::Message;
use serde_json::{Value, json};

use super::super::testing::{Table, message};
use crate::memory::Rehearsal;

/// Noon of a day.
const NOON: i64 = 1_767_268_800_000;

fn order(id: u32, second: i64, country: &str, total: &str) -> Message {
    let at = NOON + second * 1000;
    let payload = format!(r#"{{"at":{at},"country":"{country}","total":{total}}}"#);
    message(&id.to_string(), &payload)
}

fn config(more: &Value) -> Value {
    let mut all = json!({
        "by": ["country"], "time": "at", "wait": "10s", "idle": "30s",
        "compute": [
            {"function": "count", "to": "orders"},
            {"function": "sum", "field": "total", "to": "total"},
            {"function": "average", "field": "total", "to": "mean"},
            {"function": "max", "field": "total", "to": "most"},
            {"function": "first", "field": "total", "to": "first"}]
    });
    for (key, value) in more.as_object().unwrap() {
        all[key] = value.clone();
    }
    all
}

fn results(messages: &[Message]) -> Vec<String> {
    let text = |message: &Message| {
        let mut payload = message.payload.clone();
        let value = payload.value().unwrap();
        let field = |name: &str| value[name].to_string().replace('"', "");
        let time = |name: &str| field(name)[11..19].to_owned();
        let names = ["country", "orders", "total", "mean", "most", "first"]
            .map(field)
            .join(" ");
        format!("{} {} {names}", time("window_start"), time("window_end"))
    };
    messages.iter().map(text).collect()
}

#[test]
fn windows_have_exact_results_of_their_groups_and_close_by_the_time_of_events() {
    let table = Table::of("aggregate", &config(&json!({"size": "1m"})), &[]);
    let mut node = table.node(NOON);
    let mut out = Vec::new();
    for order in [
        order(1, 0, "DE", "0.1"),
        order(2, 59, "DE", "0.20"),
        order(3, 30, "SE", "5"),
        order(4, 65, "DE", "7"),
        // Out of turn, and in time.
        order(5, 20, "DE", "1e1"),
        order(6, 69, "DE", "3"),
    ] {
        out.extend(node.take(order).unwrap());
    }
    assert!(out.is_empty(), "the first minute may still get some");
    out.extend(node.take(order(7, 70, "DE", "1")).unwrap());
    let first = [
        "12:00:00 12:01:00 DE 3 10.30 3.433333333333 1e+1 0.1",
        "12:00:00 12:01:00 SE 1 5 5 5 5",
    ];
    assert_eq!(results(&out), first);
    let late = node.take(order(8, 30, "SE", "1")).unwrap_err();
    assert!(
        late.reason.contains("after the window had closed"),
        "{}",
        late.reason
    );
    let last = node.finish();
    assert_eq!(
        results(&last),
        ["12:01:00 12:02:00 DE 3 11 3.6666666667 7 7"]
    );
    assert_eq!(&*last[0].id, "node/\"country\":\"DE\"/1767268860000");
}

#[test]
fn a_late_message_takes_the_branch_that_leads_on() {
    let table = Table::of("aggregate", &config(&json!({"size": "1m"})), &["late"]);
    let mut node = table.node(NOON);
    node.take(order(1, 0, "DE", "1")).unwrap();
    node.take(order(2, 100, "DE", "1")).unwrap();
    let late = node.take(order(3, 0, "DE", "1")).unwrap();
    assert_eq!(late.len(), 1);
    assert_eq!(
        (&*late[0].id, &*late[0].outlet().unwrap().branch),
        ("3", "late")
    );
}

#[test]
fn w10_an_event_from_a_clock_that_runs_ahead_makes_no_others_late() {
    let table = Table::of("aggregate", &config(&json!({"size": "1m"})), &[]);
    let mut node = table.node(NOON);
    node.take(order(0, 86_400, "DE", "1")).unwrap();
    for n in 1..=10 {
        node.take(order(n, i64::from(n), "DE", "1")).unwrap();
    }
    let out = node.finish();
    let counts: Vec<_> = out
        .iter()
        .map(|one| one.payload.clone().value().unwrap()["orders"].to_string())
        .collect();
    assert_eq!(counts, ["10", "1"]);
}

#[test]
fn w11_the_last_window_comes_out_once_nothing_follows() {
    let table = Table::of("aggregate", &config(&json!({"size": "1m"})), &[]);
    let mut node = table.node(NOON);
    node.take(order(1, 5, "DE", "1")).unwrap();
    let wait = |node: &mut Rehearsal<'_>, seconds: i64| {
        node.moment.now = NOON + seconds * 1000;
        node.moment.quiet = Some(seconds * 1000);
        node.pass_time().len()
    };
    // End, `wait` and `idle`.
    assert_eq!(wait(&mut node, 99), 0);
    assert_eq!(wait(&mut node, 100), 1);
    assert_eq!(wait(&mut node, 1000), 0);
}

#[test]
fn sliding_windows_overlap_and_sessions_grow_together() {
    let sliding = config(&json!({"size": "1m", "step": "30s"}));
    let table = Table::of("aggregate", &sliding, &[]);
    let mut node = table.node(NOON);
    node.take(order(1, 40, "DE", "1")).unwrap();
    let out = results(&node.finish());
    let times: Vec<_> = out.iter().map(|one| &one[..17]).collect();
    assert_eq!(times, ["12:00:00 12:01:00", "12:00:30 12:01:30"]);

    let table = Table::of("aggregate", &config(&json!({"gap": "10s"})), &[]);
    let mut node = table.node(NOON);
    for (id, at) in [(1, 0), (2, 15), (3, 8), (4, 40)] {
        assert!(node.take(order(id, at, "DE", "1")).unwrap().len() <= 1);
    }
    // The first three are one session, though the second came before what joins it to the first.
    let out = results(&node.finish());
    assert_eq!(out.last().unwrap(), "12:00:40 12:00:50 DE 1 1 1 1 1");
}

#[test]
fn sessions_are_let_out_whole() {
    let table = Table::of("aggregate", &config(&json!({"gap": "10s"})), &[]);
    let mut node = table.node(NOON);
    let mut out = Vec::new();
    for (id, at) in [(1, 0), (2, 15), (3, 8), (4, 40)] {
        out.extend(node.take(order(id, at, "DE", "2")).unwrap());
    }
    assert_eq!(results(&out), ["12:00:00 12:00:25 DE 3 6 2 2 2"]);
}

#[test]
fn what_happens_between_windows_that_lie_apart_counts_in_none_and_is_not_late() {
    let config = config(&json!({"size": "10s", "step": "1m"}));
    let table = Table::of("aggregate", &config, &["late"]);
    let mut node = table.node(NOON);
    assert!(node.take(order(1, 5, "DE", "1")).unwrap().is_empty());
    // It closes the window before it.
    let out = node.take(order(2, 30, "DE", "2")).unwrap();
    assert_eq!(results(&out), ["12:00:00 12:00:10 DE 1 1 1 1 1"]);
    assert!(node.finish().is_empty());
}

#[test]
fn other_settings_hold_from_then_on_and_mix_nothing_up() {
    let before = json!({"size": "1m", "by": ["country"]});
    let before = Table::of("aggregate", &config(&before), &[]);
    let after = json!({
        "size": "1m", "by": ["at"],
        "compute": [
            {"function": "min", "field": "total", "to": "least"},
            {"function": "count", "to": "orders"}]
    });
    let after = Table::of("aggregate", &config(&after), &[]);
    let mut node = before.node(NOON);
    node.take(order(1, 0, "DE", "5")).unwrap();
    after.take_over(&mut node);
    node.take(order(2, 0, "DE", "7")).unwrap();
    let out = node.finish();
    let payloads: Vec<Value> = out
        .iter()
        .map(|one| one.payload.clone().value().unwrap().clone())
        .collect();
    let shown = |at: usize, name: &str| payloads[at][name].to_string();
    let all = [0, 1].map(|at| ["country", "at", "orders", "least"].map(|name| shown(at, name)));
    let noon = NOON.to_string();
    let (country, time) = (["\"DE\"", "null", "1", "null"], ["null", &noon, "1", "7"]);
    assert_eq!(all, [country, time]);
}
