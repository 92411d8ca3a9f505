//! The functions that Vector has and Hermod leaves out.

/// Why functions are left out, and their names.
const UNAVAILABLE: &[(&str, &[&str])] = &[
    (
        "its patterns can take unbounded time. Use `parse_regex` or `match`",
        &["match_datadog_query", "parse_grok", "parse_groks"],
    ),
    (
        "its memory use cannot be limited",
        &["decode_lz4", "parse_ddtags", "parse_ruby_hash"],
    ),
    (
        "it would misread numbers. Use `parse_json`",
        &["parse_aws_cloudwatch_log_subscription_message"],
    ),
    (
        "its result would change when a message is reprocessed. Use `uuid_v4` or the `sample` step",
        &["random_bool", "random_bytes", "random_float", "random_int"],
    ),
    (
        "programs have no access to the host, its environment or secrets",
        &[
            "get_env_var",
            "get_hostname",
            "get_secret",
            "get_timezone_name",
            "remove_secret",
            "set_secret",
        ],
    ),
    ("programs cannot read files", &["parse_etld"]),
    (
        "programs cannot read files. Use the `protobuf` format",
        &["encode_proto", "parse_proto"],
    ),
    (
        "programs cannot read files. Use the `validate` step",
        &["validate_json_schema"],
    ),
    (
        "programs have no access to the network or external data. Use the `lookup` step",
        &[
            "dns_lookup",
            "find_enrichment_table_records",
            "get_enrichment_table_record",
            "http_request",
            "reverse_dns",
        ],
    ),
    (
        "it is specific to Vector",
        &[
            "aggregate_vector_metrics",
            "find_vector_metrics",
            "get_vector_metric",
            "parse_dnstap",
            "set_semantic_meaning",
            "type_def",
        ],
    ),
];

/// Returns why a function is left out, if it is.
pub(crate) fn reason(function: &str) -> Option<&'static str> {
    UNAVAILABLE
        .iter()
        .find(|(_, names)| names.contains(&function))
        .map(|(reason, _)| *reason)
}
