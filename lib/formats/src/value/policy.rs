//! What becomes of a value that its column cannot hold.

use std::sync::Arc;

use hermod_sdk::{ColumnKind, scan::ValueReplacement};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{
    domain::Domain,
    exact::{self, ExactValue},
    misfit::Misfit,
    source::{Conversion, SourceType, SourceValue},
};

/// What to do with a value that its column cannot hold, even when widened.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum UnsupportedValuePolicy {
    /// Reject the row, naming the column.
    #[default]
    Reject,
    /// Write NULL instead.
    SetNull,
    /// Round a value that has too many digits, and write NULL for any other.
    Coerce,
    /// Like `coerce`, but remove NUL characters from text that cannot have them.
    DropNul,
}

/// What is written in place of a value.
#[derive(Clone, Debug, PartialEq)]
pub enum Replacement<'a> {
    /// NULL.
    Null,
    /// The nearest value that the column holds.
    Rounded(ExactValue<'a>),
}

impl Replacement<'_> {
    /// Completes "the value was".
    pub fn outcome(&self) -> &'static str {
        match self {
            Self::Null => "replaced with NULL",
            Self::Rounded(_) => "rounded",
        }
    }
}

impl Domain {
    /// Returns what replaces a value that was not admitted, unless its row is to be rejected.
    pub fn replace<'a>(
        &self,
        json: &'a str,
        source: SourceType,
        policy: UnsupportedValuePolicy,
    ) -> Option<Replacement<'a>> {
        match policy {
            UnsupportedValuePolicy::Reject => None,
            UnsupportedValuePolicy::SetNull => Some(Replacement::Null),
            UnsupportedValuePolicy::DropNul
                if self.admit(SourceValue::Json(json), source) == Err(Misfit::Nul) =>
            {
                Some(self.without_nul(json, source))
            }
            UnsupportedValuePolicy::Coerce | UnsupportedValuePolicy::DropNul => {
                let rounded = self.admit(
                    SourceValue::Json(json),
                    source.with_conversion(Conversion::Rounding),
                );
                Some(rounded.map_or(Replacement::Null, Replacement::Rounded))
            }
        }
    }

    fn without_nul(&self, json: &str, source: SourceType) -> Replacement<'static> {
        // An escaped backslash does not begin another escape.
        let parts: Vec<_> = json
            .split(r"\\")
            .map(|part| part.replace(r"\u0000", ""))
            .collect();
        match self.admit(SourceValue::Json(&parts.join(r"\\")), source) {
            Ok(ExactValue::Text(text)) => {
                Replacement::Rounded(ExactValue::Text(text.into_owned().into()))
            }
            _ => Replacement::Null,
        }
    }

    /// Returns the JSON text that replaces a value, or `None` if it is admitted or rejected.
    pub fn replace_json(
        &self,
        json: &str,
        source: SourceType,
        policy: UnsupportedValuePolicy,
    ) -> Option<String> {
        self.admit(SourceValue::Json(json), source).err()?;
        Some(match self.replace(json, source, policy)? {
            Replacement::Null => "null".to_owned(),
            Replacement::Rounded(value) if matches!(self, Self::Json { .. }) => value.text().into(),
            Replacement::Rounded(value) if source.kind == Some(ColumnKind::DateTime) => {
                exact::json(Some(&value)).replace('Z', "")
            }
            Replacement::Rounded(value) => exact::json(Some(&value)),
        })
    }

    /// Returns the function that tells a verification which replacements to expect, if any.
    pub fn replacements(
        &self,
        source: SourceType,
        policy: UnsupportedValuePolicy,
    ) -> Option<ValueReplacement> {
        if policy == UnsupportedValuePolicy::Reject {
            return None;
        }

        let domain = self.clone();
        Some(Arc::new(move |json| {
            let replacement = domain.replace_json(json, source, policy)?;
            Some(if replacement == "null" {
                String::new()
            } else {
                replacement
            })
        }))
    }
}
