KEY='an example key'
# grpcurl is not packaged, so check the call against the service's .proto file instead.
grpcurl() {
    local call="${*: -1}"
    grep -q "service $(sed 's|.*\.\(.*\)/.*|\1|' <<<"$call")" -r "$ROOT/proto"
    grep -q "rpc ${call#*/}(" -r "$ROOT/proto"
}
