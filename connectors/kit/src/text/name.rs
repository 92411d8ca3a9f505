//! Generates the names that identify a workflow's source or sink in external systems.

/// Returns a unique name that uses only universally allowed characters and is at most about
/// `bytes_max` bytes long.
pub fn unique_name(parts: &[&str], bytes_max: usize) -> String {
    let full_name = format!("hermod-{}", parts.join("-"));
    let is_allowed = |c: char| c.is_ascii_alphanumeric() || c == '-' || c == '_';
    if full_name.chars().all(is_allowed) && full_name.len() <= bytes_max {
        return full_name;
    }
    let name: String = full_name
        .chars()
        .map(|c| if is_allowed(c) { c } else { '_' })
        .take(bytes_max)
        .collect();
    // Append a hash, because the replaced or truncated characters may be all that distinguishes two
    // names.
    format!("{name}-{:08x}", crc32fast::hash(full_name.as_bytes()))
}
