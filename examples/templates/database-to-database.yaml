# Replicates two PostgreSQL tables to another database with change data capture (CDC), creating them if needed. Set
# SHOP_DB (a server with `wal_level = logical`) and WAREHOUSE_DB.
workflow:
  id: database-to-database
  name: Shop to warehouse
  nodes:
    - { id: in, type: source, ref_id: shop }
    - { id: out, type: sink, ref_id: warehouse }
  edges:
    - { id: in-out, source_id: in, target_id: out }
sources:
  - id: shop
    name: Shop
    type: postgres_cdc
    config:
      connection_string: "${env:SHOP_DB}"
      tables: [public.customers, public.orders]
sinks:
  - id: warehouse
    name: Warehouse
    type: postgres
    config:
      connection_string: "${env:WAREHOUSE_DB}"
      table: "{schema}.{table}"
