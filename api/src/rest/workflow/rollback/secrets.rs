//! Decides which stored secrets a restored source, sink or connection may keep (I10).

use hermod_model::document::ConnectorRef;
use hermod_storage::internal::ConnectorSnapshot;
use serde_json::{Map, Value};

use crate::{
    http::problem::HttpProblem,
    rest::{
        connector_kind::config_schema,
        context::ApiContext,
        dto::RollbackSecret,
        secret::{self, SecretDestination},
        workflow::version::{config_pointer, direction_of, secret_name},
    },
};

/// The options that name the account of a secret next to them.
const ACCOUNT_OPTIONS: [&str; 4] = ["user", "username", "client_id", "access_key"];

/// How the stored secret relates to the one that a version ran with.
#[derive(Clone, PartialEq, Eq)]
pub(super) enum SecretState {
    /// It is the same one.
    Same,
    /// It was replaced, for the same address.
    Replaced,
    /// The two are not encrypted with the same key, so they cannot be compared.
    Incomparable,
    /// There is none.
    Missing,
    /// It was entered for another address. The named option differs.
    Redirected(String),
    /// It may have been replaced along with the named option, which says whose secret it is.
    OtherAccount(&'static str),
}

/// A secret of a source, sink or connection in a version.
pub(super) struct VersionSecret {
    /// Its name in a request.
    pub(super) name: String,
    /// Its location in the document.
    pub(super) pointer: String,
    pub(super) state: SecretState,
}

/// The secrets of a source, sink or connection in a version, compared with the stored ones.
pub(super) struct SecretComparison {
    pub(super) secrets: Vec<VersionSecret>,
    /// Whether the version has another address than the stored object.
    pub(super) changes_address: bool,
}

impl VersionSecret {
    /// Returns whether the object cannot be restored unless the secret is entered again.
    pub(super) fn is_required(&self) -> bool {
        matches!(
            self.state,
            SecretState::Missing | SecretState::Redirected(_) | SecretState::OtherAccount(_)
        )
    }

    /// Describes the secret for a caller who could enter it, unless the stored one is the same.
    pub(super) fn view(&self, version: u64) -> Option<RollbackSecret> {
        let option = config_pointer(&self.pointer)
            .trim_start_matches('/')
            .replace('/', ".");
        let reason = match &self.state {
            SecretState::Same => return None,
            SecretState::Replaced => format!("it was replaced after version {version}"),
            SecretState::Incomparable => format!(
                "it may have been replaced, which cannot be checked because it was encrypted \
                 anew after version {version}"
            ),
            SecretState::Missing => "it is no longer stored".to_owned(),
            SecretState::OtherAccount(key) => {
                format!(
                    "version {version} has another `{key}`, and the stored secret may not be theirs"
                )
            }
            SecretState::Redirected(key) if *key == option => {
                format!("it holds the address, and was replaced after version {version}")
            }
            SecretState::Redirected(key) => format!(
                "version {version} has another `{key}`, and a stored secret is sent only to the \
                 destination it was saved for"
            ),
        };

        Some(RollbackSecret {
            name: self.name.clone(),
            option,
            required: self.is_required(),
            reason,
        })
    }
}

/// Compares a version's secrets with those of the stored object.
///
/// `connection_moves` says whether the rollback changes the address of its named connection.
pub(super) fn compare(
    context: &ApiContext,
    target: &ConnectorSnapshot,
    stored: Option<&Map<String, Value>>,
    connection_moves: bool,
) -> Result<SecretComparison, HttpProblem> {
    // Secrets are never carried over to another type of connector.
    let wanted = ConnectorRef::from(&target.document);
    let stored = stored.filter(|stored| ConnectorRef::from(*stored).kind() == wanted.kind());
    let mut secrets = compare_marks(context, target, stored);
    let Some(stored) = stored else {
        return Ok(SecretComparison {
            secrets,
            changes_address: true,
        });
    };

    let uses_other_connection = connection_moves
        || ConnectorRef::from(stored).connection_value() != wanted.connection_value();
    let stored = Value::Object(stored.clone());
    let restored = with_unchanged_secrets(target, &stored, &secrets);
    let before = destination(context, target, &stored)?;
    let after = destination(context, target, &restored)?;

    for secret in &mut secrets {
        if matches!(
            secret.state,
            SecretState::Replaced | SecretState::Incomparable
        ) && let Some(key) = changed_account(&stored, &restored, &secret.pointer)
        {
            secret.state = SecretState::OtherAccount(key);
        }

        let changed_key = after
            .changed_key(&before, config_pointer(&secret.pointer))
            .or_else(|| uses_other_connection.then(|| "connection".to_owned()));
        if let Some(key) = changed_key
            && secret.state != SecretState::Missing
        {
            secret.state = SecretState::Redirected(key);
        }
    }
    Ok(SecretComparison {
        secrets,
        changes_address: after != before,
    })
}

fn changed_account(stored: &Value, restored: &Value, secret: &str) -> Option<&'static str> {
    let (parent, _) = secret.rsplit_once('/')?;
    ACCOUNT_OPTIONS.into_iter().find(|option| {
        let pointer = format!("{parent}/{option}");
        stored.pointer(&pointer) != restored.pointer(&pointer)
    })
}

fn compare_marks(
    context: &ApiContext,
    target: &ConnectorSnapshot,
    stored: Option<&Map<String, Value>>,
) -> Vec<VersionSecret> {
    let current = ConnectorSnapshot::new(
        &context.registry,
        &target.key(),
        stored.unwrap_or(&Map::new()),
    );
    let document = Value::Object(current.document);

    let mut secrets = Vec::new();
    for (pointer, mark) in &target.secrets {
        let state = match current.secrets.get(pointer) {
            Some(stored) if stored == mark => SecretState::Same,
            Some(stored) if stored.key != mark.key => SecretState::Incomparable,
            _ if document.pointer(pointer).is_none_or(Value::is_null) => SecretState::Missing,
            _ => SecretState::Replaced,
        };
        secrets.push(VersionSecret {
            name: secret_name(target, pointer),
            pointer: pointer.clone(),
            state,
        });
    }
    secrets
}

/// Fills in the secrets that are not known to have changed. The others remain placeholders, so one
/// that holds the address, such as a connection string, makes the destination differ.
fn with_unchanged_secrets(
    target: &ConnectorSnapshot,
    stored: &Value,
    secrets: &[VersionSecret],
) -> Value {
    let mut document = Value::Object(target.document.clone());
    for secret in secrets {
        if matches!(secret.state, SecretState::Same | SecretState::Incomparable)
            && let Some(place) = document.pointer_mut(&secret.pointer)
            && let Some(value) = stored.pointer(&secret.pointer)
        {
            place.clone_from(value);
        }
    }
    document
}

fn destination(
    context: &ApiContext,
    target: &ConnectorSnapshot,
    document: &Value,
) -> Result<SecretDestination, HttpProblem> {
    let schema = config_schema(context, direction_of(target), &target.document);
    let config = secret::decrypt_all(
        &*context.platform.secrets,
        &target.key(),
        ConnectorRef::from(document).config(),
    )?;
    Ok(SecretDestination::from_config(&config, schema))
}
