//! The secrets of the sources and sinks in a draft (I10).
//!
//! They are encrypted, masked and bound to their destination like saved ones. A draft has two
//! placeholders: `{"$secret": "set"}` for a secret that the draft holds, and `{"$secret": "saved"}`
//! for that of the saved source or sink, which is never copied into the draft.

use hermod_model::document::ConnectorRef;
use hermod_storage::ObjectKey;
use serde_json::{Map, Value};

use super::{
    PLACEHOLDER, PrepareSecretsError, SEALED, SecretDestination, carry_over_all, config_error,
    contains_sealed, decrypt_all, expand_pairs, is_reference, is_same_item, mask_sealed, masked,
    remove_null_secrets, schema, single_field,
};
use crate::platform::{ConnectorDirection, PlatformError, PlatformServices};

/// The secrets in one of a stored draft's lists of connectors.
pub(crate) struct DraftSecrets<'a> {
    pub(crate) platform: &'a PlatformServices,
    /// The draft's key.
    pub(crate) owner: &'a ObjectKey,
    pub(crate) direction: ConnectorDirection,
    /// The list as it is stored.
    pub(crate) stored: &'a [Value],
}

impl DraftSecrets<'_> {
    /// Completes a connector with the secrets that it omits, and removes those that are `null`.
    pub(crate) fn keep_omitted(&self, connector: &mut Map<String, Value>) {
        let kind = ConnectorRef::from(&*connector).kind().to_owned();
        let mut stored = self.stored_config(connector).clone();
        let Some(config) = ConnectorRef::config_mut(connector) else {
            return;
        };

        // I10: as placeholders, they are kept only for the same destination.
        mask_sealed(&mut stored);
        expand_pairs(
            self.platform.connectors.connectors(),
            self.direction,
            &kind,
            config,
        );
        carry_over_all(config, &stored, &self.pointers(&kind, &stored));
        let pointers = self.pointers(&kind, config);
        remove_null_secrets(config, &pointers);
    }

    /// Encrypts a connector's secrets for the next version of the draft.
    ///
    /// A draft is saved whatever it lacks, so a placeholder without a secret is not an error here.
    pub(crate) fn seal(
        &self,
        connector: &mut Map<String, Value>,
    ) -> Result<(), PrepareSecretsError> {
        let kind = ConnectorRef::from(&*connector).kind().to_owned();
        let stored = self.stored_config(connector);
        let Some(config) = ConnectorRef::config_mut(connector) else {
            return Ok(());
        };
        if contains_sealed(config) {
            let message = "contains the reserved key `$sealed`, which cannot be used in documents";
            return Err(PrepareSecretsError::Invalid(vec![config_error(
                "", message,
            )]));
        }

        self.fill_in(&kind, config, stored)?;
        for pointer in self.pointers(&kind, config) {
            if let Some(value) = config.pointer_mut(&pointer)
                && !value.is_null()
                && !is_reference(value)
                && !is_placeholder(value, "set")
                && !is_placeholder(value, "saved")
            {
                *value = self.platform.secrets.encrypt(self.owner, value)?;
            }
        }
        Ok(())
    }

    /// Puts the draft's secrets into a connector in plain text, as if they had just been entered.
    pub(crate) fn restore(
        &self,
        connector: &mut Map<String, Value>,
    ) -> Result<(), PrepareSecretsError> {
        let kind = ConnectorRef::from(&*connector).kind().to_owned();
        let stored = self.stored_config(connector);
        let Some(config) = ConnectorRef::config_mut(connector) else {
            return Ok(());
        };

        self.fill_in(&kind, config, stored)?;
        let message =
            "enter it again: a stored secret is sent only to the address it was entered for";
        let errors: Vec<_> = self
            .pointers(&kind, config)
            .iter()
            .filter(|pointer| has_placeholder(config, pointer, "set"))
            .map(|pointer| config_error(pointer, message))
            .collect();
        if errors.is_empty() {
            Ok(())
        } else {
            Err(PrepareSecretsError::Invalid(errors))
        }
    }

    /// Returns a connector for display.
    pub(crate) fn mask(&self, connector: &Map<String, Value>) -> Value {
        let mut shown = Value::Object(masked(
            &*self.platform.connectors,
            self.direction,
            connector,
        ));
        let Some(config) = ConnectorRef::from(connector).config_value() else {
            return shown;
        };

        for pointer in self.pointers(ConnectorRef::from(connector).kind(), config) {
            if has_placeholder(config, &pointer, "saved")
                && let Some(state) = shown.pointer_mut(&format!("/config{pointer}/{PLACEHOLDER}"))
            {
                *state = "saved".into();
            }
        }
        shown
    }

    fn stored_config(&self, connector: &Map<String, Value>) -> &Value {
        let connector = ConnectorRef::from(connector);
        self.stored
            .iter()
            .map(ConnectorRef::from)
            .find(|stored| {
                stored.id_value() == connector.id_value() && stored.kind() == connector.kind()
            })
            .unwrap_or_default()
            .config()
    }

    fn pointers(&self, kind: &str, config: &Value) -> Vec<String> {
        self.platform
            .connectors
            .secret_pointers(self.direction, kind, config)
    }

    /// Replaces placeholders with the stored secrets whose destination has not changed.
    fn fill_in(&self, kind: &str, config: &mut Value, stored: &Value) -> Result<(), PlatformError> {
        let connectors = &*self.platform.connectors;
        expand_pairs(connectors.connectors(), self.direction, kind, config);
        let pointers = self.pointers(kind, stored);
        let requested: Vec<_> = pointers
            .iter()
            .filter(|pointer| {
                has_placeholder(config, pointer, "set")
                    && stored.pointer(&format!("{pointer}/{SEALED}")).is_some()
                    && is_same_item(config, stored, pointer, &pointers)
            })
            .collect();
        if requested.is_empty() {
            return Ok(());
        }

        // A secret can be part of the destination, as a connection string is.
        let decrypted = decrypt_all(&*self.platform.secrets, self.owner, stored)?;
        let mut complete = config.clone();
        for pointer in &requested {
            copy(&decrypted, &mut complete, pointer);
        }

        let schema = schema(connectors.connectors(), self.direction, kind);
        let before = SecretDestination::from_config(&decrypted, schema);
        let after = SecretDestination::from_config(&complete, schema);
        for pointer in requested {
            if after.changed_key(&before, pointer).is_none() {
                copy(&decrypted, config, pointer);
            }
        }
        Ok(())
    }
}

fn is_placeholder(value: &Value, state: &str) -> bool {
    single_field(value, PLACEHOLDER).is_some_and(|found| found == state)
}

fn has_placeholder(config: &Value, pointer: &str, state: &str) -> bool {
    config
        .pointer(pointer)
        .is_some_and(|value| is_placeholder(value, state))
}

fn copy(from: &Value, to: &mut Value, pointer: &str) {
    if let (Some(source), Some(target)) = (from.pointer(pointer), to.pointer_mut(pointer)) {
        target.clone_from(source);
    }
}
