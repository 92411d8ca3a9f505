//! The alert rules that are in effect.

use hermod_alerts::{AlertRules, RULES_SETTING};
use hermod_storage::{
    ObjectKind,
    registry::{self, MetadataRegistry},
};

/// Loads the alert rules. An unparsable setting must have bypassed the API, and falls back to the
/// defaults.
pub(crate) async fn load(
    registry: &MetadataRegistry,
) -> Result<AlertRules, registry::RegistryError> {
    let setting = registry.find(ObjectKind::Setting, RULES_SETTING).await?;
    let value = setting.and_then(|setting| setting.setting().cloned());
    let rules = value.map(|value| AlertRules::read(&value));
    Ok(rules.and_then(Result::ok).unwrap_or_default())
}
