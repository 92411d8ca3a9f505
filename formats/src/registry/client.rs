//! A caching schema registry client. Schema IDs are immutable, so cached schemas remain usable
//! while the registry is down.

use std::{
    collections::HashMap,
    sync::{Arc, LazyLock, Mutex, MutexGuard, PoisonError},
    time::{Duration, Instant},
};

use hermod_schemas::{ReferencedSchema, Schema, SchemaDefinition, SchemaKind};
use hermod_sdk::{ConnectorError, ErrorKind, Secret, cause_of_request};
use reqwest::{Client, RequestBuilder, StatusCode};
use serde::Deserialize;
use serde_json::{Value, json};
use url::Url;

use super::frame::SchemaId;
use crate::debezium::{avro_schema, connect::ConnectRow};

/// How long a failed schema lookup is cached.
const NEGATIVE_CACHE_TTL: Duration = Duration::from_secs(10);

/// Timeout for one request.
const TIMEOUT: Duration = Duration::from_secs(15);

/// Maximum response size (I9). A schema can be 512 KiB, and JSON escaping can expand one character
/// to six.
const RESPONSE_BYTES_MAX: usize = 4 << 20;

/// Maximum number of cached schemas per registry (I9).
const CACHE_ENTRIES_MAX: usize = 10_000;

/// The URL and credentials of a registry.
#[derive(Clone, PartialEq)]
pub(super) struct RegistryEndpoint {
    url: Url,
    username: Option<String>,
    password: Option<Secret>,
}

impl RegistryEndpoint {
    pub(super) fn new(url: Url, username: Option<String>, password: Option<Secret>) -> Self {
        Self {
            url,
            username,
            password,
        }
    }
}

/// The cached result of a schema lookup.
struct SchemaCacheEntry {
    /// The schema, or the reason it is unavailable.
    schema: Result<Arc<Schema>, String>,
    /// The Kafka Connect types of the rows in an Avro envelope, or else of the record itself.
    row_type: Option<Arc<ConnectRow>>,
    fetched_at: Instant,
    last_used: Instant,
}

/// A client for one registry, shared by all workflows in the process.
pub(super) struct SchemaRegistryClient {
    endpoint: RegistryEndpoint,
    client: Mutex<Option<Client>>,
    cache: Mutex<HashMap<SchemaId, SchemaCacheEntry>>,
}

static CLIENTS: LazyLock<Mutex<Vec<Arc<SchemaRegistryClient>>>> = LazyLock::new(Mutex::default);

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// A schema as returned by the registry.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct RegistrySchemaResponse {
    schema: String,
    #[serde(default)]
    schema_type: Option<String>,
    #[serde(default)]
    references: Vec<RegistrySchemaReference>,
}

#[derive(Deserialize)]
struct RegistrySchemaReference {
    name: String,
    subject: String,
    version: u64,
}

impl SchemaRegistryClient {
    /// Returns the shared client for an endpoint, creating it if necessary.
    pub(super) fn shared(endpoint: RegistryEndpoint) -> Arc<Self> {
        let mut clients = lock(&CLIENTS);
        if let Some(cached) = clients
            .iter()
            .find(|client_entry| client_entry.endpoint == endpoint)
        {
            return cached.clone();
        }
        // Drop clients that no workflow uses anymore.
        clients.retain(|client_entry| Arc::strong_count(client_entry) > 1);
        let client = Arc::new(Self {
            endpoint,
            client: Mutex::default(),
            cache: Mutex::default(),
        });
        clients.push(client.clone());
        client
    }

    /// Returns whether `id` has a valid cache entry.
    pub(super) fn is_cached(&self, id: &SchemaId) -> bool {
        let mut cached = lock(&self.cache);
        let Some(cached) = cached.get_mut(id) else {
            return false;
        };
        cached.last_used = Instant::now();
        cached.schema.is_ok() || cached.fetched_at.elapsed() < NEGATIVE_CACHE_TTL
    }

    /// Returns the cached schema for `id`, or the reason it is unavailable.
    pub(super) fn schema(&self, id: &SchemaId) -> Result<Arc<Schema>, String> {
        match lock(&self.cache).get(id) {
            Some(cached) => cached.schema.clone(),
            None => Err("the message's schema has not been fetched".to_owned()),
        }
    }

    /// Returns the Kafka Connect types of the cached schema for `id`.
    pub(super) fn row_type(&self, id: &SchemaId) -> Option<Arc<ConnectRow>> {
        lock(&self.cache).get(id)?.row_type.clone()
    }

    /// Fetches and caches the schema for `id`.
    ///
    /// # Errors
    /// Fails if the request fails. A missing schema is not an error here; [`schema`](Self::schema)
    /// reports it.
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
        let response: Option<RegistrySchemaResponse> = self.get(&path).await?;
        let avro = response
            .as_ref()
            .filter(|response| matches!(response.schema_type.as_deref(), None | Some("AVRO")));
        let connect = avro.and_then(|response| avro_schema::to_connect(&response.schema));
        let row_type = connect.and_then(|connect| {
            ConnectRow::from_envelope(&connect).or_else(|| ConnectRow::from_struct(&connect))
        });
        let schema = match response {
            None => Err(format!("schema {name} was not found in the registry")),
            Some(response) => self
                .compile(response)
                .await?
                .map(Arc::new)
                .map_err(|error| format!("registry schema {name} {error}")),
        };
        let now = Instant::now();
        let mut cache = lock(&self.cache);
        if cache.len() >= CACHE_ENTRIES_MAX {
            // Evict the least recently used entry, which no message is being decoded with.
            let oldest = cache.iter().min_by_key(|(_, cached)| cached.last_used);
            let oldest = oldest.map(|(id, _)| id.clone());
            oldest.map(|id| cache.remove(&id));
        }
        cache.insert(
            id,
            SchemaCacheEntry {
                schema,
                row_type: row_type.map(Arc::new),
                fetched_at: now,
                last_used: now,
            },
        );
        Ok(())
    }

    /// Compiles a schema, fetching all schemas that it references.
    async fn compile(
        &self,
        response: RegistrySchemaResponse,
    ) -> Result<Result<Schema, String>, ConnectorError> {
        let kind = match response.schema_type.as_deref() {
            None | Some("AVRO") => SchemaKind::Avro,
            Some("JSON") => SchemaKind::Json,
            Some("PROTOBUF") => SchemaKind::Protobuf,
            Some(other) => return Ok(Err(format!("has the unsupported type `{other}`"))),
        };
        let mut references: Vec<ReferencedSchema> = Vec::new();
        let mut pending = response.references;
        while let Some(reference) = pending.pop() {
            let is_resolved = references
                .iter()
                .any(|resolved| resolved.name == reference.name);
            if is_resolved {
                continue;
            }
            if references.len() == SchemaDefinition::REFERENCES_MAX {
                let max = SchemaDefinition::REFERENCES_MAX;
                return Ok(Err(format!("references more than {max} other schemas")));
            }
            let version = reference.version.to_string();
            let path = ["subjects", &reference.subject, "versions", &version];
            let Some(dependency) = self.get::<RegistrySchemaResponse>(&path).await? else {
                let (subject, version) = (reference.subject, reference.version);
                return Ok(Err(format!(
                    "references version {version} of `{subject}`, which does not exist"
                )));
            };
            references.push(ReferencedSchema::new(reference.name, dependency.schema));
            pending.extend(dependency.references);
        }
        let definition = SchemaDefinition::new(kind, response.schema).with_references(references);
        Ok(Schema::compile(&definition).map_err(|error| error.message))
    }

    /// Registers a schema if it does not exist yet, and returns its ID.
    pub(super) async fn register(
        &self,
        subject: &str,
        definition: &SchemaDefinition,
    ) -> Result<u32, ConnectorError> {
        #[derive(Deserialize)]
        struct RegisterSchemaResponse {
            id: u32,
        }
        let kind = definition.kind.as_str().to_uppercase();
        let body = json!({"schema": definition.text, "schemaType": kind});
        let url = self.url(&["subjects", subject, "versions"]);
        let request = self
            .client()?
            .post(url)
            .header("content-type", "application/json");
        let response = self.send(request.body(body.to_string())).await?;
        match response {
            (status, text) if status.is_success() => {
                let registered = serde_json::from_str::<RegisterSchemaResponse>(&text);
                Ok(registered.map_err(|_| self.unexpected_response())?.id)
            }
            (status, text) => {
                let message = format!(
                    "the registry rejected the schema for `{subject}`: {}",
                    describe_error(status, &text)
                );
                // Nothing can be written until an operator fixes this.
                Err(ConnectorError::new(ErrorKind::Internal, message))
            }
        }
    }

    /// Sends a GET request. Returns `None` if the resource does not exist.
    async fn get<T: for<'a> Deserialize<'a>>(
        &self,
        path: &[&str],
    ) -> Result<Option<T>, ConnectorError> {
        let request = self.client()?.get(self.url(path));
        match self.send(request).await? {
            (StatusCode::NOT_FOUND, _) => Ok(None),
            (status, text) if status.is_success() => serde_json::from_str(&text)
                .map(Some)
                .map_err(|_| self.unexpected_response()),
            (status, text) => {
                let message = format!(
                    "the registry rejected the request: {}",
                    describe_error(status, &text)
                );
                Err(ConnectorError::new(ErrorKind::Internal, message))
            }
        }
    }

    fn unexpected_response(&self) -> ConnectorError {
        let url = &self.endpoint.url;
        let message =
            format!("unexpected response from `{url}`; check that it is a schema registry");
        ConnectorError::new(ErrorKind::Unavailable, message)
    }

    fn url(&self, path: &[&str]) -> Url {
        let mut url = self.endpoint.url.clone();
        if let Ok(mut segments) = url.path_segments_mut() {
            segments.pop_if_empty().extend(path);
        }
        url
    }

    fn client(&self) -> Result<Client, ConnectorError> {
        let mut guard = lock(&self.client);
        if let Some(client) = &*guard {
            return Ok(client.clone());
        }
        // Another part of the process may already have installed a provider.
        drop(rustls::crypto::ring::default_provider().install_default());
        let client = Client::builder()
            .user_agent(concat!("hermod/", env!("CARGO_PKG_VERSION")))
            .timeout(TIMEOUT)
            .redirect(reqwest::redirect::Policy::none())
            .build()
            .map_err(|error| {
                ConnectorError::new(ErrorKind::Internal, "cannot create the HTTP client")
                    .with_source(error.without_url())
            })?;
        Ok(guard.insert(client).clone())
    }

    /// Sends a request. Connection failures, authentication failures and transient statuses are
    /// returned as errors.
    async fn send(&self, request: RequestBuilder) -> Result<(StatusCode, String), ConnectorError> {
        let RegistryEndpoint {
            url,
            username,
            password,
        } = &self.endpoint;
        let unreachable = |error: reqwest::Error| {
            let message = format!("cannot reach the schema registry at `{url}`");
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
        let mut response = request.send().await.map_err(unreachable)?;
        let (status, mut text) = (response.status(), Vec::new());
        while let Some(chunk) = response.chunk().await.map_err(unreachable)? {
            text.extend_from_slice(&chunk);
            if text.len() > RESPONSE_BYTES_MAX {
                return Err(self.unexpected_response());
            }
        }
        let text = String::from_utf8_lossy(&text).into_owned();
        let kind = match status.as_u16() {
            401 | 403 => ErrorKind::ACTION_REQUIRED,
            408 | 425 | 429 | 500.. => ErrorKind::Unavailable,
            _ => return Ok((status, text)),
        };
        let message = format!(
            "the schema registry at `{url}` rejected the request: {}",
            describe_error(status, &text)
        );
        Err(ConnectorError::new(kind, message).denied())
    }
}

/// Formats the status and message of an error response.
fn describe_error(status: StatusCode, text: &str) -> String {
    let body = serde_json::from_str::<Value>(text).unwrap_or_default();
    let message = body["message"].as_str().unwrap_or_default();
    let message: String = message.chars().take(300).collect();
    format!("{status} {message}").trim().to_owned()
}
