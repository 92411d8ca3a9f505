# Writes every entry of a Redis stream to a PostgreSQL table, starting with the oldest. Set REDIS_PASSWORD and SHOP_DB.
workflow:
  id: redis-to-postgres
  name: Redis stream to PostgreSQL
  nodes:
    - { id: in, type: source, ref_id: orders-stream }
    - { id: out, type: sink, ref_id: orders-table }
  edges:
    - { id: in-out, source_id: in, target_id: out }
sources:
  - id: orders-stream
    name: Orders stream
    type: redis
    config:
      addr: redis.example.com:6379
      password: "${env:REDIS_PASSWORD}"
      stream: orders
sinks:
  - id: orders-table
    name: Orders table
    type: postgres
    config:
      connection_string: "${env:SHOP_DB}"
      table: orders
