use std::collections::BTreeSet;

use serde_json::json;

use super::*;

/// String keys that refer to neither a file nor a server.
const PLAIN_KEYS: &str = "access_key allowed_origins application_name auth.username auth_source changes.field \
    changes.parameter changes.start changes.template client_id collection collections exclude_collections columns columns.data_type columns.source_field \
    columns.target_column consumer container content_type data_path database dbname delimiter domain durable_name encoding \
    events exchange exclude_columns exclude_tables fallback_ids group group_id history.by history.from history.of history.to id id_header \
    idempotency_namespace inbox_prefix incremental_column index items key key_field key_header key_metadata key_prefix \
    message_id name not_null_columns null_values pages.parameter pages.path pattern payload_field pipeline primary_id primary_key proxy.username publication_name query \
    queue queue_name schedule sheet sink_ids slot_name stream stream_name subject subprotocols suffix table tables tables.name tables.order_by tables.partition_by text_columns time \
    timezone identity.access_key identity.audience identity.client_id identity.external_id identity.profile identity.region \
    identity.role_arn identity.scope identity.service identity.tenant_id include_headers kms_key_id public_url sentinel_master \
    action expires_at forward_headers method on_delete.method on_delete.path on_update.method on_update.path sync_token.parameter sync_token.path \
    sentinel_username topic_pattern token_topic topic topics user username vhost";

/// String keys that resource discovery inspects.
const RESOURCE_KEYS: &str = "account addr brokers bucket connection_string directory endpoint filename host local_path path \
    identity.ca_file identity.token_url proxy.url region spool_dir sslrootcert tls.ca_file tls.certificate_file tls.key_file tls_ca_file uri url";

fn collect_string_keys(schema: &Value, name: &str, keys: &mut BTreeSet<String>) {
    let branches = ["anyOf", "oneOf", "allOf"].map(|key| schema[key].as_array());
    for branch in branches.into_iter().flatten().flatten() {
        collect_string_keys(branch, name, keys);
    }
    if let Some(items) = schema.get("items") {
        collect_string_keys(items, name, keys);
    }
    for (key, property) in schema["properties"].as_object().into_iter().flatten() {
        let key = format!("{name}.{key}");
        collect_string_keys(property, key.trim_start_matches('.'), keys);
    }
    let is_free_text = schema["type"].to_string().contains("string")
        && ["enum", "const", "writeOnly"].map(|key| schema.get(key)) == [None; 3];
    if is_free_text {
        keys.insert(name.to_owned());
    }
}

#[test]
fn i10_every_string_key_of_every_connector_is_classified() {
    let mut keys = BTreeSet::new();
    let sources = SOURCES.iter().map(hermod_sdk::SourceEntry::schema);
    for schema in sources.chain(SINKS.iter().map(hermod_sdk::SinkEntry::schema)) {
        collect_string_keys(&schema, "", &mut keys);
    }
    assert!(keys.contains("tls.key_file"));
    for key in PLAIN_KEYS.split(' ').chain(RESOURCE_KEYS.split(' ')) {
        keys.remove(key);
    }
    assert_eq!(
        keys,
        BTreeSet::new(),
        "do these keys name a file or a server?"
    );
}

fn describe_resources(kind: &str, config: &Value) -> String {
    let document = json!({"type": kind, "config": config});
    let is_source = SOURCES.iter().any(|entry| entry.spec.kind == kind);
    let find = if is_source {
        source_resources
    } else {
        sink_resources
    };
    let describe = |resources: ResourceUse| match resources.resource {
        ExternalResource::Address { host, port } => format!("{host}:{}", port.unwrap_or_default()),
        ExternalResource::Path(path, _) => format!("path {}", path.display()),
        ExternalResource::TlsFile(path) => format!("tls {}", path.display()),
        ExternalResource::SecretFile(path) => format!("secret {}", path.display()),
        ExternalResource::Variable(name) => format!("env {name}"),
        other => format!("{other:?}"),
    };
    let resources: Vec<_> = find(&document).into_iter().map(describe).collect();
    resources.join(", ")
}

#[test]
fn finds_resources_in_every_config_notation() {
    let table = json!([
        ["http", {"url": "https://a.example/x", "headers": "A:${env:A},B:${file:/b}"}, "env A, secret /b, a.example:443"],
        ["http", {"url": "http://a/", "proxy": {"url": "socks5://p"}}, "a:80, p:1080"],
        ["postgres_cdc", {"connection_string": "host=a,b port=1,2 sslkey=/k sslcert=/c"}, "a:1, b:2, tls /c, tls /k"],
        ["postgres", {"connection_string": "postgres://u:p@a/db?hostaddr=10.0.0.1"}, "10.0.0.1:5432"],
        ["postgres", {"connection_string": "postgres:///db?host=/run/postgresql"}, "path /run/postgresql"],
        ["postgres", {"connection_string": "${env:DB}"}, "env DB"],
        ["postgres", {"host": "a, ::1", "port": "7"}, "a:7, ::1:7"],
        ["mysql", {}, "localhost:3306"],
        ["mysql_cdc", {"url": "mysql://u@a/?socket=/s&ssl-ca=/c"}, "path /s, tls /c"],
        ["sql_query", {"connection_string": "sqlite:///d/a%20b.db?mode=ro"}, "path /d/a b.db"],
        ["sql_query", {"driver": "SQLite", "connection_string": "x.db"}, "path x.db"],
        ["sqlite", {"path": "x.db"}, "path x.db"],
        ["webhook", {"path": "orders"}, ""],
        ["redis", {"addr": "rediss://a/2"}, "a:6379"],
        ["redis", {"addr": "a, b:7", "sentinel_master": "m"}, "a:26379, b:7"],
        ["kafka", {"brokers": ["a:1"], "identity": {"type": "aws", "instance_credentials": "yes"}}, "InstanceCredentials, a:1"],
        ["http", {"url": "http://a/", "identity": {"type": "oauth2", "token_url": "https://i/t", "ca_file": "/c"}}, "i:443, tls /c, a:80"],
        ["kafka", {"brokers": "a:1, [::1]:2"}, "a:1, [::1]:2"],
        ["nats", {"url": "nats://a, b:5"}, "a:4222, b:5"],
        ["s3", {"bucket": "b", "region": "r", "instance_credentials": "true"}, "InstanceCredentials, s3.r.amazonaws.com:443"],
        ["s3", {"bucket": "a.example/", "endpoint": "http://e", "path_style": false}, "a.example:80"],
    ]);
    for row in table.as_array().unwrap() {
        let actual = describe_resources(row[0].as_str().unwrap(), &row[1]);
        assert_eq!(actual, row[2], "{row}");
    }
}
