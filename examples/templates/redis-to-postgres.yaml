# Writes every entry of a Redis stream to a PostgreSQL table, starting with the oldest. Set REDIS_PASSWORD and SHOP_DB.
edition: 3
id: redis-to-postgres
name: Redis stream to PostgreSQL
# A target that goes back in time gets these messages again.
keep: { for: 24h, bytes: 1GiB }
source:
  type: redis
  addr: redis.example.com:6379
  password: "${env:REDIS_PASSWORD}"
  stream: orders
sink:
  type: postgres
  connection_string: "${env:SHOP_DB}"
  table: orders
