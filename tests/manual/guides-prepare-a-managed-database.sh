. "$manual/guide.sh"
start_postgres
follow_guide index 1

# The role is enough for a workflow, not only for the connection test.
after() {
    { echo 'source:' && sed 's/^/  /' source.yaml && echo 'sink: { type: file, filename: orders.ndjson }'; } >shop.yaml
    hermod apply -f shop.yaml --start
    hermod workflow wait shop --timeout 2m
    psql "$ADMIN_URL" -c 'INSERT INTO orders VALUES (7)'
    until_true grep '"id":7' orders.ndjson
}
