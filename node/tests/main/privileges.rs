//! Tests the threat model in `docs/operate/security.md`: no role can use a workflow to gain a higher role's
//! permissions or the node's keys (I10).

mod connections;
mod dependents;
mod endpoints;
mod own_files;
mod policy;
mod secrets;
mod urls;

use std::{fs, path::Path};

use serde_json::{Value, json};
use tempfile::TempDir;

use crate::{
    documents::webhook_to_file,
    http::{TestHttpClient, TestHttpResponse},
    platform::{PASSWORD, TestPlatform, call, create_token},
    process::text,
};

/// A new installation with an administrator and an Editor.
struct Installation {
    platform: TestPlatform,
    editor: String,
    directory: TempDir,
}

impl Installation {
    fn start(arguments: &[&str]) -> Self {
        let directory = tempfile::tempdir().unwrap();
        let platform = TestPlatform::start(directory.path(), arguments);
        let user = json!({"username": "eve", "password": PASSWORD, "role": "Editor"});
        assert_eq!(platform.call("POST", "/api/users", &user).status, 201);
        Self {
            editor: create_token(platform.node.address, "eve", "Editor"),
            platform,
            directory,
        }
    }

    fn admin(&self) -> &str {
        &self.platform.token
    }

    fn post(&self, token: &str, path: &str, body: &Value) -> TestHttpResponse {
        call(self.platform.node.address, token, "POST", path, body)
    }

    fn get(&self, path: &str) -> Value {
        self.platform.call("GET", path, &Value::Null).json()
    }

    /// Replaces the current version of an object.
    fn put(&self, token: &str, path: &str, body: &Value) -> TestHttpResponse {
        self.request_with_etag(token, "PUT", path, body)
    }

    fn request_with_etag(
        &self,
        token: &str,
        method: &str,
        path: &str,
        body: &Value,
    ) -> TestHttpResponse {
        let etag = self.get(path)["etag"].as_str().unwrap().to_owned();
        let headers = format!(
            "authorization: Bearer {token}\r\ncontent-type: application/json\r\nif-match: {etag}\r\n"
        );
        let mut client = TestHttpClient::connect(self.platform.node.address).unwrap();
        let response = client.request(method, path, &headers, body.to_string().as_bytes());
        response.unwrap()
    }

    /// Returns every connector as its direction, an example document and its schema.
    fn connectors(&self) -> Vec<(String, Value, Value)> {
        let connectors = self.get("/api/connectors");
        let connectors = connectors["data"].as_array().unwrap().iter();
        connectors
            .map(|connector| {
                let (direction, kind) =
                    (connector["direction"].as_str().unwrap(), &connector["type"]);
                let id = format!("{direction}-{}", kind.as_str().unwrap());
                let document = json!({"id": id, "type": kind, "config": connector["example"]});
                (direction.to_owned(), document, connector["schema"].clone())
            })
            .collect()
    }
}

/// Returns a webhook-to-file bundle whose ids are derived from `id`.
fn bundle(id: &str, path: &str) -> Value {
    let mut bundle = webhook_to_file();
    bundle["workflow"]["id"] = json!(id);
    for (step, list) in [(0, "sources"), (1, "sinks")] {
        bundle["workflow"]["nodes"][step]["ref_id"] = json!(id);
        bundle[list][0]["id"] = json!(id);
    }
    bundle["sources"][0]["config"]["path"] = json!(path);
    bundle["sinks"][0]["config"]["filename"] = json!(format!("data/{id}.ndjson"));
    bundle
}

#[track_caller]
fn assert_rejected(response: &TestHttpResponse, reason: &str, context: &dyn std::fmt::Display) {
    let body = text(&response.body);
    let is_rejection = response.status == 422 || response.json()["valid"] == false;
    assert!(is_rejection && body.contains(reason), "{context}: {body}");
}

/// Sets a nested key, creating intermediate objects as needed.
fn set_pointer(mut value: &mut Value, pointer: &str, new_value: Value) {
    for name in pointer.split('/').skip(1) {
        value = &mut value[name];
    }
    *value = new_value;
}

/// Returns JSON pointers to the schema's keys whose name and subschema satisfy the predicate.
fn find_keys(schema: &Value, predicate: &dyn Fn(&str, &Value) -> bool) -> Vec<String> {
    let mut pointers = Vec::new();
    for key in ["anyOf", "oneOf"] {
        let branches = schema[key].as_array().into_iter().flatten();
        pointers.extend(branches.flat_map(|branch| find_keys(branch, predicate)));
    }
    for (name, property) in schema["properties"].as_object().into_iter().flatten() {
        if predicate(name, property) {
            pointers.push(format!("/{name}"));
        }
        if predicate(name, &property["additionalProperties"]) && property["type"] == "object" {
            pointers.push(format!("/{name}/x-any"));
        }
        let nested = find_keys(property, predicate).into_iter();
        pointers.extend(nested.map(|pointer| format!("/{name}{pointer}")));
    }
    pointers
}

fn is_secret(_: &str, schema: &Value) -> bool {
    let mut branches = schema["anyOf"].as_array().into_iter().flatten();
    schema["writeOnly"] == true || branches.any(|branch| branch["writeOnly"] == true)
}

fn file_names(directory: &Path) -> Vec<String> {
    let entries = fs::read_dir(directory).unwrap();
    entries
        .map(|entry| entry.unwrap().file_name().into_string().unwrap())
        .collect()
}
