# A running node, and the copies that an upgrade leaves behind.
. "$manual/operate-upgrade-notes.sh"
systemctl stop hermod
cp -a state state.before
ln -s "$PROGRAM" bin/hermod.before
systemctl start hermod
