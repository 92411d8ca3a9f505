. "$manual/guide.sh"
start_postgres
follow_guide index 1

is_left_out() { hermod workflow tables shop | grep 'refunds.*not in the publication'; }

stop_workflow() {
    hermod workflow stop shop
    until_true has_stopped shop
}

# The role is enough for a workflow, and a table that is not published stops no other, even at a restart.
before_3() {
    { echo 'source:' && sed 's/^/  /' source.yaml && echo 'sink: { type: file, filename: rows.ndjson }'; } >shop.yaml
    hermod apply -f shop.yaml --start
    hermod workflow wait shop --timeout 2m
    psql "$ADMIN_URL" -c 'INSERT INTO invoices VALUES (6)'
    until_true grep '"id":6' rows.ndjson
    stop_workflow

    psql "$ADMIN_URL" -c 'CREATE TABLE refunds (id bigint PRIMARY KEY)' -c 'INSERT INTO refunds VALUES (8)' -c 'INSERT INTO invoices VALUES (7)'
    hermod workflow start shop
    until_true grep '"id":7' rows.ndjson
    until_true is_left_out

    psql "$ADMIN_URL" -c 'GRANT SELECT ON refunds TO hermod' -c 'ALTER PUBLICATION hermod ADD TABLE refunds'
    until_true grep '"id":8' rows.ndjson
    stop_workflow
    until_true query_returns "SELECT count(*) FROM pg_stat_activity WHERE usename = 'hermod'" 0
}
