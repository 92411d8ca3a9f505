. "$manual/guide.sh"
start_postgres

contents() { psql "$1" -qAt -c 'TABLE customers ORDER BY id' -c 'TABLE orders ORDER BY id' -c "SELECT nextval('orders_id_seq')" | md5sum; }
schema() { pg_dump --schema-only -T hermod_tokens "$1" | grep -v '^\\'; }
orders() { psql "$NEW_DB" -qAt -c 'SELECT max(id) FROM orders'; }
has_orders_after() { (($(orders) > $1)); }

# The cutover comes only after changes have been followed.
before_3() { until_true has_orders_after "$(orders)"; }
# Compared once, because the migration has ended.
before_4() {
    [[ "$(contents "$OLD_DB")" == "$(contents "$NEW_DB")" ]]
    diff <(schema "$OLD_DB") <(schema "$NEW_DB")
    query_returns 'SELECT count(*) FROM pg_replication_slots' 0
}
