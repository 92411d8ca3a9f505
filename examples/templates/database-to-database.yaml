# Replicates two PostgreSQL tables to another database with change data capture (CDC), creating them if needed. Set
# SHOP_DB (a server with `wal_level = logical`) and WAREHOUSE_DB.
edition: 3
id: database-to-database
name: Shop to warehouse
# A target that goes back in time gets these messages again.
keep: { for: 24h, bytes: 1GiB }
source:
  type: postgres_cdc
  connection_string: "${env:SHOP_DB}"
  tables: [public.customers, public.orders]
sink:
  type: postgres
  connection_string: "${env:WAREHOUSE_DB}"
  table: "{schema}.{table}"
