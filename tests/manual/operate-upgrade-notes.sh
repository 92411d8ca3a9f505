# A node that was installed as the installation page describes.
. "$manual/start-install.sh"
install -m 755 "$PROGRAM" bin/hermod
cp packaging/hermod.service system/
systemctl start hermod
