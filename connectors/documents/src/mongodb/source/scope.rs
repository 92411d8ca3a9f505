//! Which collections and documents the source captures.

use hermod_sdk::{
    ConnectorError, Dataset, ErrorKind, fingerprint,
    internal::{DatasetName, InputPattern},
};
use regex::Regex;
use serde::{Deserialize, Serialize};

use super::config::MongodbSourceConfig;
use crate::mongodb::{ORIGINS_COLLECTION, client::MongodbClient};

/// Collections that the server manages. It builds the result of `$out`, `mapReduce` and similar
/// commands in a temporary collection, which it then renames.
const INTERNAL: [&str; 7] = [
    "system.*",
    "enxcol_.*",
    "tmp.agg_out.*",
    "tmp.mr.*",
    "tmp*.renameCollection*",
    "tmp*.convertToCapped.*",
    ORIGINS_COLLECTION,
];

pub(crate) const TIME_SERIES_REASON: &str =
    "the source cannot read time series collections. Add it to `exclude_collections`";

/// The settings that determine what is captured. They are stored in the position, so that a change
/// to them is noticed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ScopeSettings {
    /// The only collection. Its name is not a pattern.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub(crate) collection: String,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    include: Vec<String>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    exclude: Vec<String>,
    /// A hash of the filter.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) filter: Option<u64>,
}

impl ScopeSettings {
    pub(crate) fn of(config: &MongodbSourceConfig) -> Self {
        let filter = config.filter.as_ref();
        let filter = filter.and_then(|filter| serde_json::to_vec(filter).ok());
        Self {
            collection: config.collection.clone(),
            include: config.collections.clone(),
            exclude: config.exclude_collections.clone(),
            filter: filter.map(|filter| fingerprint(&filter)),
        }
    }

    pub(crate) fn pattern_count(&self) -> usize {
        self.include.len() + self.exclude.len()
    }
}

/// Matches the names of the captured collections.
#[derive(Clone, Debug)]
pub(crate) struct CollectionScope {
    pub(crate) settings: ScopeSettings,
    /// Both expressions mean the same to the server.
    pub(crate) include: Regex,
    pub(crate) exclude: Regex,
}

fn any_of<'a>(patterns: impl Iterator<Item = &'a str>) -> Result<Regex, ConnectorError> {
    let expression = |pattern: &str| {
        let parts: Vec<String> = pattern.split('*').map(regex::escape).collect();
        parts.join(".*")
    };
    let alternatives: Vec<String> = patterns.map(expression).collect();
    Regex::new(&format!(r"(?s)^(?:{})\z", alternatives.join("|"))).map_err(|error| {
        let message = "the list of collections is too long. Use patterns with `*`";
        ConnectorError::new(ErrorKind::ACTION_REQUIRED, message).with_source(error)
    })
}

impl InputPattern for CollectionScope {
    fn selects(&self, collection: &DatasetName) -> bool {
        self.contains(&collection.name) && self.named().all(|name| *name != *collection.name)
    }

    fn reported_table(&self, qualified: &str) -> Option<DatasetName> {
        // The name of a database has no dots.
        Some(DatasetName::new(qualified.split_once('.')?.1))
    }

    fn option(&self) -> &'static str {
        "exclude_collections"
    }
}

impl CollectionScope {
    pub(crate) fn new(settings: ScopeSettings) -> Result<Self, ConnectorError> {
        let all = settings.include.is_empty().then_some("*");
        let include = settings.include.iter().map(String::as_str);
        let exclude = settings.exclude.iter().map(String::as_str);
        Ok(Self {
            include: any_of(include.chain(all))?,
            exclude: any_of(exclude.chain(INTERNAL))?,
            settings,
        })
    }

    /// Returns the collection, if the source watches one instead of its database.
    pub(crate) fn single(&self) -> Option<&str> {
        Some(&*self.settings.collection).filter(|name| !name.is_empty())
    }

    pub(crate) fn contains(&self, name: &str) -> bool {
        match self.single() {
            Some(single) => name == single,
            None => self.include.is_match(name) && !self.exclude.is_match(name),
        }
    }

    /// Returns the collections that are configured by their whole name.
    pub(crate) fn named(&self) -> impl Iterator<Item = &str> {
        let listed = self.settings.include.iter().map(String::as_str);
        let listed = listed.filter(|name| !name.contains('*') && self.contains(name));
        self.single().into_iter().chain(listed)
    }

    /// Lists the captured collections by name. Those that are named in full need not exist.
    pub(crate) async fn list(&self, client: &MongodbClient) -> Result<Vec<String>, ConnectorError> {
        let mut names: Vec<String> = self.named().map(str::to_owned).collect();
        if self.single().is_none() {
            // Views and time series have no change streams.
            let datasets = client.list_collections().await?.into_iter();
            let datasets = datasets.filter(|dataset| dataset.kind == "collection");
            let listed = datasets.map(|dataset| dataset.name.to_string());
            names.extend(listed.filter(|name| self.contains(name)));
        }
        names.sort();
        names.dedup();
        Ok(names)
    }

    /// Lists the time series collections that a pattern matches.
    pub(crate) async fn list_time_series(
        &self,
        client: &MongodbClient,
    ) -> Result<Vec<Dataset>, ConnectorError> {
        if self.single().is_some() {
            return Ok(Vec::new());
        }

        let mut datasets = client.list_collections().await?;
        datasets.retain(|dataset| {
            dataset.kind == "timeseries"
                && self.contains(&dataset.name)
                && self.named().all(|name| *name != *dataset.name)
        });
        Ok(datasets)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_the_star_is_special_and_internal_collections_are_left_out() {
        let captured = |settings| {
            let scope = CollectionScope::new(serde_json::from_value(settings).unwrap()).unwrap();
            let names = [
                "a.b",
                "aXb",
                "a*",
                "log_1",
                "log_2",
                "tmp.agg_out.7f",
                "system.views",
            ];
            names.into_iter().filter(move |name| scope.contains(name))
        };
        assert!(captured(json!({})).eq(["a.b", "aXb", "a*", "log_1", "log_2"]));
        assert!(captured(json!({"collection": "a*"})).eq(["a*"]));
        let patterns = json!({"include": ["a.b", "log_*"], "exclude": ["*2"]});
        assert!(captured(patterns).eq(["a.b", "log_1"]));
    }
}
