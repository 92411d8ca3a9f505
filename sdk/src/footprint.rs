//! Estimates how much memory a JSON document needs once parsed, without parsing it.

use crate::json_text::json_tokens;

/// Memory limit for one parsed payload (I9). `[0,0,…]` takes 50 times its length, and compresses to
/// almost nothing.
pub(crate) const PARSED_BYTES_MAX: usize = 512 << 20;

/// Memory used per value, plus the overhead per object member and per array or object.
const VALUE_BYTES: usize = 96;
const MEMBER_BYTES: usize = 64;
const CONTAINER_BYTES: usize = 384;

/// Returns whether parsing the text would exceed [`PARSED_BYTES_MAX`].
pub(crate) fn exceeds_limit(text: &[u8]) -> bool {
    // No byte costs more than an opening bracket, so ordinary payloads are not scanned.
    if text.len() <= PARSED_BYTES_MAX / CONTAINER_BYTES {
        return false;
    }

    let costs = json_tokens(text).map(|(first, _)| match first {
        b',' => VALUE_BYTES,
        b':' => MEMBER_BYTES,
        b'[' | b'{' => CONTAINER_BYTES,
        _ => 0,
    });
    costs.fold(0, usize::saturating_add) > PARSED_BYTES_MAX
}

#[cfg(test)]
mod tests {
    use crate::Payload;

    #[test]
    fn i9_payload_with_too_many_values_is_not_parsed() {
        let zeros = "0,".repeat(6_000_000);
        let mut dense = Payload::from(format!("[{zeros}0]"));
        let error = dense.value().unwrap_err().to_string();
        assert!(error.contains("more than 512 MiB"), "{error}");
        // The same bytes inside a string, after an escaped quote, count as one value.
        assert!(Payload::from(format!(r#"["\"{zeros}"]"#)).value().is_ok());
    }
}
