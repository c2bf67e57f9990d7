#!/bin/sh
# usage: probe.sh SECONDS FAIL text=TEXT [INPUT]
set -eu
case $1 in
0) ;;
*[!0-9.]*) ;; # less than a millisecond, as in 1e-05, or not a number at all
*)
	whole=${1%%.*} waited=0
	while [ "$waited" -lt "$whole" ]; do
		echo "waited $waited of $1 s"
		sleep 1
		waited=$((waited + 1))
	done
	case $1 in *.*) sleep "0.${1#*.}" ;; esac
	;;
esac
{
	echo done
	text=${3#text=}
	if [ -n "$text" ]; then printf '%s\n' "$text"; fi
	if [ $# -gt 3 ]; then cat -- "$4"; fi
} >answer.txt
if [ "$2" = true ]; then
	echo "probe: failed, as asked" >&2
	exit 1
fi
