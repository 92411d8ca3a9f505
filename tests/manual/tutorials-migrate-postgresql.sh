. "$manual/tutorial.sh"
start_postgres

contents() { psql "$1" -qAt -c 'TABLE customers ORDER BY id' -c 'TABLE orders ORDER BY id' -c "SELECT nextval('orders_id_seq')" | md5sum; }
has_stopped() { hermod workflow status shop --output json | grep '"state": "stopped"'; }

# Compared once, because `workflow wait` has returned.
before_7() { [[ "$(contents "$OLD_DB")" == "$(contents "$NEW_DB")" ]]; }
before_8() { until_true has_stopped; }
before_9() { until_true query_returns 'SELECT count(*) FROM pg_replication_slots' 0; }
