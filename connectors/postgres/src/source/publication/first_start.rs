//! I12: keeps the schemas that a new slot starts with, for a source that is interrupted before any
//! position is stored. Its next snapshot is later than the slot's first changes, and must not be
//! overwritten by changes that predate DDL.

use hermod_sdk::{ConnectorError, Text};

use super::{
    PublicationSpec, comment, comment_statement, compare_and_alter, metadata::PublicationMetadata,
};
use crate::source::{
    catalog::{PgCatalog, layout::PublicationLayout},
    schema::baseline::SchemaBaseline,
    slot,
};

/// Records a baseline in a managed publication if the slot has yet to be created. Otherwise returns
/// the one that was recorded for it, if any.
pub(crate) async fn exchange_baseline(
    catalog: &mut PgCatalog,
    spec: &PublicationSpec<'_>,
) -> Result<Text, ConnectorError> {
    while let Some(comment) = comment(catalog, spec.publication).await?
        && let Some(mut metadata) = PublicationMetadata::parse(&comment)
    {
        if slot::find_in(catalog, spec.slot).await?.is_some() {
            let baseline = metadata.baseline.filter(|(slot, _)| slot == spec.slot);
            return Ok(baseline.map_or_default(|(_, text)| text.into()));
        }
        let layout = PublicationLayout::read(catalog, spec.publication, None).await?;
        let baseline = SchemaBaseline::of(&layout).encode();
        metadata.baseline = Some((spec.slot.to_owned(), baseline.to_string()));
        let comments = (Some(&*comment), Some(metadata.to_comment()));
        let statement = comment_statement(spec.publication, &metadata);
        if compare_and_alter(catalog, spec.publication, comments, &[statement]).await? {
            break;
        }
    }
    Ok(Text::new())
}
