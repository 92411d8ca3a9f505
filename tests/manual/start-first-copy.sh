after() {
    hermod copy backup.db rows.ndjson
    [[ "$(wc -l <rows.ndjson)" == 5 ]]
    grep '"postal_code":"02134".*"quantity":2,"price":24.9' rows.ndjson
}
