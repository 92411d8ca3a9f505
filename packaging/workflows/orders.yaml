# Responds to each request posted to /api/webhooks/orders once a majority of the nodes has synced it, then prints it.
id: orders
name: Orders
acknowledge: durable
buffer: { type: cluster }
source: { type: webhook, path: orders }
sink: stdout
