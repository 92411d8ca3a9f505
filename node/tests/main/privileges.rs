//! The threat model of `docs/security.md`: no role gains a higher role's rights, or the node's keys, through a workflow (I10).

mod dependents;
mod endpoints;
mod own_files;
mod policy;
mod secrets;

use std::{fs, path::Path};

use serde_json::{Value, json};
use tempfile::TempDir;

use crate::{
    documents::webhook_to_file,
    http::{Answer, Client},
    platform::{PASSWORD, Platform, call, token},
    process::text,
};

/// A new installation with an administrator and an Editor.
struct Installation {
    platform: Platform,
    editor: String,
    directory: TempDir,
}

impl Installation {
    fn start(arguments: &[&str]) -> Self {
        let directory = tempfile::tempdir().unwrap();
        let platform = Platform::start(directory.path(), arguments);
        let user = json!({"username": "eve", "password": PASSWORD, "role": "Editor"});
        assert_eq!(platform.call("POST", "/api/users", &user).status, 201);
        Self {
            editor: token(platform.node.address, "eve", "Editor"),
            platform,
            directory,
        }
    }

    fn admin(&self) -> &str {
        &self.platform.token
    }

    fn post(&self, token: &str, path: &str, body: &Value) -> Answer {
        call(self.platform.node.address, token, "POST", path, body)
    }

    fn get(&self, path: &str) -> Value {
        self.platform.call("GET", path, &Value::Null).json()
    }

    /// Replaces the current version of an object.
    fn put(&self, token: &str, path: &str, body: &Value) -> Answer {
        self.change(token, "PUT", path, body)
    }

    fn change(&self, token: &str, method: &str, path: &str, body: &Value) -> Answer {
        let etag = self.get(path)["etag"].as_str().unwrap().to_owned();
        let headers = format!(
            "authorization: Bearer {token}\r\ncontent-type: application/json\r\nif-match: {etag}\r\n"
        );
        let mut client = Client::connect(self.platform.node.address).unwrap();
        let answer = client.request(method, path, &headers, body.to_string().as_bytes());
        answer.unwrap()
    }

    /// Returns every connector as its direction, an example document and its schema.
    fn connectors(&self) -> Vec<(String, Value, Value)> {
        let all = self.get("/api/connectors");
        let all = all["data"].as_array().unwrap().iter();
        all.map(|connector| {
            let (direction, kind) = (connector["direction"].as_str().unwrap(), &connector["type"]);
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
fn assert_refused(answer: &Answer, reason: &str, what: &dyn std::fmt::Display) {
    let body = text(&answer.body);
    let is_refusal = answer.status == 422 || answer.json()["valid"] == false;
    assert!(is_refusal && body.contains(reason), "{what}: {body}");
}

/// Sets a nested key, creating the objects on the way.
fn set(mut value: &mut Value, pointer: &str, to: Value) {
    for name in pointer.split('/').skip(1) {
        value = &mut value[name];
    }
    *value = to;
}

/// Returns pointers to the keys of a schema that `wanted` selects by name and schema.
fn keys_of(schema: &Value, wanted: &dyn Fn(&str, &Value) -> bool) -> Vec<String> {
    let mut found = Vec::new();
    for key in ["anyOf", "oneOf"] {
        let branches = schema[key].as_array().into_iter().flatten();
        found.extend(branches.flat_map(|branch| keys_of(branch, wanted)));
    }
    for (name, property) in schema["properties"].as_object().into_iter().flatten() {
        if wanted(name, property) {
            found.push(format!("/{name}"));
        }
        if wanted(name, &property["additionalProperties"]) && property["type"] == "object" {
            found.push(format!("/{name}/x-any"));
        }
        let nested = keys_of(property, wanted).into_iter();
        found.extend(nested.map(|pointer| format!("/{name}{pointer}")));
    }
    found
}

fn is_secret(_: &str, schema: &Value) -> bool {
    let mut branches = schema["anyOf"].as_array().into_iter().flatten();
    schema["writeOnly"] == true || branches.any(|branch| branch["writeOnly"] == true)
}

fn entries(directory: &Path) -> Vec<String> {
    let entries = fs::read_dir(directory).unwrap();
    entries
        .map(|entry| entry.unwrap().file_name().into_string().unwrap())
        .collect()
}
