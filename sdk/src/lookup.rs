//! Enrichment lookups: fetching records by key from an external system as messages pass through a
//! workflow.

use std::collections::BTreeMap;

use async_trait::async_trait;
use serde_json::Value;

use crate::{ConfigProblems, ConnectorError};

/// Describes a lookup, apart from the keys.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct LookupQuery {
    /// Names of the columns or fields to match, one for each value of a key.
    pub by: Vec<String>,
    /// For databases, a statement with the placeholders `$1`, `$2`, … for the values of a key.
    pub query: Option<String>,
    /// For web services, a path appended to the URL, with the placeholders `{1}`, `{2}`, … for the
    /// values of a key.
    pub path: Option<String>,
    /// For web services, the request's method, which may be a placeholder.
    pub method: Option<String>,
    /// For web services, further headers, whose values may have placeholders.
    pub headers: BTreeMap<String, String>,
    /// For web services, the request's JSON body, whose strings may have placeholders.
    pub body: Option<Value>,
}

impl LookupQuery {
    /// Creates a lookup that matches on these columns or fields.
    pub fn by(names: impl IntoIterator<Item = impl Into<String>>) -> Self {
        Self {
            by: names.into_iter().map(Into::into).collect(),
            ..Self::default()
        }
    }

    /// Sets the SQL statement.
    #[must_use]
    pub fn with_query(mut self, query: impl Into<String>) -> Self {
        self.query = Some(query.into());
        self
    }

    /// Sets the URL path.
    #[must_use]
    pub fn with_path(mut self, path: impl Into<String>) -> Self {
        self.path = Some(path.into());
        self
    }
}

/// The result of looking up one key.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub enum LookupResult {
    /// The matching row, record or document.
    Found(Value),
    /// No match.
    Nothing,
    /// The key is invalid. Holds the reason, which must not include the key.
    Refused(String),
}

/// Executes a prepared lookup.
#[async_trait]
pub trait Lookup: Send + Sync {
    /// Returns the result for each key, in the same order. A key has one value for each of the
    /// query's names or placeholders; values are strings, numbers or booleans, except that a value
    /// in the query's `body` may be any JSON.
    ///
    /// # Errors
    /// After an error with the policy `Pause`, the same keys are retried indefinitely. An error
    /// with the policy `DeadLetter` means that none of these keys can be looked up.
    ///
    /// # Cancel safety
    /// Dropping the future leaves no state behind that could affect a later call.
    async fn find(&self, keys: &[Vec<Value>]) -> Result<Vec<LookupResult>, ConnectorError>;

    /// Returns whether each key needs a request of its own. The engine then passes one key per
    /// call, makes many calls at once, and retries each key separately.
    fn requests_each_key(&self) -> bool {
        false
    }

    /// Returns whether numbers in the text of the results so far use a decimal comma, if known.
    fn decimal_comma(&self) -> Option<bool> {
        None
    }
}

/// Returns the validation error for a connector type that does not support lookups.
pub(crate) fn lookup_unsupported(kind: &str) -> ConfigProblems {
    let mut problems = ConfigProblems::default();
    let message = format!("`{kind}` does not support lookups. Use `file`, `http` or `sql_query`");
    problems.add("/source", message);
    problems
}
