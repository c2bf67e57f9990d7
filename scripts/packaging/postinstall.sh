#!/bin/sh
# Runs after a .deb or an .rpm was installed or upgraded. It starts no service, because each needs its settings first.
set -eu
name=@NAME@ # of the package, its account and its service

if ! getent passwd "$name" >/dev/null; then
	shell=/usr/sbin/nologin
	[ "$name" = consort ] || shell=/bin/sh # some batch systems start jobs with it
	getent group "$name" >/dev/null || groupadd --system "$name"
	useradd --system --gid "$name" --home-dir "/var/lib/$name" --no-create-home --shell $shell "$name"
fi

create() { [ -e "$1" ] || install -d -m 700 -o "$name" -g "$(id -g "$name")" "$1"; }
create "/var/lib/$name"
[ "$name" = consort ] || create "/var/lib/$name/site" # the sandbox hides this folder; it could not hide the home folder

for file in "/usr/local/bin/$name" "/usr/local/lib/systemd/system/$name.service" "/etc/systemd/system/$name.service"; do
	[ ! -f "$file" ] || echo "Note: $file takes precedence over this package. Remove it, unless you want that." >&2
done

if [ -d /run/systemd/system ]; then
	systemctl daemon-reload
	systemctl try-restart "$name.service" || echo "$name did not restart; see: journalctl -u $name" >&2
fi
