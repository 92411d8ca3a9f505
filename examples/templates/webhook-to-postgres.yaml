# Writes requests posted to /api/webhooks/orders to a PostgreSQL table, with a typed column for each field. The table is
# created and widened as needed, and requests with the same `id` update one row. Edit `primary_key` if yours is another
# field: a request without it becomes a dead letter. Set SHOP_DB.
edition: 3
id: webhook-to-postgres
name: Webhook to PostgreSQL
# A target that goes back in time gets these messages again.
keep: { for: 24h, bytes: 1GiB }
source:
  type: webhook
  path: orders
sink:
  type: postgres
  connection_string: "${env:SHOP_DB}"
  table: orders
  mapping: auto
  primary_key: [id]
