use super::*;

const LIMIT: ReadLimit = ReadLimit {
    messages: 100,
    bytes: 1 << 20,
};

async fn open(missed: CronCatchUp, until: Option<&str>) -> CronSource {
    let config = json!({"schedule": "0 * * * *", "missed": missed});
    let position = until.map(|until| {
        let until: Timestamp = until.parse().unwrap();
        let until_ms = until.as_millisecond();
        Position::encode(1, &CronPosition { until_ms })
    });
    let context = SourceContext {
        workflow: "hours".into(),
        source: "clock".into(),
        generation: 1,
    };
    let config = serde_json::from_value(config).unwrap();
    CronSource::open(config, position, context).await.unwrap()
}

fn ids(messages: &[Message]) -> Vec<&str> {
    messages.iter().map(|message| &*message.id).collect()
}

#[tokio::test]
async fn missed_ticks_follow_catch_up_policy() {
    let (until, now) = (Some("2026-01-01T00:00:00Z"), "2026-01-01T03:30:00Z");
    let now: Timestamp = now.parse().unwrap();
    let hour = |hour: u32| format!("hours/2026-01-01T{hour:02}:00:00+00:00");

    let mut last = open(CronCatchUp::Last, until).await;
    assert_eq!(ids(&last.take_due(now, LIMIT)), [hour(3)]);
    assert_eq!(last.take_due(now, LIMIT), []);

    let mut all = open(CronCatchUp::All, until).await;
    let two_messages = ReadLimit {
        messages: 2,
        ..LIMIT
    };
    assert_eq!(ids(&all.take_due(now, two_messages)), [hour(1), hour(2)]);
    assert_eq!(ids(&all.take_due(now, two_messages)), [hour(3)]);
    let mut all = open(CronCatchUp::All, until).await;
    let one_byte = ReadLimit { bytes: 1, ..LIMIT };
    assert_eq!(ids(&all.take_due(now, one_byte)), [hour(1)]);

    let mut skip = open(CronCatchUp::Skip, until).await;
    assert_eq!(skip.take_due(Timestamp::now(), LIMIT), []);
}

#[tokio::test]
async fn clock_moving_backward_repeats_no_ticks() {
    let mut source = open(CronCatchUp::All, Some("2026-01-01T02:00:00Z")).await;
    let earlier = "2026-01-01T01:00:00Z".parse().unwrap();
    assert_eq!(source.take_due(earlier, LIMIT), []);
}

#[tokio::test]
async fn position_is_stored_before_first_message() {
    let before = Timestamp::now().as_millisecond();
    let mut source = open(CronCatchUp::Last, None).await;
    let ReadOutcome::Batch(batch) = source.read(LIMIT).await.unwrap() else {
        panic!("source ended early")
    };
    assert_eq!(batch.messages, []);
    let position = batch.position.decode::<CronPosition>().unwrap();
    assert!((before..=Timestamp::now().as_millisecond()).contains(&position.until_ms));
}

#[tokio::test]
async fn payload_is_configured_value_or_tick_time() {
    let mut source = open(CronCatchUp::Last, None).await;
    let tick = "2026-01-01T00:00:00Z".parse().unwrap();
    let mut body = |payload: Value| {
        source.payload = payload;
        let message = source.message(tick);
        assert_eq!(message.event_time_ms, Some(1_767_225_600_000));
        message.payload.bytes()
    };
    assert_eq!(body(Value::Null), r#"{"time":"2026-01-01T00:00:00+00:00"}"#);
    assert_eq!(body(json!("go")), "go");
    assert_eq!(body(json!({"n": 1})), r#"{"n":1}"#);
}

#[tokio::test]
async fn rejects_schedule_that_never_fires() {
    let config = json!({"schedule": "0 0 30 2 *"});
    let context = SourceContext {
        workflow: "w".into(),
        source: "s".into(),
        generation: 1,
    };
    let config = serde_json::from_value(config).unwrap();
    let error = CronSource::open(config, None, context).await.err();
    assert_eq!(
        error.unwrap().to_string(),
        "the schedule `0 0 30 2 *` has no future occurrences"
    );
}
