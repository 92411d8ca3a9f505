use hermod_sdk::StepOutput;

use super::super::testing::{OperatorFixture, message};
use super::*;

/// An arbitrary day at noon.
const NOON: i64 = 1_767_268_800_000;

fn config(kind: &str) -> Value {
    json!({
        "left": "orders", "right": "payments", "on": ["id"], "to": "payment", "time": "at",
        "within": "1m", "wait": "10s", "kind": kind
    })
}

fn row(from: &str, id: u32, second: i64) -> Message {
    let time_ms = NOON + second * 1000;
    let payload = format!(r#"{{"id":{id},"at":{time_ms}}}"#);
    let mut message = message(&format!("{from}-{id}"), &payload);
    message.set_resume_point(Some(StepOutput::new(from, from)));
    message
}

fn ids(messages: &[Message]) -> Vec<&str> {
    messages.iter().map(|message| &*message.id).collect()
}

#[test]
fn match_within_window_yields_one_row_in_either_order() {
    for order in [["orders", "payments"], ["payments", "orders"]] {
        let fixture = OperatorFixture::new("join", &config("outer"), &[]);
        let mut simulator = fixture.start(NOON);
        assert!(simulator.process(row(order[0], 1, 0)).unwrap().is_empty());
        let out = simulator.process(row(order[1], 1, 60)).unwrap();
        assert_eq!(ids(&out), ["orders-1/payments-1"]);
        let mut payload = out[0].payload.clone();
        assert_eq!(payload.value().unwrap()["payment"]["id"], json!(1));
        assert!(simulator.finish().is_empty(), "no unmatched row is emitted");
    }
}

#[test]
fn emits_unmatched_rows_after_window_closes() {
    for (kind, unmatched) in [("inner", 0), ("left", 1), ("outer", 2)] {
        let fixture = OperatorFixture::new("join", &config(kind), &[]);
        let mut simulator = fixture.start(NOON);
        let mut out = simulator.process(row("orders", 1, 0)).unwrap();
        // One is outside the window, and the other has a different key.
        out.extend(simulator.process(row("payments", 1, 61)).unwrap());
        out.extend(simulator.process(row("payments", 2, 61)).unwrap());
        assert!(out.is_empty());
        out.extend(simulator.process(row("payments", 3, 200)).unwrap());
        // The orders side holds back the watermark until it advances or goes idle.
        assert!(out.is_empty());
        out.extend(simulator.process(row("orders", 4, 140)).unwrap());
        let expected = ["orders-1", "payments-1", "payments-2"];
        let expected = match unmatched {
            0 => &[][..],
            1 => &expected[..1],
            _ => &expected[..],
        };
        assert_eq!(ids(&out), expected, "{kind}");
    }
}

#[test]
fn emits_unmodifiable_unmatched_row_unchanged() {
    let fixture = OperatorFixture::new("join", &config("left"), &[]);
    let mut simulator = fixture.start(NOON);
    let mut row = row("orders", 1, 0);
    let text = format!(r#"{{"id":1,"a":1,"a":2,"at":{NOON}}}"#);
    row.payload = text.clone().into();
    assert!(simulator.process(row).unwrap().is_empty());
    let out = simulator.finish();
    assert_eq!(out.len(), 1);
    assert_eq!(out[0].payload.bytes(), text);
}

#[test]
fn rejects_message_from_unknown_input() {
    let fixture = OperatorFixture::new("join", &config("inner"), &[]);
    let error = fixture.start(NOON).process(row("users", 1, 0)).unwrap_err();
    assert!(error.reason.contains("step `users`"), "{}", error.reason);
}

#[test]
fn silent_side_becomes_idle_only_once_no_backlog_can_hide_its_messages() {
    let fixture = OperatorFixture::new("join", &config("left"), &[]);
    let mut simulator = fixture.start(NOON);
    simulator.process(row("orders", 1, 0)).unwrap();

    simulator.timing.now_ms = NOON + 100_000;
    assert!(simulator.process(row("orders", 2, 100)).unwrap().is_empty());

    simulator.timing.idle_ms = Some(0);
    assert_eq!(ids(&simulator.advance_time()), ["orders-1"]);
}

#[test]
fn i12_match_for_a_closed_window_is_joined_or_late() {
    for (kind, branch) in [("inner", ""), ("left", "late")] {
        let fixture = OperatorFixture::new("join", &config(kind), &["late"]);
        let mut simulator = fixture.start(NOON);
        for message in [
            row("orders", 1, 0),
            row("orders", 2, 90),
            row("payments", 3, 90),
        ] {
            simulator.process(message).unwrap();
        }

        let out = simulator.process(row("payments", 1, 50)).unwrap();
        assert_eq!(out[0].resume_point().unwrap().branch, branch);
    }
}

#[test]
fn matches_the_rows_of_earlier_versions() {
    let fixture = OperatorFixture::new("join", &config("inner"), &[]);
    let mut simulator = fixture.start(NOON);
    let salt = digest(br#"[["id"],["id"]]"#);
    simulator.put(
        StateEncoder::key(16)
            .byte(0)
            .text(salt.as_bytes())
            .text(br#"["7"]"#)
            .time(NOON)
            .text(b"old"),
        StateEncoder::default()
            .byte(0)
            .time(NOON)
            .text(&encode_message(&message("old", "{}"))),
    );

    let mut payment = row("payments", 7, 0);
    payment.payload = json!({"id": "7", "at": NOON}).into();
    assert_eq!(
        ids(&simulator.process(payment).unwrap()),
        ["old/payments-7"]
    );
}

#[test]
fn i12_pair_has_the_decimal_mark_of_the_side_that_needs_it() {
    let comma = Some(DecimalMark::Comma);
    for (left, right, expected) in [
        (("1.5", None), ("1.000", comma), comma),
        (("1.500", None), ("1,5", comma), None),
        (("1,5", comma), ("1.500", None), None),
        (("1.500", None), ("1.500", comma), Some(DecimalMark::Mixed)),
    ] {
        let fixture = OperatorFixture::new("join", &config("inner"), &[]);
        let mut simulator = fixture.start(NOON);
        let mut out = Vec::new();
        for (side, (amount, mark)) in [("orders", left), ("payments", right)] {
            let mut message = row(side, 1, 0);
            message.payload.value_mut().unwrap()["amount"] = amount.into();
            DecimalMark::record(mark, &mut message);
            out.extend(simulator.process(message).unwrap());
        }
        assert_eq!(DecimalMark::from_message(&out[0]), expected);
    }
}

#[test]
fn i9_overdue_row_expires_at_the_limit_and_its_match_is_late() {
    let fixture = OperatorFixture::new("join", &config("inner"), &[]);
    let mut simulator = fixture.start(NOON + 3_600_000);
    simulator.process(row("orders", 1, 0)).unwrap();
    simulator.process(row("orders", 2, 3_590)).unwrap();

    assert!(simulator.expire_overdue());
    assert!(!simulator.expire_overdue());

    assert!(simulator.process(row("payments", 1, 60)).is_err());
    let pairs = simulator.process(row("payments", 2, 3_595)).unwrap();
    assert_eq!(ids(&pairs), ["orders-2/payments-2"]);
}

#[test]
fn i12_row_that_is_unmatched_at_the_limit_is_marked() {
    let fixture = OperatorFixture::new("join", &config("left"), &[]);
    let mut simulator = fixture.start(NOON + 3_600_000);
    simulator.process(row("orders", 1, 0)).unwrap();
    assert!(simulator.expire_overdue());

    let mut unmatched = simulator.advance_time().remove(0);
    assert_eq!(unmatched.payload.value().unwrap()["window_partial"], true);
}
