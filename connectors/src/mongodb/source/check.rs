//! What people should know of a collection before it is read.

use bson::{RawDocumentBuf, rawdoc};
use hermod_sdk::{ConnectorError, Finding, Message, Weight};

use super::{
    config::{MongodbImages, MongodbSourceConfig},
    event::Maker,
};
use crate::mongodb::{failure::number, link::Link};

const HOUR_S: u32 = 3600;

/// Says what to know of the collection and of the server's history.
pub(super) async fn of(config: &MongodbSourceConfig) -> Result<Vec<Finding>, ConnectorError> {
    let mut link = Link::open(&config.server.way()?).await?;
    let mut findings = Vec::new();
    if link.about.set.is_none() && !link.about.is_router {
        let text = "the server stands alone, and only replica sets have a history of changes";
        let finding = Finding::new(Weight::Fault, text);
        findings.push(finding.with_mend("`replSetName` in its settings, then rs.initiate()"));
    }
    findings.extend(history(&mut link).await);
    let name = &config.collection;
    let about = link.collection(name).await.unwrap_or_default();
    let Some(about) = about else {
        let text = format!("there is no collection `{name}` yet; it is waited for");
        findings.push(Finding::new(Weight::Note, text));
        return Ok(findings);
    };
    let options = about.get_document("options").ok();
    let images = options.and_then(|options| {
        let images = options.get_document("changeStreamPreAndPostImages").ok()?;
        number(images, "enabled")
    });
    if config.images == MongodbImages::Recorded && images != Some(1) {
        let text = format!("`{name}` does not record how documents were before and after a change");
        let mend = format!(
            "db.runCommand({{collMod: \"{name}\", changeStreamPreAndPostImages: {{enabled: true}}}})"
        );
        findings.push(Finding::new(Weight::Fault, text).with_mend(mend));
    }
    Ok(findings)
}

/// Says how far the history goes back, where the user may know it.
async fn history(link: &mut Link) -> Option<Finding> {
    let mut end = async |order: i32| {
        let question = rawdoc! {
            "find": "oplog.rs",
            "sort": {"$natural": order},
            "limit": 1,
            "singleBatch": true,
            "projection": {"ts": 1},
        };
        let answer = link.ask_of("local", question, None).await.ok()?;
        let documents = answer.get_document("cursor").ok()?;
        let first = documents
            .get_array("firstBatch")
            .ok()?
            .get_document(0)
            .ok()?;
        Some(first.get_timestamp("ts").ok()?.time)
    };
    let (first, last) = (end(1).await?, end(-1).await?);
    let hours = last.saturating_sub(first) / HOUR_S;
    let text = format!(
        "the history of changes reaches back {hours} hours: after a longer stop the collection has to be copied anew"
    );
    let weight = if hours < 24 {
        Weight::Warning
    } else {
        Weight::Note
    };
    Some(Finding::new(weight, text))
}

/// Returns a few documents as they would be copied.
pub(super) async fn sample(
    config: &MongodbSourceConfig,
    collection: &str,
    messages: usize,
) -> Result<Vec<Message>, ConnectorError> {
    let mut link = Link::open(&config.server.way()?).await?;
    let most = i64::try_from(messages).unwrap_or(i64::MAX);
    let question = rawdoc! {"find": collection, "limit": most};
    let found: Vec<RawDocumentBuf> = link
        .documents(collection, question, "reading a sample")
        .await?;
    let mut maker = Maker::new(config.extended_json);
    let origin = (&*link.database, collection);
    Ok(found
        .iter()
        .map(|document| maker.copied(origin, document))
        .collect())
}
