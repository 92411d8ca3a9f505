# Three nodes and a load balancer on one machine. Run from the repository root:
#
#   docker build -t hermod .
#   mkdir -m 700 packaging/secrets
#   head -c 32 /dev/urandom | base64 >packaging/secrets/cluster && chmod 444 packaging/secrets/cluster
#   docker compose -f packaging/compose.yaml up --detach --wait
#   docker compose -f packaging/compose.yaml exec n1 hermod setup
#
# The cluster is then available at http://127.0.0.1:8080, and runs workflows/orders.yaml with the cluster buffer:
#
#   curl http://127.0.0.1:8080/api/webhooks/orders -H 'Idempotency-Key: order-1' -d '{"total": 12.50}'
name: hermod

x-node: &node
  image: hermod
  # Use the locally built image. A registry may have an unrelated image with this name.
  pull_policy: never
  secrets: [cluster]
  configs:
    - { source: orders, target: /etc/hermod/workflows/orders.yaml }
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  restart: unless-stopped
  # Must exceed `shutdown_delay` plus `drain_timeout`, so that the node can hand over its buffer groups.
  stop_grace_period: 60s
  healthcheck:
    test: [CMD, hermod, health, --ready]
    interval: 5s
    timeout: 5s
    start_period: 5m

x-environment: &environment
  HERMOD_PEERS: n1=n1:7400,n2=n2:7400,n3=n3:7400
  HERMOD_CLUSTER_LISTEN: 0.0.0.0:7400
  HERMOD_CLUSTER_SECRET_FILE: /run/secrets/cluster
  # The ranges of container networks. Only the load balancer publishes a port.
  HERMOD_TRUSTED_PROXIES: 10.0.0.0/8,172.16.0.0/12,192.168.0.0/16
  HERMOD_WORKFLOWS: /etc/hermod/workflows
  # Longer than the load balancer takes to notice that a node is not ready.
  HERMOD_SHUTDOWN_DELAY: 2s

services:
  n1:
    <<: *node
    environment: { <<: *environment, HERMOD_NODE_NAME: n1, HERMOD_CLUSTER_ADDRESS: "n1:7400" }
    volumes: ["n1:/var/lib/hermod"]
  n2:
    <<: *node
    environment: { <<: *environment, HERMOD_NODE_NAME: n2, HERMOD_CLUSTER_ADDRESS: "n2:7400" }
    volumes: ["n2:/var/lib/hermod"]
  n3:
    <<: *node
    environment: { <<: *environment, HERMOD_NODE_NAME: n3, HERMOD_CLUSTER_ADDRESS: "n3:7400" }
    volumes: ["n3:/var/lib/hermod"]
  balancer:
    image: docker.io/library/haproxy:3.0
    # Plain HTTP. Add a TLS proxy before you expose it.
    ports: ["127.0.0.1:8080:8080"]
    configs:
      - { source: balancer, target: /usr/local/etc/haproxy/haproxy.cfg }
    read_only: true
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    restart: unless-stopped

configs:
  balancer: { file: haproxy.cfg }
  orders: { file: workflows/orders.yaml }

secrets:
  cluster: { file: secrets/cluster }

# Each holds the backlog, dead letters and retained messages of every workflow.
volumes:
  n1:
  n2:
  n3:
