mkdir DIR
cp examples/workflows/orders.yaml DIR/
sed 's/orders/mine/g; s/type: webhook, config: .*/type: generator, config: { count: 3 } }/' examples/workflows/orders.yaml >FILE
# 36 rejected messages, to cover the dead letter numbers on the page.
before_2() {
    end_node
    rm -rf data
    refusing
    for _ in $(seq 36); do curl -sf localhost:8080/api/webhooks/refusing -d 'no JSON' >/dev/null; done
    until_true sh -c '"$PROGRAM" dlq show 35'
}
