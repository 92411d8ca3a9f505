# Reads a CSV file once and upserts each row into a table as a JSON document. The table is created if needed.
# Set ORDERS_DB, for example to postgres://user:password@localhost/shop.
edition: 3
id: csv-to-postgres
name: CSV file to PostgreSQL
# A target that goes back in time gets these messages again.
keep: { for: 24h, bytes: 1GiB }
source:
  type: file
  local_path: orders.csv
  format: csv
  mode: once
sink:
  type: postgres
  connection_string: "${env:ORDERS_DB}"
  table: orders
  batch: { messages: 1000 }
