# An orphaned backlog needs a node that fails and returns, which `node/tests/main/cluster.rs` covers.
before_1() {
    hermod() { "$PROGRAM" "$1" "$2" --help | grep -q "${3:-Usage}"; }
}
