# Reads a CSV file once and upserts each row into a table as a JSON document. The table is created if needed.
# Try it with: ORDERS_DB='postgres://user:password@localhost/shop' hermod run examples/templates/csv-to-postgres.yaml
workflow:
  id: csv-to-postgres
  name: CSV file to PostgreSQL
  nodes:
    - { id: in, type: source, ref_id: orders-csv }
    - { id: out, type: sink, ref_id: orders-table }
  edges:
    - { id: in-out, source_id: in, target_id: out }
sources:
  - id: orders-csv
    name: Orders as CSV
    type: file
    config:
      local_path: orders.csv
      format: csv
      mode: once
sinks:
  - id: orders-table
    name: Orders table
    type: postgres
    batch:
      messages: 1000
    config:
      connection_string: "${env:ORDERS_DB}"
      table: orders
