#!/bin/sh
# Runs before a .deb or an .rpm is removed or upgraded. The account and its folder in /var/lib always stay.
set -eu
name=@NAME@

case $1 in
remove | 0) # dpkg's and rpm's words for "no upgrade"
	if [ -d /run/systemd/system ]; then systemctl disable --now "$name.service" || true; fi
	;;
esac
