# This directory stands in for the reader's host.
mkdir -p target/dist bin system etc state
ln -s "$PROGRAM" target/dist/hermod
name /usr/local/bin "$PWD/bin"
name /etc/systemd/system "$PWD/system"
name /etc/hermod "$PWD/etc"
name /var/lib/hermod.before "$PWD/state.before"
name /var/lib/hermod "$PWD/state"
# `packaging/debian/test` installs the package.
apt() { [[ "$*" == 'install ./target/dist/hermod_'*.deb ]]; }
useradd() { [[ "$*" == *' hermod' ]]; }
# A node responds to probes before it logs that it is ready.
journalctl() { until_true grep 'ready' node.log; }
systemctl() {
    case "$1" in
    daemon-reload) grep -q '^ExecStart=/usr/local/bin/hermod$' system/hermod.service ;;
    start | enable)
        # Use the unit's environment.
        eval "export $(sed -n 's/^Environment=//p' system/hermod.service | sed "s|/var/lib/hermod|$PWD/state|")"
        node bin/hermod
        ;;
    stop) end_node ;;
    esac
}
