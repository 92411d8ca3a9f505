before_2() { [[ ! -e shop.db ]]; }
after() {
    hermod copy shop.db rows.ndjson
    [[ "$(grep -o '"year":[0-9]*' rows.ndjson | cut -d : -f 2 | xargs)" == '2025 2025 2026 2027' ]]
    grep '"postal_code":"08001"' rows.ndjson
    grep '"channel":"web"' rows.ndjson
}
