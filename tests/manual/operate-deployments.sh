name /var/lib/hermod "$PWD/n1"
# An API node and a worker on the same host.
before_1() {
    mkdir -p n1
    hermod() {
        "$PROGRAM" "$@" --grpc-port off </dev/null >>"$2.out" 2>>"$2.log" &
        until_true curl -sf --max-time 5 "localhost:$([[ "$1" == *worker ]] && echo 8081 || echo 8080)/readyz"
    }
}
