//! Describes write-ahead log corruption (I6: reported precisely).

use hermod_wal::{DamagedSegmentPart, LogDamage};
use serde_json::{Value, json};

use crate::error::ErrorDetail;

/// Describes what is corrupt, where, and which records are lost.
pub fn describe(damage: &LogDamage) -> String {
    let LogDamage {
        segment,
        offset,
        bytes,
        part,
        lost,
    } = damage;
    let mut text = format!(
        "segment {segment}: {} at offset {offset}, {bytes} bytes",
        part.as_str()
    );
    if *part == DamagedSegmentPart::HeaderCopy {
        text.push_str("; the redundant copy was used");
    }
    if lost.is_empty() {
        text.push_str("; no records were lost");
    }
    for lost in lost {
        text += &format!("; lost: {lost}");
    }
    text
}

/// Describes the corruption as JSON. `until` is the first sequence number after the lost range.
pub fn to_json(damage: &LogDamage) -> Value {
    let lost: Vec<_> = damage
        .lost
        .iter()
        .map(|lost| json!({"stream": lost.name, "from": lost.from.0, "until": lost.to.0}))
        .collect();
    json!({
        "segment": damage.segment,
        "offset": damage.offset,
        "bytes": damage.bytes,
        "part": damage.part.as_str(),
        "lost": lost,
        "text": describe(damage),
    })
}

/// Returns both the text and the JSON description.
pub fn detail(damage: &LogDamage) -> ErrorDetail {
    ErrorDetail {
        text: describe(damage),
        value: to_json(damage),
    }
}
