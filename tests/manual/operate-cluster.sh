for n in 1 2 3; do ip addr add "10.0.0.$n/32" dev lo; done
name /var/lib/hermod "$PWD/n1"
# The page shows the first of three nodes. The other two run on the same host here, so each needs its own port.
before_2() {
    (
        until [[ -s cluster.secret ]]; do sleep 0.1; done
        for n in 2 3; do
            "$PROGRAM" --mode=standalone --node-name "n$n" --port "808$n" --grpc-port off --data-dir "n$n" \
                --cluster-listen "10.0.0.$n:7400" --cluster-secret-file cluster.secret \
                --peers n1=10.0.0.1:7400,n2=10.0.0.2:7400,n3=10.0.0.3:7400 >"n$n.out" 2>"n$n.log" &
        done
    ) &
}
after() { until_true curl -sf --max-time 5 localhost:8080/readyz; }
