# Writes requests posted to /api/webhooks/orders to a bucket, partitioned by day. Requires an S3-compatible service such
# as MinIO at `endpoint`. Set S3_SECRET_KEY.
workflow:
  id: webhook-to-s3
  name: Webhook to S3
  nodes:
    - { id: in, type: source, ref_id: posted-orders }
    - { id: out, type: sink, ref_id: order-objects }
  edges:
    - { id: in-out, source_id: in, target_id: out }
sources:
  - id: posted-orders
    name: Posted orders
    type: webhook
    config:
      path: orders
sinks:
  - id: order-objects
    name: Orders bucket
    type: s3
    config:
      endpoint: http://127.0.0.1:9000
      bucket: orders
      access_key: hermod
      secret_key: ${env:S3_SECRET_KEY}
      key_prefix: "dt={yyyy-MM-dd}/"
      compression: gzip
