//! Tests of the schema registry format against Apicurio Registry.

use hermod_formats::{Decoder, DecoderOutput, Encoder, decoder, encoder};
use hermod_sdk::{ErrorKind, Message, TransformError};
use hermod_testkit::SchemaRegistryTestServer;
use serde_json::{Value, json};

/// Decodes as the engine does, returning the payload or the error.
async fn decode(decoder: &dyn Decoder, data: &[u8]) -> Result<Value, String> {
    let message = Message::new("m", data.to_vec());
    if let Some(preparation) = decoder.prepare(&message) {
        preparation.await.map_err(|error| error.report())?;
    }
    let mut out = DecoderOutput::default();
    decoder
        .decode(&message, &mut out)
        .map_err(|error| error.reason)?;
    let part = out.take().remove(0);
    Ok(serde_json::from_slice(&part.message.payload.bytes()).unwrap())
}

fn registry_decoder(registry: &SchemaRegistryTestServer) -> std::sync::Arc<dyn Decoder> {
    let settings = json!({"format": "registry", "url": registry.url()});
    decoder(settings.as_object().unwrap()).unwrap_or_else(|problems| panic!("{problems}"))
}

fn registry_encoder(
    registry: &SchemaRegistryTestServer,
    overrides: &Value,
) -> std::sync::Arc<dyn Encoder> {
    let mut settings = json!({"format": "registry", "url": registry.url()});
    let overrides = overrides.as_object().unwrap().clone();
    settings.as_object_mut().unwrap().extend(overrides);
    encoder(settings.as_object().unwrap()).unwrap_or_else(|problems| panic!("{problems}"))
}

async fn encode(encoder: &dyn Encoder, document: &Value) -> Result<Vec<u8>, TransformError> {
    if let Some(preparation) = encoder.prepare() {
        preparation.await.unwrap();
    }
    let message = encoder.encode(Message::new("m", document.to_string()))?;
    Ok(message.payload.bytes().to_vec())
}

const PERSON: &str =
    r#"{"type":"record","name":"Person","fields":[{"name":"name","type":"string"}]}"#;

#[tokio::test]
async fn encoded_message_carries_schema_id_and_round_trips() {
    let registry = SchemaRegistryTestServer::start();
    let reader = registry_decoder(&registry);
    let kinds = [
        ("avro", PERSON),
        (
            "protobuf",
            "syntax = \"proto3\"; message Other { int32 n = 1; } message Person { string name = 1; }",
        ),
        (
            "json",
            r#"{"type":"object","properties":{"name":{"type":"string"}}}"#,
        ),
    ];
    let zoe = json!({"name": "Zoë"});
    for (kind, schema) in kinds {
        let subject = format!("people-{kind}-value");
        let mut settings = json!({"subject": subject, "type": kind, "schema": schema});
        if kind == "protobuf" {
            settings["message"] = json!("Person");
        }
        let writer = registry_encoder(&registry, &settings);
        let data = encode(&*writer, &zoe).await.unwrap();
        let response = registry.ask("GET", &format!("/subjects/{subject}/versions/latest"), "");
        let response: Value = serde_json::from_str(&response).unwrap();
        let id = u32::try_from(response["id"].as_u64().unwrap()).unwrap();
        assert_eq!(data[..5], [&[0][..], &id.to_be_bytes()].concat(), "{kind}");
        assert_eq!(decode(&*reader, &data).await.unwrap(), zoe, "{kind}");
        let reason = encode(&*writer, &json!({"name": 1})).await.unwrap_err();
        assert!(reason.reason.contains("/name"), "{kind}: {reason:?}");
    }

    // A schema may reference other schemas.
    let register = |subject: &str, body: Value| {
        let path = format!("/subjects/{subject}/versions");
        let response: Value =
            serde_json::from_str(&registry.ask("POST", &path, &body.to_string())).unwrap();
        u32::try_from(response["id"].as_u64().unwrap()).unwrap()
    };
    register("Person", json!({"schema": PERSON}));
    let order = r#"{"type":"record","name":"Order","fields":[{"name":"by","type":"Person"}]}"#;
    let references = json!([{"name": "Person", "subject": "Person", "version": 1}]);
    let id = register("order", json!({"schema": order, "references": references}));
    let data = [&[0][..], &id.to_be_bytes(), &[4], b"ab"].concat();
    let expected = json!({"by": {"name": "ab"}});
    assert_eq!(decode(&*reader, &data).await.unwrap(), expected);

    let reason = decode(&*reader, &[0, 0, 1, 0, 0, 4]).await.unwrap_err();
    assert_eq!(reason, "schema 65536 was not found in the registry");
}

/// A registry outage causes no dead letters. Messages with cached schemas are decoded, and the
/// rest wait.
#[tokio::test]
async fn cached_schemas_decode_during_registry_outage_and_others_wait() {
    let mut registry = SchemaRegistryTestServer::start();
    let settings = json!({"subject": "people", "type": "avro", "schema": PERSON});
    let data = encode(
        &*registry_encoder(&registry, &settings),
        &json!({"name": "ab"}),
    )
    .await
    .unwrap();
    let reader = registry_decoder(&registry);
    decode(&*reader, &data).await.unwrap();

    registry.kill();
    let cached = decode(&*reader, &data).await;
    assert_eq!(cached.unwrap(), json!({"name": "ab"}));
    let unknown = Message::new("m", vec![0, 0, 0, 0, 99, 1]);
    let error = reader.prepare(&unknown).unwrap().await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Unavailable, "{}", error.report());

    registry.restart();
    reader.prepare(&unknown).unwrap().await.unwrap();
}
