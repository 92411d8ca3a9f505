//! Preflight checks for the target collection.

use bson::{
    raw::{RawBsonRef, RawDocument},
    rawdoc,
};
use hermod_sdk::{ConnectorError, ErrorKind, FindingSeverity, PreflightFinding};

use super::{
    change::MongodbDocumentMapper,
    config::{MongodbIdType, MongodbSinkConfig},
    origins::read_origins,
};
use crate::mongodb::{client::MongodbClient, error::get_number};

/// Number of documents to sample.
const SAMPLE_SIZE: i32 = 20;

/// Checks the target.
pub(crate) async fn run(
    config: &MongodbSinkConfig,
) -> Result<Vec<PreflightFinding>, ConnectorError> {
    let client = config.connect().await?;
    let mut findings = check_server(&client).await;
    let mapper = MongodbDocumentMapper::from_config(config);
    let mapper = mapper.map_err(|message| ConnectorError::new(ErrorKind::Internal, message))?;
    let Some(name) = mapper.collection.fixed() else {
        // The collection names depend on the messages.
        return Ok(findings);
    };
    match client.collection(name).await {
        Ok(Some(info)) => findings.extend(check_collection(name, &info)),
        Ok(None) => {
            let text = format!(
                "the collection `{name}` does not exist yet; the first message will create it"
            );
            findings.push(PreflightFinding::new(FindingSeverity::Note, text));
            return Ok(findings);
        }
        Err(error) if error.kind() == ErrorKind::ACTION_REQUIRED => {
            let text = format!(
                "the user is not allowed to inspect `{name}`; this permission is not needed for writing"
            );
            findings.push(PreflightFinding::new(FindingSeverity::Note, text));
            return Ok(findings);
        }
        Err(error) => return Err(error),
    }
    let command = rawdoc! {"find": &**name, "projection": {"_id": 1}, "limit": SAMPLE_SIZE};
    let documents = client.fetch_all(command, "reading a sample").await?;
    let ids = documents
        .iter()
        .filter_map(|document| document.get("_id").ok().flatten());
    findings.extend(check_id_type(name, ids, config.id_type));

    if config.is_table_copy()
        && !documents.is_empty()
        && read_origins(&client, name)
            .await?
            .is_some_and(|origins| origins.is_empty())
    {
        let text = format!(
            "`{name}` has documents that were not copied from a table. If the source snapshots a \
             table again, they are deleted"
        );
        findings.push(
            PreflightFinding::new(FindingSeverity::Warning, text).with_remedy("merge_tables: true"),
        );
    }
    Ok(findings)
}

/// Checks how durable the server's acknowledged writes are.
async fn check_server(client: &MongodbClient) -> Vec<PreflightFinding> {
    if client.server_info.is_router {
        return Vec::new();
    }
    if client.server_info.replica_set.is_none() {
        let text = "the server is standalone, so acknowledged writes are stored on only one disk";
        return vec![PreflightFinding::new(FindingSeverity::Note, text)];
    }
    // Most users are not authorized to run this command.
    let status = client
        .run_command_in("admin", rawdoc! {"replSetGetStatus": 1})
        .await;
    let Ok(status) = status else {
        return Vec::new();
    };
    let members = status.get_array("members").ok();
    let members = members.into_iter().flatten().filter_map(Result::ok);
    let members: Vec<&RawDocument> = members.filter_map(RawBsonRef::as_document).collect();
    let is_up = |member: &&&RawDocument| get_number(member, "health") == Some(1);
    let (up, total) = (members.iter().filter(is_up).count(), members.len());
    if up * 2 > total {
        return Vec::new();
    }
    let text = format!(
        "only {up} of {total} replica set members are reachable; messages will wait until a \
         majority can acknowledge writes"
    );
    vec![PreflightFinding::new(FindingSeverity::Fault, text)]
}

fn check_collection(name: &str, info: &RawDocument) -> Vec<PreflightFinding> {
    let fault = |text: String, hint: &str| {
        PreflightFinding::new(FindingSeverity::Fault, text).with_remedy(hint)
    };
    let mut findings = Vec::new();
    match info.get_str("type").unwrap_or("collection") {
        "view" => {
            let text = format!("`{name}` is a view and cannot be written to");
            findings.push(fault(text, "use the view's underlying collection"));
        }
        "timeseries" => {
            let text = format!(
                "`{name}` is a time series collection, which does not enforce unique IDs, so a \
                 retry would create duplicates"
            );
            findings.push(fault(text, "use a different collection"));
        }
        _ => {}
    }
    let options = info.get_document("options").ok();
    if options.is_some_and(|options| get_number(options, "capped") == Some(1)) {
        let text = format!(
            "`{name}` is a capped collection, so the server deletes its oldest documents automatically"
        );
        findings.push(PreflightFinding::new(FindingSeverity::Warning, text));
    }
    findings
}

/// Compares the type of the existing IDs with that of the sink's. IDs of different types never
/// match the same document.
fn check_id_type<'a>(
    name: &str,
    ids: impl Iterator<Item = RawBsonRef<'a>>,
    id_type: MongodbIdType,
) -> Option<PreflightFinding> {
    let mut kinds = ids.map(|id| match id {
        RawBsonRef::ObjectId(_) => Some(MongodbIdType::ObjectId),
        RawBsonRef::String(_) => Some(MongodbIdType::Text),
        RawBsonRef::Int32(_) | RawBsonRef::Int64(_) | RawBsonRef::Double(_) => {
            Some(MongodbIdType::Number)
        }
        _ => None,
    });
    let existing = kinds.next()??;
    let is_uniform = kinds.all(|kind| kind == Some(existing));
    let describe = |kind| match kind {
        MongodbIdType::ObjectId => "ObjectId",
        MongodbIdType::Number => "numbers",
        MongodbIdType::Text | MongodbIdType::Auto => "strings",
    };
    // Rows get IDs of the same type as their key.
    let is_undetermined = id_type == MongodbIdType::Auto && existing != MongodbIdType::ObjectId;
    if !is_uniform || is_undetermined || existing == id_type {
        return None;
    }
    let text = format!(
        "the IDs in `{name}` are {}, but this sink writes {}, so existing documents would be duplicated",
        describe(existing),
        describe(id_type)
    );
    let hint = match existing {
        MongodbIdType::ObjectId => "id_type: object_id",
        MongodbIdType::Number => "id_type: number",
        MongodbIdType::Text | MongodbIdType::Auto => "id_type: text",
    };
    Some(PreflightFinding::new(FindingSeverity::Warning, text).with_remedy(hint))
}
