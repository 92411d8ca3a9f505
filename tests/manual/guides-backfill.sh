. "$manual/guide.sh"
start_postgres
follow_guide index 1
follow_guide replicate-a-database 2

is_diverged() { hermod workflow tables shop --diverged | grep customers; }

before_2() {
    until_true runs_version shop 2
    until_true is_diverged
}
after() { query_returns 'TABLE customers ORDER BY id' $'1|Ada\n2|Grace' archive; }
