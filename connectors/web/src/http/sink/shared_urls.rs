//! Notices if the rows of several tables replace each other under the same URLs (I12).

use hermod_connectors_kit::{
    shared_targets::SharedTargets, text::interpolation::MessageTextTemplate,
};
use hermod_sdk::{Batch, Message, TableNotice, Text};

use super::config::{HttpMethod, HttpOptions};

pub(super) struct SharedUrls {
    /// The URL, the path and the headers, which together can name a table.
    address: String,
    targets: SharedTargets,
}

impl SharedUrls {
    /// Returns `None` unless the sink keeps a document for each row under a URL of its own.
    pub(super) fn new(options: &HttpOptions) -> Option<Self> {
        let mut address = options.requests.url.clone();
        address.extend(options.path.as_deref());
        address.extend(
            options
                .on_delete
                .iter()
                .filter_map(|route| route.path.as_deref()),
        );

        let replaces = options.on_delete.is_some() || options.requests.method == HttpMethod::Put;
        if !replaces || !MessageTextTemplate::lenient(&address).names_row() {
            return None;
        }

        address.extend(
            options
                .requests
                .headers
                .values()
                .filter_map(|value| value.literal()),
        );
        Some(Self {
            address,
            targets: SharedTargets::new(options.merge_tables),
        })
    }

    pub(super) fn check(&mut self, batch: &Batch) -> Vec<TableNotice> {
        // I10: the URL may hold a token.
        self.targets.check_with(
            batch,
            |row| Some(for_table(&self.address, row)),
            |_| "the same URL".to_owned(),
            "`url` or `path`",
        );
        std::mem::take(&mut self.targets.notices)
    }
}

fn for_table(address: &str, row: &Message) -> Text {
    address
        .replace("{database}", &row.database)
        .replace("{schema}", &row.schema)
        .replace("{table}", &row.table)
        .into()
}
