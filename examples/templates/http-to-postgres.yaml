# Polls an HTTP API every minute for new and changed orders and upserts them into PostgreSQL. Edit `url`, and set
# SHOP_TOKEN and ORDERS_DB. The source's connection test shows the API's response.
edition: 3
id: http-to-postgres
name: HTTP API to PostgreSQL
# A target that goes back in time gets these messages again.
keep: { for: 24h, bytes: 1GiB }
source:
  type: http
  config:
    url: https://api.example.com/v1/orders
    auth: { type: bearer, token: "${env:SHOP_TOKEN}" }
    data_path: data
    id: id
    changes: { field: updated_at, parameter: updated_since }
    pages: { type: cursor, path: next_cursor, parameter: cursor }
sink:
  type: postgres
  connection_string: "${env:ORDERS_DB}"
  table: orders
