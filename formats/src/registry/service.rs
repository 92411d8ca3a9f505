//! A registry, and what is known of it: an id never changes its schema, so what was read once is kept, also while it is away.

use std::{
    collections::HashMap,
    sync::{Arc, LazyLock, Mutex, MutexGuard, PoisonError},
    time::{Duration, Instant},
};

use hermod_schemas::{Definition, Reference, Schema, SchemaKind};
use hermod_sdk::{ConnectorError, ErrorKind, Secret, cause_of_request};
use reqwest::{Client, RequestBuilder, StatusCode};
use serde::Deserialize;
use serde_json::{Value, json};
use url::Url;

use super::frame::SchemaId;

/// How long a schema that is not there is not asked for again.
const MISSING: Duration = Duration::from_secs(10);

/// Longest time for one request.
const TIMEOUT: Duration = Duration::from_secs(15);

/// Longest answer (I9): a schema may have 512 KiB, and JSON may take six letters for one.
const ANSWER_BYTES_MAX: usize = 4 << 20;

/// Schemas of one registry that are kept (I9).
const KEPT_MAX: usize = 10_000;

/// How a registry is reached.
#[derive(Clone, PartialEq)]
pub(super) struct Access {
    url: Url,
    username: Option<String>,
    password: Option<Secret>,
}

impl Access {
    pub(super) fn new(url: Url, username: Option<String>, password: Option<Secret>) -> Self {
        Self {
            url,
            username,
            password,
        }
    }
}

/// What is known of an id.
struct Known {
    /// The schema, or why there is none.
    schema: Result<Arc<Schema>, String>,
    since: Instant,
    used: Instant,
}

/// One registry; all workflows of a process that use it share it.
pub(super) struct Service {
    access: Access,
    client: Mutex<Option<Client>>,
    known: Mutex<HashMap<SchemaId, Known>>,
}

static SERVICES: LazyLock<Mutex<Vec<Arc<Service>>>> = LazyLock::new(Mutex::default);

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// A schema as a registry tells it.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Told {
    schema: String,
    #[serde(default)]
    schema_type: Option<String>,
    #[serde(default)]
    references: Vec<ToldReference>,
}

#[derive(Deserialize)]
struct ToldReference {
    name: String,
    subject: String,
    version: u64,
}

impl Service {
    /// Returns the registry that is reached so.
    pub(super) fn of(access: Access) -> Arc<Self> {
        let mut services = lock(&SERVICES);
        if let Some(known) = services.iter().find(|one| one.access == access) {
            return known.clone();
        }
        // What no workflow uses any more is let go of.
        services.retain(|one| Arc::strong_count(one) > 1);
        let service = Arc::new(Self {
            access,
            client: Mutex::default(),
            known: Mutex::default(),
        });
        services.push(service.clone());
        service
    }

    /// Whether an id need not be asked for now.
    pub(super) fn knows(&self, id: &SchemaId) -> bool {
        let mut known = lock(&self.known);
        let Some(known) = known.get_mut(id) else {
            return false;
        };
        known.used = Instant::now();
        known.schema.is_ok() || known.since.elapsed() < MISSING
    }

    /// Returns the schema of an id that was fetched, or why there is none.
    pub(super) fn schema(&self, id: &SchemaId) -> Result<Arc<Schema>, String> {
        match lock(&self.known).get(id) {
            Some(known) => known.schema.clone(),
            None => Err("its schema was not fetched".to_owned()),
        }
    }

    /// Fetches the schema of an id.
    ///
    /// # Errors
    /// Why the registry cannot be asked now. That it has no such schema is no error: [`schema`](Self::schema) says it.
    pub(super) async fn fetch(&self, id: SchemaId) -> Result<(), ConnectorError> {
        let (path, name) = match &id {
            SchemaId::Number(number) => (
                ["schemas", "ids", &number.to_string()].map(str::to_owned),
                number.to_string(),
            ),
            SchemaId::Guid(guid) => (
                ["schemas", "guids", &guid.to_string()].map(str::to_owned),
                guid.to_string(),
            ),
        };
        let path: Vec<&str> = path.iter().map(String::as_str).collect();
        let told: Option<Told> = self.get(&path).await?;
        let schema = match told {
            None => Err(format!("the registry has no schema {name}")),
            Some(told) => self
                .compile(told)
                .await?
                .map(Arc::new)
                .map_err(|flaw| format!("schema {name} of the registry {flaw}")),
        };
        let now = Instant::now();
        let mut kept = lock(&self.known);
        if kept.len() >= KEPT_MAX {
            // Not one that a message is being decoded with.
            let oldest = kept.iter().min_by_key(|(_, known)| known.used);
            let oldest = oldest.map(|(id, _)| id.clone());
            oldest.map(|id| kept.remove(&id));
        }
        kept.insert(
            id,
            Known {
                schema,
                since: now,
                used: now,
            },
        );
        Ok(())
    }

    /// Reads a schema with all that it refers to.
    async fn compile(&self, told: Told) -> Result<Result<Schema, String>, ConnectorError> {
        let kind = match told.schema_type.as_deref() {
            None | Some("AVRO") => SchemaKind::Avro,
            Some("JSON") => SchemaKind::Json,
            Some("PROTOBUF") => SchemaKind::Protobuf,
            Some(other) => return Ok(Err(format!("is written in `{other}`, which is not known"))),
        };
        let mut references: Vec<Reference> = Vec::new();
        let mut open = told.references;
        while let Some(one) = open.pop() {
            let is_known = references.iter().any(|known| known.name == one.name);
            if is_known {
                continue;
            }
            if references.len() == Definition::REFERENCES_MAX {
                let most = Definition::REFERENCES_MAX;
                return Ok(Err(format!("refers to more than {most} others")));
            }
            let version = one.version.to_string();
            let path = ["subjects", &one.subject, "versions", &version];
            let Some(found) = self.get::<Told>(&path).await? else {
                let (subject, version) = (one.subject, one.version);
                return Ok(Err(format!(
                    "refers to version {version} of `{subject}`, which is not there"
                )));
            };
            references.push(Reference::new(one.name, found.schema));
            open.extend(found.references);
        }
        let definition = Definition::new(kind, told.schema).with_references(references);
        Ok(Schema::compile(&definition).map_err(|flaw| flaw.message))
    }

    /// Registers a schema, unless it is there, and returns its number.
    pub(super) async fn register(
        &self,
        subject: &str,
        definition: &Definition,
    ) -> Result<u32, ConnectorError> {
        #[derive(Deserialize)]
        struct Registered {
            id: u32,
        }
        let kind = definition.kind.as_str().to_uppercase();
        let body = json!({"schema": definition.text, "schemaType": kind});
        let url = self.url(&["subjects", subject, "versions"]);
        let request = self
            .client()?
            .post(url)
            .header("content-type", "application/json");
        let answer = self.send(request.body(body.to_string())).await?;
        match answer {
            (status, text) if status.is_success() => {
                let registered = serde_json::from_str::<Registered>(&text);
                Ok(registered.map_err(|_| self.strange())?.id)
            }
            (status, text) => {
                let message = format!(
                    "the registry does not take the schema of `{subject}`: {}",
                    told(status, &text)
                );
                // Nothing can be written before a person has mended it.
                Err(ConnectorError::new(ErrorKind::Internal, message))
            }
        }
    }

    /// Asks for something; nothing where it is not there.
    async fn get<T: for<'a> Deserialize<'a>>(
        &self,
        path: &[&str],
    ) -> Result<Option<T>, ConnectorError> {
        let request = self.client()?.get(self.url(path));
        match self.send(request).await? {
            (StatusCode::NOT_FOUND, _) => Ok(None),
            (status, text) if status.is_success() => serde_json::from_str(&text)
                .map(Some)
                .map_err(|_| self.strange()),
            (status, text) => {
                let message = format!("the registry refuses: {}", told(status, &text));
                Err(ConnectorError::new(ErrorKind::Internal, message))
            }
        }
    }

    fn strange(&self) -> ConnectorError {
        let url = &self.access.url;
        let message = format!("`{url}` does not answer as a schema registry does");
        ConnectorError::new(ErrorKind::Unavailable, message)
    }

    fn url(&self, path: &[&str]) -> Url {
        let mut url = self.access.url.clone();
        if let Ok(mut segments) = url.path_segments_mut() {
            segments.pop_if_empty().extend(path);
        }
        url
    }

    fn client(&self) -> Result<Client, ConnectorError> {
        let mut kept = lock(&self.client);
        if let Some(client) = &*kept {
            return Ok(client.clone());
        }
        // Another part of the process may have chosen it already.
        drop(rustls::crypto::ring::default_provider().install_default());
        let client = Client::builder()
            .user_agent(concat!("hermod/", env!("CARGO_PKG_VERSION")))
            .timeout(TIMEOUT)
            .redirect(reqwest::redirect::Policy::none())
            .build()
            .map_err(|error| {
                ConnectorError::new(ErrorKind::Internal, "the HTTP client cannot be made")
                    .with_source(error.without_url())
            })?;
        Ok(kept.insert(client).clone())
    }

    /// Sends a request; what time or a person outside can mend is an error.
    async fn send(&self, request: RequestBuilder) -> Result<(StatusCode, String), ConnectorError> {
        let Access {
            url,
            username,
            password,
        } = &self.access;
        let away = |error: reqwest::Error| {
            let message = format!("the schema registry at `{url}` cannot be asked");
            ConnectorError::new(ErrorKind::Unavailable, message)
                .with_source(cause_of_request(&error.without_url()))
        };
        let request = match username {
            Some(username) => {
                let password = password.as_ref().map(Secret::resolve).transpose()?;
                request.basic_auth(username, password)
            }
            None => request,
        };
        let mut answer = request.send().await.map_err(away)?;
        let (status, mut text) = (answer.status(), Vec::new());
        while let Some(part) = answer.chunk().await.map_err(away)? {
            text.extend_from_slice(&part);
            if text.len() > ANSWER_BYTES_MAX {
                return Err(self.strange());
            }
        }
        let text = String::from_utf8_lossy(&text).into_owned();
        let kind = match status.as_u16() {
            401 | 403 => ErrorKind::Auth,
            408 | 425 | 429 | 500.. => ErrorKind::Unavailable,
            _ => return Ok((status, text)),
        };
        let message = format!(
            "the schema registry at `{url}` refuses: {}",
            told(status, &text)
        );
        Err(ConnectorError::new(kind, message))
    }
}

/// Returns what a registry says of an error.
fn told(status: StatusCode, text: &str) -> String {
    let body = serde_json::from_str::<Value>(text).unwrap_or_default();
    let message = body["message"].as_str().unwrap_or_default();
    let message: String = message.chars().take(300).collect();
    format!("{status} {message}").trim().to_owned()
}
