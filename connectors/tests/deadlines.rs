//! Every network connector times out on a server that accepts connections but never responds.

use std::time::Duration;

use futures_util::{
    FutureExt as _,
    future::{LocalBoxFuture, join_all},
};
use hermod_connectors::{SINKS, SOURCES};
use hermod_sdk::{ConnectorError, ErrorPolicy, SinkFactory, SourceFactory};
use serde_json::{Value, json};
use tokio::{net::TcpListener, time::timeout};

use crate::{
    http::texts,
    postgres::context,
    reader::{TestSourceReader, source},
};

/// Much longer than any timeout that is configured here or built in.
const HANG_TIMEOUT: Duration = Duration::from_mins(2);

/// Connectors that make no outgoing connections.
const LOCAL: [&str; 13] = [
    "cron",
    "failover",
    "file",
    "folder",
    "generator",
    "graphql",
    "grpc",
    "queue",
    "round_robin",
    "sqlite",
    "stdin",
    "stdout",
    "webhook",
];

/// Returns the configurations that point a connector kind at `address`, using only keys in its
/// schema.
fn configs(kind: &str, schema: &Value, address: &str) -> Vec<Value> {
    let url = |scheme: &str| format!("{scheme}://{address}");
    let database = |scheme: &str| json!({"connection_string": format!("{scheme}://u:p@{address}/d"), "table": "t", "tables": ["d.t"]});
    let variants = match kind {
        "azure_blob" => vec![
            json!({"endpoint": url("http"), "account": "a", "container": "c", "access_key": "a2V5"}),
        ],
        "gcs" => vec![json!({"endpoint": url("http"), "bucket": "b"})],
        "s3" => vec![
            json!({"endpoint": url("http"), "bucket": "b", "access_key": "a", "secret_key": "s"}),
        ],
        "clickhouse" | "elasticsearch" | "http" | "sse" => ["http", "https"]
            .map(|scheme| json!({"url": url(scheme), "index": "i"}))
            .into(),
        "kafka" => vec![json!({"brokers": [address], "topic": "t", "topics": ["t"]})],
        "mongodb" => vec![json!({"host": address, "database": "d", "collection": "c"})],
        "mqtt" => ["mqtt", "mqtts"]
            .map(|scheme| json!({"url": url(scheme), "topic": "t", "topics": ["t"]}))
            .into(),
        "mysql" | "mysql_cdc" => vec![database("mysql")],
        "postgres" | "postgres_cdc" | "yugabyte" => vec![database("postgres")],
        "sql_query" => vec![database("mysql"), database("postgres")],
        "nats" | "nats_core" => vec![json!({"url": url("nats"), "subject": "s", "stream": "s"})],
        "rabbitmq" => vec![json!({"url": url("amqp"), "stream_name": "s"})],
        "rabbitmq_queue" => ["amqp", "amqps"]
            .map(|scheme| json!({"url": url(scheme), "queue_name": "q"}))
            .into(),
        "redis" => vec![json!({"addr": address, "stream": "s"})],
        "redis_keys" => vec![json!({"addr": address, "key": "k"})],
        "websocket" => ["ws", "wss"]
            .map(|scheme| json!({"url": url(scheme)}))
            .into(),
        other => panic!("add `{other}` to this table, or to `LOCAL`"),
    };
    let complete = |mut config: Value| {
        for key in ["timeout_ms", "connect_timeout_ms", "idle_timeout_ms"] {
            config[key] = 1000.into();
        }
        config
            .as_object_mut()
            .unwrap()
            .retain(|key, _| schema["properties"].get(key).is_some());
        config
    };
    variants.into_iter().map(complete).collect()
}

type NamedCall<'a> = (&'static str, LocalBoxFuture<'a, Result<(), ConnectorError>>);

fn source_calls(factory: &dyn SourceFactory) -> Vec<NamedCall<'_>> {
    let read = async {
        let mut reader = TestSourceReader::try_open(factory, None).await?;
        Err(reader.read_error().await)
    };
    vec![
        ("probe", factory.probe().boxed_local()),
        ("read", read.boxed_local()),
        (
            "check",
            factory.check().map(|result| result.map(drop)).boxed_local(),
        ),
        (
            "discover",
            factory
                .discover()
                .map(|result| result.map(drop))
                .boxed_local(),
        ),
    ]
}

fn sink_calls(factory: &dyn SinkFactory) -> Vec<NamedCall<'_>> {
    let write = async {
        let mut sink = factory.open(context(1)).await?;
        sink.write(&texts(&[r#"{"id":1}"#])).await?;
        sink.flush().await
    };
    vec![
        ("probe", factory.probe().boxed_local()),
        ("write", write.boxed_local()),
        (
            "check",
            factory.check().map(|result| result.map(drop)).boxed_local(),
        ),
        (
            "discover",
            factory
                .discover()
                .map(|result| result.map(drop))
                .boxed_local(),
        ),
    ]
}

/// Runs a call and describes what is wrong with its outcome, if anything.
async fn check_call(connector: &str, (name, call): NamedCall<'_>) -> Option<String> {
    let problem = match timeout(HANG_TIMEOUT, call).await {
        Err(_) => "hangs".to_owned(),
        // These calls may not need to contact the server.
        Ok(_) if matches!(name, "check" | "discover") => return None,
        // The HTTP sink's probe only connects, because a request could have side effects.
        Ok(Ok(())) if name == "probe" && connector.starts_with("sink http ") => return None,
        Ok(Err(error)) if error.kind().policy() == ErrorPolicy::Pause => return None,
        Ok(Err(error)) => format!("is not retried: {}", error.report()),
        Ok(Ok(())) => "succeeds".to_owned(),
    };
    Some(format!("{name} of {connector} {problem}"))
}

#[tokio::test(flavor = "multi_thread")]
async fn i13_no_call_waits_forever_for_a_silent_server() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let (mut sources, mut sinks) = (Vec::new(), Vec::new());
    for entry in SOURCES
        .iter()
        .filter(|entry| !LOCAL.contains(&entry.spec.kind))
    {
        let kind = entry.spec.kind;
        for config in configs(kind, &entry.schema(), &address) {
            sources.push((format!("source {kind} {config}"), source(kind, &config)));
        }
    }
    // The `sse` sink is a server and makes no outgoing connections.
    for entry in SINKS
        .iter()
        .filter(|entry| !LOCAL.contains(&entry.spec.kind) && entry.spec.kind != "sse")
    {
        let kind = entry.spec.kind;
        for config in configs(kind, &entry.schema(), &address) {
            let factory = entry
                .configure(&config)
                .unwrap_or_else(|problems| panic!("{kind}: {problems}"));
            sinks.push((format!("sink {kind} {config}"), factory));
        }
    }
    let sources = sources
        .iter()
        .map(|(name, factory)| (name, source_calls(&**factory)));
    let sinks = sinks
        .iter()
        .map(|(name, factory)| (name, sink_calls(&**factory)));
    let calls = sources
        .chain(sinks)
        .flat_map(|(name, calls)| calls.into_iter().map(move |call| check_call(name, call)));
    let mut connections = Vec::new();
    let accept = async {
        while let Ok(connection) = listener.accept().await {
            connections.push(connection);
        }
    };
    let failures = tokio::select! {
        failures = join_all(calls) => failures,
        () = accept => panic!("the server cannot accept connections"),
    };
    let failures: Vec<String> = failures.into_iter().flatten().collect();
    assert!(failures.is_empty(), "{failures:#?}");
}
