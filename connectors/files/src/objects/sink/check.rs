//! The connection test, which writes, inspects and deletes a test object.

use hermod_sdk::{ConnectorError, FindingSeverity, PreflightFinding};
use object_store::ObjectStoreExt as _;

use super::config::ObjectSinkSettings;
use crate::objects::client::{
    ObjectBody, ObjectBucket, ObjectContentMarker, ObjectLookup, ObjectUpload, is_forbidden,
};

/// Returns the key of the test object.
pub(crate) fn test_object_key(settings: &ObjectSinkSettings) -> String {
    format!(
        "{}hermod-test",
        settings.prefix.with_placeholders_as("test")
    )
}

/// Tries the operations that the sink performs.
pub(crate) async fn check_bucket(
    bucket: &ObjectBucket,
    settings: &ObjectSinkSettings,
) -> Result<Vec<PreflightFinding>, ConnectorError> {
    let name = test_object_key(settings);
    let content = ObjectBody::Memory("written by a test of the connection\n".into());
    let marker = ObjectContentMarker {
        last_seq: 0,
        digest: "test".to_owned(),
    };
    let object = ObjectUpload {
        name: &name,
        content: &content,
        marker: &marker,
        content_type: "text/plain",
    };
    let path = ObjectBucket::path(&name)?;
    // An earlier test may have left the object behind.
    bucket.store.delete(&path).await.ok();
    let mut findings = Vec::new();
    if let Err(error) = bucket.create(&object, settings.conditional_writes).await {
        findings.push(PreflightFinding::new(
            FindingSeverity::Fault,
            error.report(),
        ));
        return Ok(findings);
    }
    if bucket.head(&name).await? == ObjectLookup::Unknown {
        let text = "these credentials cannot read objects, so some messages may be duplicated after a crash";
        let finding = PreflightFinding::new(FindingSeverity::Warning, text);
        findings.push(
            finding.with_remedy("grant the account permission to read objects (`s3:GetObject`)"),
        );
    }
    match bucket.store.delete(&path).await {
        Ok(()) => {}
        Err(error) if is_forbidden(&error) => {
            let text = format!(
                "these credentials cannot delete objects; the sink does not need that \
                 permission, but the test object `{name}` was left behind"
            );
            findings.push(PreflightFinding::new(FindingSeverity::Note, text));
        }
        Err(error) => {
            let error = bucket.error(&format!("deleting `{name}`"), &error);
            findings.push(PreflightFinding::new(FindingSeverity::Note, error.report()));
        }
    }
    Ok(findings)
}
