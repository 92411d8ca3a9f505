. "$manual/guide.sh"
PATH="$PATH:/usr/sbin"

# Runs the page's nginx configuration beside HAProxy. Its workers could not change their user in this namespace.
before_3() {
    {
        echo 'pid nginx.pid; user root; master_process off; events {} http { access_log off;'
        printf '%s_temp_path .;\n' client_body proxy fastcgi uwsgi scgi
        awk '/^```/ { shown = $0 == "```nginx"; next } shown' "$ROOT/docs/guides/run-in-production.md"
        echo '}'
    } >nginx.conf
    nginx -p "$PWD" -c nginx.conf -e nginx.log
}
send_to_nginx() { HERMOD_SERVER=https://localhost:9443 send; }
before_4() {
    while sleep 0.1; do send_to_nginx; done >nginx-statuses &
    nginx_sender=$!
}
before_5() {
    kill "$nginx_sender"
    [[ "$(sort -u statuses nginx-statuses)" == 200 ]]
}

is_replicated() { hermod workflow status events --output json | grep -q '"type": "cluster"'; }
tolerates_a_failure() { hermod cluster status | grep -q 'Tolerates 1'; }
before_6() { until_true tolerates_a_failure; }
before_8() {
    until_true is_replicated
    until_true tolerates_a_failure
}
