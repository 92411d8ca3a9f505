//! Regression tests for problems that users of other products have reported.

use hermod_sdk::{ErrorKind, Message, RecordOutcome};
use hermod_testkit::{RabbitMqTestBroker, SeverableTcpProxy, wait_for};
use serde_json::json;

use super::{
    AmqpTestClient, RabbitmqTestReader, batch, config, numbers, open_sink, text_batch, unique_name,
    write,
};

#[tokio::test]
async fn resumes_reading_recreated_queue() {
    let server = RabbitMqTestBroker::shared().read().await;
    let client = AmqpTestClient::connect(&server).await;
    for kind in ["classic", "quorum"] {
        let queue = unique_name("anew");
        client.declare(&queue, kind, &[]).await;
        client.send(&queue, numbers(0..2)).await;
        let config = config(server.port(), &json!({"queue_name": queue}));
        let mut reader = RabbitmqTestReader::open("rabbitmq_queue", &config, None).await;
        reader.payloads(2).await;
        client.delete(&queue).await;
        let error = reader.read_batch().await.unwrap_err();
        assert_eq!(error.kind(), ErrorKind::Unavailable);
        let report = error.report();
        assert!(report.contains("was canceled by the server"), "{report}");
        client.declare(&queue, kind, &[]).await;
        client.send(&queue, numbers(2..4)).await;
        let mut reader = RabbitmqTestReader::open("rabbitmq_queue", &config, reader.position).await;
        assert_eq!(reader.payloads(2).await, numbers(2..4), "{kind}");
        reader.close().await;
    }
}

#[tokio::test]
async fn enables_publisher_confirms_after_reconnect() {
    let server = RabbitMqTestBroker::shared().read().await;
    let queue = unique_name("confirmed");
    let proxy = SeverableTcpProxy::to(server.port()).await;
    let overrides = json!({"queue_name": queue, "create": "quorum"});
    let mut sink = open_sink("rabbitmq_queue", &config(proxy.port(), &overrides)).await;
    write(&mut *sink, &text_batch(&["1"])).await;
    proxy.cut();
    let error = sink.write(&text_batch(&["2"])).await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Unavailable, "{}", error.report());
    let outcomes = write(&mut *sink, &text_batch(&["2", "3"])).await;
    assert_eq!(outcomes, [RecordOutcome::Written, RecordOutcome::Written]);
    assert!(
        AmqpTestClient::connect(&server)
            .await
            .list(&queue)
            .await
            .len()
            >= 3
    );
}

/// Delivery tags restart with each connection.
#[tokio::test]
async fn stale_acknowledgment_does_not_affect_other_messages() {
    let server = RabbitMqTestBroker::shared().read().await;
    let client = AmqpTestClient::connect(&server).await;
    let queue = unique_name("late");
    client.declare(&queue, "classic", &[]).await;
    client.send(&queue, numbers(0..4)).await;
    let config = config(server.port(), &json!({"queue_name": queue}));
    let mut reader = RabbitmqTestReader::open("rabbitmq_queue", &config, None).await;
    reader.payloads(4).await;
    let stale_position = reader.close().await.unwrap();
    let mut reader = RabbitmqTestReader::open("rabbitmq_queue", &config, None).await;
    reader.payloads(4).await;
    reader.source.acknowledge(&stale_position).await.unwrap();
    reader.close().await;
    assert_eq!(client.list(&queue).await.len(), 4);
}

#[tokio::test]
async fn memory_alarm_pauses_sink() {
    let server = RabbitMqTestBroker::shared().write().await;
    let queue = unique_name("alarm");
    let overrides = json!({"queue_name": queue, "create": "classic", "timeout_ms": 5000});
    let mut sink = open_sink("rabbitmq_queue", &config(server.port(), &overrides)).await;
    let original_watermark = server.eval("vm_memory_monitor:get_vm_memory_high_watermark().");
    server.eval("vm_memory_monitor:set_vm_memory_high_watermark(0.000001).");
    let has_alarm = || server.eval("length(rabbit_alarm:get_alarms()).") != "0";
    wait_for("the alarm", has_alarm);
    let error = sink.write(&text_batch(&["1"])).await.unwrap_err();
    server.eval(&format!(
        "vm_memory_monitor:set_vm_memory_high_watermark({original_watermark})."
    ));
    assert_eq!(error.kind(), ErrorKind::Unavailable);
    let report = error.report();
    assert!(report.contains("low on memory or disk space"), "{report}");
    wait_for("the alarm to clear", || !has_alarm());
    write(&mut *sink, &text_batch(&["1"])).await;
}

#[tokio::test]
async fn rejects_oversized_message_and_reports_its_size() {
    let server = RabbitMqTestBroker::shared().write().await;
    let queue = unique_name("large");
    let original_limit = server.eval("application:get_env(rabbit, max_message_size, 134217728).");
    server.eval("application:set_env(rabbit, max_message_size, 1000).");
    let overrides = json!({"queue_name": queue, "create": "classic"});
    let mut sink = open_sink("rabbitmq_queue", &config(server.port(), &overrides)).await;
    let large = || Message::new("large", "x".repeat(1001));
    let small = || Message::new("small", "x");
    let many = || (0..300).map(|_| small());
    // After this write, the sink sends many messages before the first is confirmed.
    write(&mut *sink, &batch(many())).await;
    let among_many = std::iter::once(large()).chain(many()).collect();
    // The whole batch is rejected, and the engine then isolates the message.
    for messages in [among_many, vec![small(), large(), small()], vec![large()]] {
        let error = sink.write(&batch(messages)).await.unwrap_err();
        assert_eq!(error.kind(), ErrorKind::Rejected, "{}", error.report());
        assert!(error.report().contains("1001"), "{}", error.report());
    }
    write(&mut *sink, &batch([small()])).await;
    server.eval(&format!(
        "application:set_env(rabbit, max_message_size, {original_limit})."
    ));
}
