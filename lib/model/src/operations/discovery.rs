//! Discovery of the datasets that a source or sink can access.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

/// A finding from a connector check, with a suggested fix.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
#[schemars(rename = "Finding")]
pub struct ConnectorFindingView {
    /// Severity: `note`, `warning`, or `fault` if the connector cannot run until it is fixed.
    pub weight: String,
    /// Description of the finding.
    pub text: String,
    /// The statement or setting that fixes it, ready to copy.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub mend: Option<String>,
}

/// A table, topic or file that can be read or written.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
#[schemars(rename = "Dataset")]
pub struct DiscoveredDataset {
    /// The containing namespace, or empty if there is none.
    pub schema: String,
    /// Dataset name.
    pub name: String,
    /// Dataset type, such as `table`, `view` or `topic`.
    pub kind: String,
    /// Estimated row count, if available without counting.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rows: Option<u64>,
    /// Estimated size, in bytes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bytes: Option<u64>,
    /// The columns, with fields such as `name`, `kind`, `key`, `nullable` and `native`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub columns: Vec<Value>,
    /// Findings to review before reading the dataset.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub findings: Vec<ConnectorFindingView>,
}

/// The datasets that a source or sink can access.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
#[schemars(rename = "Discovery")]
pub struct DiscoveryResponse {
    /// All datasets visible to the configured account.
    pub datasets: Vec<DiscoveredDataset>,
    /// Sample messages from the requested dataset, as the source would produce them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub sample: Vec<Value>,
}

impl DiscoveryResponse {
    /// Creates a response.
    pub fn new(datasets: Vec<DiscoveredDataset>, sample: Vec<Value>) -> Self {
        Self { datasets, sample }
    }

    /// Trims the response, which may list thousands of datasets. Keeps only the `named` dataset if
    /// one is given, and otherwise drops all column details.
    #[must_use]
    pub fn brief(mut self, named: Option<&str>) -> Self {
        if let Some(named) = named {
            self.datasets.retain(|dataset| dataset.has_name(named));
        } else {
            for dataset in &mut self.datasets {
                dataset.columns.clear();
            }
        }
        self
    }
}

impl DiscoveredDataset {
    /// Returns whether `name`, either `schema.name` or unqualified, refers to this dataset.
    pub fn has_name(&self, name: &str) -> bool {
        self.name == name || format!("{}.{}", self.schema, self.name) == name
    }
}

/// A request for sample messages from a dataset.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct DatasetSampleRequest {
    /// `schema.name`, or an unqualified name.
    pub dataset: String,
    /// Maximum number of messages.
    pub messages: usize,
}

impl DatasetSampleRequest {
    /// Creates a request for up to `messages` messages from `dataset`.
    pub fn new(dataset: String, messages: usize) -> Self {
        Self { dataset, messages }
    }
}

impl From<hermod_sdk::PreflightFinding> for ConnectorFindingView {
    fn from(finding: hermod_sdk::PreflightFinding) -> Self {
        Self {
            weight: json!(finding.weight)
                .as_str()
                .unwrap_or_default()
                .to_owned(),
            text: finding.text,
            mend: finding.mend,
        }
    }
}

impl From<hermod_sdk::Dataset> for DiscoveredDataset {
    fn from(dataset: hermod_sdk::Dataset) -> Self {
        let columns = dataset.shape.map(|row_schema| json!(row_schema.columns()));
        let columns = match columns {
            Some(Value::Array(columns)) => columns,
            _ => Vec::new(),
        };
        Self {
            schema: dataset.schema.to_string(),
            name: dataset.name.to_string(),
            kind: dataset.kind.to_string(),
            rows: dataset.rows,
            bytes: dataset.bytes,
            columns,
            findings: dataset
                .findings
                .into_iter()
                .map(ConnectorFindingView::from)
                .collect(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn dataset(schema: &str, name: &str) -> DiscoveredDataset {
        let source = hermod_sdk::Dataset::new("table", schema, name);
        let mut dataset = DiscoveredDataset::from(source);
        dataset.columns = vec![json!({"name": "id"})];
        dataset
    }

    #[test]
    fn brief_keeps_columns_only_for_named_dataset() {
        let response = DiscoveryResponse {
            datasets: vec![dataset("public", "orders"), dataset("crm", "people")],
            sample: Vec::new(),
        };
        let summary = response.clone().brief(None);
        assert!(
            summary
                .datasets
                .iter()
                .all(|single| single.columns.is_empty())
        );
        assert_eq!(summary.datasets.len(), 2);
        let single = response.brief(Some("crm.people"));
        assert_eq!(single.datasets, [dataset("crm", "people")]);
    }
}
