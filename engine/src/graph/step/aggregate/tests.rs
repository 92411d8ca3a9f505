mod bounded;

use hermod_sdk::Message;
use serde_json::{Value, json};

use super::super::testing::{OperatorFixture, message};
use crate::graph::{
    numeral::DecimalMark,
    operator::{OperatorSimulator, StateEncoder},
};

/// 12:00:00 UTC on 2026-01-01, in Unix milliseconds.
const NOON: i64 = 1_767_268_800_000;

fn order(id: u32, second: i64, country: &str, total: &str) -> Message {
    let time_ms = NOON + second * 1000;
    let payload = format!(r#"{{"at":{time_ms},"country":"{country}","total":{total}}}"#);
    message(&id.to_string(), &payload)
}

fn config(overrides: &Value) -> Value {
    let mut config = json!({
        "by": ["country"], "time": "at", "wait": "10s", "idle": "30s",
        "compute": [
            {"function": "count", "to": "orders"},
            {"function": "sum", "field": "total", "to": "total"},
            {"function": "average", "field": "total", "to": "mean"},
            {"function": "max", "field": "total", "to": "most"},
            {"function": "first", "field": "total", "to": "first"}]
    });
    for (key, value) in overrides.as_object().unwrap() {
        config[key] = value.clone();
    }
    config
}

fn results(messages: &[Message]) -> Vec<String> {
    let text = |message: &Message| {
        let mut payload = message.payload.clone();
        let value = payload.value().unwrap();
        let field = |name: &str| value[name].to_string().replace('"', "");
        let time = |name: &str| field(name)[11..19].to_owned();
        let columns = ["country", "orders", "total", "mean", "most", "first"]
            .map(field)
            .join(" ");
        format!("{} {} {columns}", time("window_start"), time("window_end"))
    };
    messages.iter().map(text).collect()
}

#[test]
fn windows_aggregate_exactly_per_group_and_close_on_event_time() {
    let fixture = OperatorFixture::new("aggregate", &config(&json!({"size": "1m"})), &[]);
    let mut step = fixture.start(NOON);
    let mut out = Vec::new();
    for order in [
        order(1, 0, "DE", "0.1"),
        order(2, 59, "DE", "0.20"),
        order(3, 30, "SE", "5"),
        order(4, 65, "DE", "7"),
        // Out of order, but within the allowed lateness.
        order(5, 20, "DE", "1e1"),
        order(6, 69, "DE", "3"),
    ] {
        out.extend(step.process(order).unwrap());
    }
    assert!(out.is_empty(), "the first window is still open");
    out.extend(step.process(order(7, 70, "DE", "1")).unwrap());
    let first = [
        "12:00:00 12:01:00 DE 3 10.30 3.433333333333 1e+1 0.1",
        "12:00:00 12:01:00 SE 1 5 5 5 5",
    ];
    assert_eq!(results(&out), first);
    let late = step.process(order(8, 30, "SE", "1")).unwrap_err();
    assert!(
        late.reason.contains("a window that has already closed"),
        "{}",
        late.reason
    );
    let last = step.finish();
    assert_eq!(
        results(&last),
        ["12:01:00 12:02:00 DE 3 11 3.6666666667 7 7"]
    );
    assert_eq!(&*last[0].id, "node/\"country\":\"DE\"/1767268860000");
}

#[test]
fn late_message_goes_to_connected_late_branch() {
    let fixture = OperatorFixture::new("aggregate", &config(&json!({"size": "1m"})), &["late"]);
    let mut step = fixture.start(NOON);
    step.process(order(1, 0, "DE", "1")).unwrap();
    step.process(order(2, 100, "DE", "1")).unwrap();
    let late = step.process(order(3, 0, "DE", "1")).unwrap();
    assert_eq!(late.len(), 1);
    assert_eq!(
        (&*late[0].id, &*late[0].resume_point().unwrap().branch),
        ("3", "late")
    );
}

#[test]
fn event_with_future_timestamp_does_not_make_others_late() {
    let fixture = OperatorFixture::new("aggregate", &config(&json!({"size": "1m"})), &[]);
    let mut step = fixture.start(NOON);
    step.process(order(0, 86_400, "DE", "1")).unwrap();
    for n in 1..=10 {
        step.process(order(n, i64::from(n), "DE", "1")).unwrap();
    }
    let out = step.finish();
    let counts: Vec<_> = out
        .iter()
        .map(|message| message.payload.clone().value().unwrap()["orders"].to_string())
        .collect();
    assert_eq!(counts, ["10", "1"]);
}

#[test]
fn last_window_is_emitted_when_input_is_idle() {
    let fixture = OperatorFixture::new("aggregate", &config(&json!({"size": "1m"})), &[]);
    let mut step = fixture.start(NOON);
    step.process(order(1, 5, "DE", "1")).unwrap();
    let wait = |step: &mut OperatorSimulator<'_>, seconds: i64| {
        step.timing.now_ms = NOON + seconds * 1000;
        step.timing.idle_ms = Some(seconds * 1000);
        step.advance_time().len()
    };
    // The window closes after its end plus `wait` plus `idle`.
    assert_eq!(wait(&mut step, 99), 0);
    assert_eq!(wait(&mut step, 100), 1);
    assert_eq!(wait(&mut step, 1000), 0);
}

#[test]
fn sliding_windows_overlap_and_sessions_merge() {
    let sliding = config(&json!({"size": "1m", "step": "30s"}));
    let fixture = OperatorFixture::new("aggregate", &sliding, &[]);
    let mut step = fixture.start(NOON);
    step.process(order(1, 40, "DE", "1")).unwrap();
    let out = results(&step.finish());
    let times: Vec<_> = out.iter().map(|line| &line[..17]).collect();
    assert_eq!(times, ["12:00:00 12:01:00", "12:00:30 12:01:30"]);

    let fixture = OperatorFixture::new("aggregate", &config(&json!({"gap": "10s"})), &[]);
    let mut step = fixture.start(NOON);
    for (id, second) in [(1, 0), (2, 15), (3, 8), (4, 40)] {
        assert!(step.process(order(id, second, "DE", "1")).unwrap().len() <= 1);
    }
    // The first three form one session, although the second arrived before the event that links it
    // to the first.
    let out = results(&step.finish());
    assert_eq!(out.last().unwrap(), "12:00:40 12:00:50 DE 1 1 1 1 1");
}

#[test]
fn merged_session_is_emitted_as_one_result() {
    let fixture = OperatorFixture::new("aggregate", &config(&json!({"gap": "10s"})), &[]);
    let mut step = fixture.start(NOON);
    let mut out = Vec::new();
    for (id, second) in [(1, 0), (2, 15), (3, 8), (4, 40)] {
        out.extend(step.process(order(id, second, "DE", "2")).unwrap());
    }
    assert_eq!(results(&out), ["12:00:00 12:00:25 DE 3 6 2 2 2"]);
}

#[test]
fn event_between_hopping_windows_is_neither_counted_nor_late() {
    let config = config(&json!({"size": "10s", "step": "1m"}));
    let fixture = OperatorFixture::new("aggregate", &config, &["late"]);
    let mut step = fixture.start(NOON);
    assert!(step.process(order(1, 5, "DE", "1")).unwrap().is_empty());
    // This event closes the preceding window.
    let out = step.process(order(2, 30, "DE", "2")).unwrap();
    assert_eq!(results(&out), ["12:00:00 12:00:10 DE 1 1 1 1 1"]);
    assert!(step.finish().is_empty());
}

#[test]
fn changed_settings_apply_only_to_new_windows() {
    let before = json!({"size": "1m", "by": ["country"]});
    let before = OperatorFixture::new("aggregate", &config(&before), &[]);
    let after = json!({
        "size": "1m", "by": ["at"],
        "compute": [
            {"function": "min", "field": "total", "to": "least"},
            {"function": "count", "to": "orders"}]
    });
    let after = OperatorFixture::new("aggregate", &config(&after), &[]);
    let mut step = before.start(NOON);
    step.process(order(1, 0, "DE", "5")).unwrap();
    after.reconfigure(&mut step);
    step.process(order(2, 0, "DE", "7")).unwrap();
    let out = step.finish();
    let payloads: Vec<Value> = out
        .iter()
        .map(|message| message.payload.clone().value().unwrap().clone())
        .collect();
    let field_text = |index: usize, name: &str| payloads[index][name].to_string();
    let rows = [0, 1]
        .map(|index| ["country", "at", "orders", "least"].map(|name| field_text(index, name)));
    let noon = NOON.to_string();
    let (country, time) = (["\"DE\"", "null", "1", "null"], ["null", &noon, "1", "7"]);
    assert_eq!(rows, [country, time]);
}

#[test]
fn i12_numbers_in_text_are_compared_and_summed_by_value() {
    let fixture = OperatorFixture::new("aggregate", &config(&json!({"size": "1m"})), &[]);
    let mut step = fixture.start(NOON);
    for total in ["9", "1.000", "", "11,5"] {
        let mut order = order(1, 0, "7", &format!("\"{total}\""));
        order.metadata.set("decimal_comma", "true");
        step.process(order).unwrap();
    }

    let mut out = step.finish();
    assert_eq!(
        results(&out),
        ["12:00:00 12:01:00 7 4 1020.5 340.16666666667 1.000 9"]
    );
    assert_eq!(out[0].payload.value().unwrap()["country"], "7");
}

#[test]
fn event_of_an_emitted_session_is_late() {
    let fixture = OperatorFixture::new("aggregate", &config(&json!({"gap": "10s"})), &[]);
    let mut step = fixture.start(NOON);
    step.process(order(1, 0, "DE", "1")).unwrap();
    assert_eq!(step.process(order(2, 21, "SE", "1")).unwrap().len(), 1);

    assert!(step.process(order(3, 9, "DE", "1")).is_err());
}

#[test]
fn continues_the_windows_of_earlier_versions() {
    let group = br#"{"country":"7"}"#;
    let count_name = &super::super::group::digest(br#"["count",null]"#)[..8];
    for windowing in ["size", "gap"] {
        let fixture = OperatorFixture::new("aggregate", &config(&json!({windowing: "1m"})), &[]);
        let mut step = fixture.start(NOON);
        step.put(
            StateEncoder::key(16)
                .time(NOON + 60_000)
                .time(NOON)
                .text(group),
            StateEncoder::default()
                .text(count_name.as_bytes())
                .time(4)
                .amount(0)
                .byte(0)
                .byte(0),
        );
        if windowing == "gap" {
            step.put(
                StateEncoder::key(17).text(group),
                StateEncoder::default().time(NOON).time(NOON + 60_000),
            );
        }

        step.process(order(1, 0, "7", "1")).unwrap();

        assert_eq!(results(&step.finish()), ["12:00:00 12:01:00 7 5 1 1 1 1"]);
        assert_eq!(
            step.entries(),
            2,
            "only the watermark and the channel remain"
        );
    }
}

#[test]
fn i12_results_keep_their_decimal_comma() {
    let config = json!({"size": "1m", "compute": [
        {"function": "max", "field": "v", "to": "max"},
        {"function": "avg", "field": "v", "to": "mean"}
    ]});
    let fixture = OperatorFixture::new("aggregate", &config, &[]);
    let mut simulator = fixture.start(0);
    let mut row = message("a", r#"{"v":"1.000"}"#);
    row.metadata.set("decimal_comma", "true");
    simulator.process(row).unwrap();

    let mut result = simulator.finish().remove(0);
    assert_eq!(DecimalMark::from_message(&result), Some(DecimalMark::Comma));
    assert_eq!(
        result.payload.value().unwrap()["mean"].as_f64(),
        Some(1000.0)
    );
}

#[test]
fn i12_group_keeps_its_decimal_comma() {
    let fixture = OperatorFixture::new("aggregate", &config(&json!({"size": "1m"})), &[]);
    let mut step = fixture.start(NOON);
    for id in 0..2 {
        let mut row = order(id, 0, "1.000", "1");
        row.metadata.set("decimal_comma", "true");
        step.process(row).unwrap();
    }

    assert_eq!(
        DecimalMark::from_message(&step.finish()[0]),
        Some(DecimalMark::Comma)
    );
}

#[test]
fn offset_starts_weeks_on_monday() {
    let weeks = json!({"size": "7d", "offset": "4d", "time_zone": "Europe/Berlin"});
    let fixture = OperatorFixture::new("aggregate", &config(&weeks), &[]);
    let mut step = fixture.start(NOON);
    step.process(order(1, 0, "DE", "1")).unwrap();

    let mut result = step.finish().remove(0);
    assert_eq!(
        result.payload.value().unwrap()["window_start"],
        "2025-12-28T23:00:00Z"
    );
}

#[test]
fn i12_excel_date_is_unix_time_only_in_a_count_of_seconds() {
    let fixture = OperatorFixture::new("aggregate", &config(&json!({"size": "1m"})), &[]);
    let mut step = fixture.start(NOON);
    let serial = message("a", r#"{"at":46027}"#);
    assert!(step.process(serial.clone()).is_err());

    step.process(message("b", r#"{"at":60}"#)).unwrap();
    step.process(serial).unwrap();
}

#[test]
fn runs_leave_the_same_state_as_single_messages() {
    let countries = [
        r#""DE""#,
        "7",
        r#""7""#,
        "7.0",
        "null",
        r#""\u00e9""#,
        r#""""#,
        "{ }",
    ];
    let totals = [
        "1.50", "-0", r#""2,5""#, "1E2", "null", r#""x""#, "0", "3", "9", "10", "8",
    ];
    let records: Vec<_> = (0..600_usize)
        .map(|n| {
            let delay = if n % 37 == 0 { 90 } else { n % 5 };
            let at = NOON + (n as i64 - delay as i64) * 1000;
            let country = countries[n % countries.len()];
            let total = totals[n % totals.len()];
            let payload = format!(r#"{{"at":{at}, "country":{country}, "total":{total}}}"#);
            let mut message = message(&n.to_string(), &payload);
            if n % 3 == 0 {
                message
                    .metadata
                    .set(hermod_sdk::MessageMetadata::CSV_EMPTY_FIELDS, "true");
            }
            if n % 13 == 0 {
                message
                    .metadata
                    .set(hermod_sdk::MessageMetadata::DECIMAL_COMMA, "true");
            }
            hermod_sdk::SinkRecord {
                seq: n as u64,
                message,
            }
        })
        .collect();

    for overrides in [
        json!({"size": "1m"}),
        json!({"size": "3m", "step": "1m"}),
        json!({"size": "1m", "by": ["/country"]}),
        json!({"size": "1m", "by": []}),
    ] {
        let fixture = OperatorFixture::new("aggregate", &config(&overrides), &[]);
        let mut single = fixture.start(NOON + 3_600_000);
        let mut combined = fixture.start(NOON + 3_600_000);
        let mut next = 0;
        let mut longest = 0;

        while next < records.len() {
            let count = combined.process_run(&records[next..]);
            for record in &records[next..next + count] {
                single.process_part(record.message.clone()).unwrap();
            }
            if count == 0 {
                let message = &records[next].message;
                assert_eq!(
                    combined.process_part(message.clone()).is_ok(),
                    single.process_part(message.clone()).is_ok()
                );
            }
            assert_eq!(combined.snapshot(), single.snapshot(), "{overrides} {next}");
            next += count.max(1);
            longest = longest.max(count);
        }
        assert_eq!(longest, totals.len() - 1);
    }
}

#[test]
fn i9_overdue_window_is_emitted_once_at_the_limit() {
    let fixture = OperatorFixture::new("aggregate", &config(&json!({"size": "1m"})), &[]);
    let mut step = fixture.start(NOON + 100_000);
    step.process(order(1, 0, "DE", "1")).unwrap();
    step.process(order(2, 61, "DE", "2")).unwrap();

    assert!(step.expire_overdue());
    assert!(!step.expire_overdue());
    assert_eq!(
        results(&step.advance_time()),
        ["12:00:00 12:01:00 DE 1 1 1 1 1"]
    );

    assert!(step.process(order(3, 59, "DE", "4")).is_err());
    assert_eq!(results(&step.finish()), ["12:01:00 12:02:00 DE 1 2 2 2 2"]);
}

#[test]
fn i12_window_that_closes_at_the_limit_is_marked() {
    for windows in [
        json!({"size": "1m"}),
        json!({"gap": "1m"}),
        json!({"size": "2m", "step": "1m"}),
    ] {
        let fixture = OperatorFixture::new("aggregate", &config(&windows), &[]);
        let mut step = fixture.start(NOON + 3_600_000);
        step.process(order(1, 0, "DE", "1")).unwrap();
        step.process(order(2, 0, "FR", "1")).unwrap();
        while step.expire_overdue() {}

        let forced = step.advance_time();
        assert!(forced.len() >= 2);
        for mut window in forced {
            assert_eq!(window.payload.value().unwrap()["window_partial"], true);
        }
        assert!(step.process(order(3, 59, "DE", "1")).is_err());

        step.process(order(4, 3_000, "DE", "1")).unwrap();
        let mut whole = step.finish().remove(0);
        assert!(
            whole
                .payload
                .value()
                .unwrap()
                .get("window_partial")
                .is_none()
        );
    }
}
