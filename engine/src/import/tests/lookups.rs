//! Tests of importing transformations that query external systems.

use serde_json::{Value, json};

use super::{ImportRemarkKind, assert_unfinished, export, remark_messages, run_import, step};

/// Imports a lookup. Returns the step's configuration and the source it queries.
fn import_lookup(kind: &str, config: &Value) -> (Value, Value) {
    let mut input = export(&[step(kind, config)]);
    let database = json!({"id": "crm", "type": "postgres", "config": {
        "host": "db", "port": "5432", "user": "u", "password": "${DB_PASSWORD}", "dbname": "crm", "use_cdc": "false", "tables": "x"}});
    input["sources"].as_array_mut().unwrap().push(database);
    let imported = run_import(&input);
    let left_out = remark_messages(&imported, ImportRemarkKind::LeftOut);
    // The test catalog has no database or HTTP sources.
    assert!(
        left_out
            .iter()
            .all(|remark| remark.contains("unknown source type")),
        "{left_out:?}"
    );
    let document = &imported.documents[0];
    let source = document["sources"]
        .as_array()
        .unwrap()
        .iter()
        .find(|source| source["id"] != "src");
    (
        document["workflow"]["nodes"][1]["config"].clone(),
        source.unwrap().clone(),
    )
}

#[test]
fn imports_db_lookup_by_column() {
    let config = json!({
        "sourceId": "crm", "table": "customers", "keyColumn": "id", "keyField": "source.customer_id", "valueColumn": "name, country",
        "targetField": "customer", "ttl": "10m"});
    let (node, source) = import_lookup("db_lookup", &config);
    assert_eq!(
        node,
        json!({"to": "customer", "on_miss": "keep", "ttl": "10m", "keys": ["customer_id"], "by": ["id"], "take": ["name", "country"], "source": "crm-customers"})
    );
    assert_eq!(
        source,
        json!({"id": "crm-customers", "type": "sql_query", "config": {
            "host": "db", "port": "5432", "user": "u", "password": "${env:DB_PASSWORD}", "dbname": "crm", "driver": "postgres", "table": "customers"}})
    );
}

#[test]
fn imports_db_lookup_by_query() {
    let template = json!({
        "sourceId": "crm", "queryTemplate": "SELECT price FROM p WHERE item = {{.item}} AND kind = {{'x'}} AND t <= {{ source.at }} AND i = {{.item}};",
        "valueColumn": "price", "targetField": "price", "defaultValue": "0"});
    let (node, _) = import_lookup("db_lookup", &template);
    assert_eq!(
        node["query"],
        "SELECT price FROM p WHERE item = $1 AND kind = 'x' AND t <= $2 AND i = $1"
    );
    assert_eq!(
        (&node["keys"], &node["value"]),
        (&json!(["item", "at"]), &json!("price"))
    );
    assert_eq!(
        (&node["on_miss"], &node["default"]),
        (&json!("default"), &json!("0"))
    );
    let condition = json!({
        "sourceId": "crm", "table": "shop.p", "targetField": "p", "whereClause": "id = '{{.id}}' AND state = \"on\" and n = 5 AND m = it's"});
    let (node, _) = import_lookup("db_lookup", &condition);
    assert_eq!(
        node["query"],
        "SELECT * FROM shop.p WHERE id = $1 AND state = 'on' AND n = 5 AND m = 'it''s'"
    );
    let constant_clause = json!({"sourceId": "crm", "table": "p", "targetField": "p", "whereClause": "id = 1 OR 1 < 2"});
    assert!(unfinished_db_lookup(&constant_clause).contains("the same for every message"));
}

fn unfinished_db_lookup(config: &Value) -> String {
    assert_unfinished(&step("db_lookup", config))
}

#[test]
fn imports_api_lookup_by_url_or_query_parameters() {
    let by_url = json!({
        "url": "https://api.example.com/users/{{.user_id}}?full=1", "targetField": "user", "authType": "bearer", "token": "secret:API",
        "responsePath": "data", "headers": "{\"X-Shop\": \"7\"}"});
    let (node, source) = import_lookup("api_lookup", &by_url);
    assert_eq!(
        (&node["path"], &node["keys"]),
        (&json!("/users/{1}?full=1"), &json!(["user_id"]))
    );
    assert_eq!(
        source["config"],
        json!({
            "url": "https://api.example.com", "headers": {"X-Shop": "7"}, "auth": {"type": "bearer", "token": "${env:HERMOD_SECRET_API}"},
            "data_path": "data", "data_optional": true})
    );
    let parameters = json!({"url": "https://api.example.com/users", "targetField": "user", "queryParams": {"id": "{{.user_id}}", "full": 1}});
    let (node, source) = import_lookup("api_lookup", &parameters);
    assert_eq!(
        (&node["by"], &node["keys"]),
        (&json!(["id"]), &json!(["user_id"]))
    );
    assert_eq!(
        source["config"],
        json!({"url": "https://api.example.com/users", "parameters": {"full": "1"}})
    );
    let post_request = json!({"url": "https://api.example.com", "targetField": "user", "method": "POST", "password": "hunter2"});
    let remark = assert_unfinished(&step("api_lookup", &post_request));
    assert!(remark.contains("only GET requests"), "{remark}");
}
