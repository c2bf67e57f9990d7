#!/bin/sh
# Installs a program of Consort from the server that sent this script. It needs no root account, and writes one file.
# The argument is the folder; the default is ~/.local/bin for consort, and the current folder for consort-agent.
set -eu
name='' server='' path='' platform='' sum=''

# SETTINGS

sha256() {
	if command -v sha256sum >/dev/null; then sha256sum; else shasum -a 256; fi | cut -d ' ' -f 1
}

# Only the last line calls this function, so a script that was cut short does nothing.
main() {
	if [ "$name" = consort ]; then folder=${1:-$HOME/.local/bin}; else folder=${1:-.}; fi
	mkdir -p -- "$folder"
	folder=$(CDPATH='' cd -- "$folder" && pwd)
	if [ -d "$folder/$name" ]; then
		echo "$folder/$name is a folder. Name another place: | sh -s FOLDER" >&2
		exit 1
	fi

	if [ "$name" != consort ] && [ "$folder" = /var/lib/consort-agent/site ]; then
		echo "This site runs the agent of the package consort-agent. To upgrade it, install the new package." >&2
		exit 1
	fi

	new=$(mktemp "$folder/.$name.XXXXXX")
	trap 'rm -f "$new"' EXIT
	trap 'exit 130' INT TERM HUP
	curl -fsS -o "$new" "$server$path$platform"
	if [ "$(sha256 <"$new")" != "$sum" ]; then
		echo "The download has a wrong checksum, so nothing was installed. Try again." >&2
		exit 1
	fi
	chmod +rx "$new"
	mv -f "$new" "$folder/$name" # unlike a copy, this works while the old program runs
	echo "Installed $folder/$name"

	if [ "$name" != consort ]; then
		echo "If the agent runs, restart it. Its jobs continue."
		return
	fi
	if [ "$(command -v consort)" != "$folder/consort" ]; then
		echo "Put its folder first in your PATH. To keep that, also add this line to ~/.zshrc or ~/.bashrc:"
		echo "  export PATH=\"$folder:\$PATH\""
	fi
	echo "Then log in:"
	echo "  consort login $server"
}

main "$@"
