//! Reading back dead letters that are stored in a queue.

use hermod_sdk::{ErrorKind, Message, ReadBackMessage};
use hermod_testkit::RabbitMqTestBroker;
use serde_json::json;

use super::{AmqpTestClient, batch, config, open_sink, sink_factory, unique_name, write};

#[tokio::test]
async fn reads_back_latest_version_of_each_dead_letter() {
    let server = RabbitMqTestBroker::shared().read().await;
    let queue = unique_name("letters");
    for kind in ["classic", "quorum"] {
        let queue = format!("{queue}-{kind}");
        let overrides = json!({"queue_name": queue, "create": kind});
        let config = config(server.port(), &overrides);
        let factory = sink_factory("rabbitmq_queue", &config);
        let mut reader = factory.read_back().await.unwrap().unwrap();
        assert_eq!(reader.read("w/", "", 10).await.unwrap(), [], "no queue yet");
        let mut sink = open_sink("rabbitmq_queue", &config).await;
        let dead_letters = [
            ("w/n/2", "two"),
            ("w/n/1", "open"),
            ("v/n/1", "other"),
            ("w/n/1", "closed"),
            ("w/n/3", "three"),
        ];
        let messages = dead_letters.map(|(id, text)| Message::new(id, text));
        write(&mut *sink, &batch(messages)).await;
        let mut reader = factory.read_back().await.unwrap().unwrap();
        let first = reader.read("w/", "", 2).await.unwrap();
        let stored = |id: &'static str, text: &'static str| ReadBackMessage::new(id, text);
        assert_eq!(first, [stored("w/n/1", "closed"), stored("w/n/2", "two")]);
        let rest = reader.read("w/", "w/n/2", 2).await.unwrap();
        assert_eq!(rest, [stored("w/n/3", "three")]);
        assert_eq!(reader.read("w/", "w/n/3", 2).await.unwrap(), []);
        // Reading leaves the messages in the queue, in order.
        let remaining = AmqpTestClient::connect(&server).await.list(&queue).await;
        let remaining: Vec<_> = remaining
            .iter()
            .map(|remaining| &remaining.data[..])
            .collect();
        assert_eq!(remaining, dead_letters.map(|(_, text)| text.as_bytes()));
    }
}

#[tokio::test]
async fn cannot_read_back_from_exchange() {
    let config = config(1, &json!({"exchange": "letters", "queue_name": "x"}));
    let reader = sink_factory("rabbitmq_queue", &config).read_back().await;
    let error = reader.map(drop).unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Invalid);
    assert!(error.report().contains("remove `exchange`"));
}
