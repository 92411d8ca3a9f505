# Writes a snapshot of two PostgreSQL tables, then every change, to JSON Lines files. Each line names its table and
# operation. Set SHOP_DB (a server with `wal_level = logical`).
workflow:
  id: database-to-files
  name: PostgreSQL changes to files
  nodes:
    - { id: in, type: source, ref_id: shop-changes }
    - { id: out, type: sink, ref_id: changes-file }
  edges:
    - { id: in-out, source_id: in, target_id: out }
sources:
  - id: shop-changes
    name: Shop
    type: postgres_cdc
    config:
      connection_string: "${env:SHOP_DB}"
      tables: [public.customers, public.orders]
sinks:
  - id: changes-file
    name: Change log file
    type: file
    config:
      filename: changes/shop.ndjson
      format: json
      rotate_bytes: 104857600
      rotate_keep: 10
