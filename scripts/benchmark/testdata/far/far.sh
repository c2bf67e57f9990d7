#!/bin/sh
# far.sh PATH N SIZE FOLDERS: writes one random file, or a folder with N. With FOLDERS, each has a folder of its own.
set -eu
[ -z "${CONSORT_JOB:-}" ] || echo "$1" >name
[ ! -e "$1" ] || exit 0
if [ "$2" = 1 ]; then
	head -c "$3" /dev/urandom >"$1"
else
	mkdir "$1"
	head -c $(($2 * $3)) /dev/urandom | split -b "$3" - "$1/"
fi
if [ "$4" != 0 ]; then
	for file in "$1"/*; do
		mkdir "$file.d"
		mv "$file" "$file.d"
	done
fi
if [ "$1" = saved ]; then
	sleep 3 # the benchmark drains the site meanwhile
	exit 85
fi
