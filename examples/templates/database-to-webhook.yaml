# Posts every change to a PostgreSQL table to an HTTP endpoint, without an initial snapshot. Set SHOP_DB (a server with
# `wal_level = logical`) and ORDERS_TOKEN.
workflow:
  id: database-to-webhook
  name: Orders to a web service
  nodes:
    - { id: in, type: source, ref_id: new-orders }
    - { id: out, type: sink, ref_id: orders-service }
  edges:
    - { id: in-out, source_id: in, target_id: out }
sources:
  - id: new-orders
    name: Order changes
    type: postgres_cdc
    config:
      connection_string: "${env:SHOP_DB}"
      tables: [public.orders]
      snapshot: never
sinks:
  - id: orders-service
    name: Orders service
    type: http
    config:
      url: https://orders.example.com/changes
      format: json
      headers:
        Authorization: "${env:ORDERS_TOKEN}"
