# Polls an HTTP API every minute for new and changed orders and upserts them into PostgreSQL. Edit `url`, and set
# SHOP_TOKEN and ORDERS_DB. The source's connection test shows the API's response.
workflow:
  id: http-to-postgres
  name: HTTP API to PostgreSQL
  nodes:
    - { id: in, type: source, ref_id: shop-orders }
    - { id: out, type: sink, ref_id: orders-table }
  edges:
    - { id: in-out, source_id: in, target_id: out }
sources:
  - id: shop-orders
    name: Orders API
    type: http
    config:
      url: https://api.example.com/v1/orders
      auth: { type: bearer, token: "${env:SHOP_TOKEN}" }
      data_path: data
      id: id
      changes: { field: updated_at, parameter: updated_since }
      pages: { type: cursor, path: next_cursor, parameter: cursor }
sinks:
  - id: orders-table
    name: Orders table
    type: postgres
    config:
      connection_string: "${env:ORDERS_DB}"
      table: orders
