# Shared by the guides. They manage their own processes, so `hermod` is the binary itself instead of the prelude's wrapper.
unset -f hermod
mkdir bin
ln -s "$PROGRAM" bin/hermod
PATH="$PWD/bin:$PATH"

# Shows the ends of the logs when a page fails.
trap '[[ $? == 0 ]] || tail -n 3 ./*.log >&2' EXIT

# Succeeds if query $1 returns exactly $2, in the database $3 if given.
query_returns() { [[ "$(psql -h 127.0.0.1 -U postgres -d "${3:-postgres}" -qAt -c "$1")" == "$2" ]]; }

# Starts PostgreSQL on its default port. It refuses to run as root, so it gets a user namespace with another user ID.
start_postgres() {
    local initdb unprivileged=(unshare --map-user=1 --map-group=1)
    initdb="$(command -v initdb || compgen -G '/usr/lib/postgresql/*/bin/initdb' | sort -V | tail -n 1)"
    "${unprivileged[@]}" "$initdb" --no-sync -A trust -U postgres -E UTF8 --locale=C -D postgres >postgres.log
    "${unprivileged[@]}" "$(dirname "$initdb")/postgres" -D postgres -p 5432 -c listen_addresses=127.0.0.1 \
        -c unix_socket_directories= -c wal_level=logical >>postgres.log 2>&1 &
    until_true query_returns 'SELECT 1' 1
}

# Runs the first $2 blocks of the guide $1, on which the page builds.
follow_guide() {
    eval "$(awk -v count="$2" '/^```/ { shown = $0 == "```sh" && ++seen <= count; next } shown' "$ROOT/docs/guides/$1.md")"
}

# Succeeds if workflow $1 is running version $2.
runs_version() {
    local status
    status="$(hermod status "$1" --output json)"
    [[ "$status" == *'"state": "running"'* && "$status" == *"\"version\": $2"* ]]
}

has_stopped() { hermod status "$1" --output json | grep '"state": "stopped"'; }
