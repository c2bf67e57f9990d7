# shellcheck shell=sh disable=SC2154 # a part of wrapper.sh

# use_probes: runs after the code, so that a file system which publishes access times late fails the test.
use_probes() {
	[ -f "$dir/probe-read" ] && [ -f "$dir/probe-copy" ] || return 0
	read -r _ <"$dir/probe-read"
	stat -f -c %t "$dir" >"$dir/probed-type"
	cp --reflink=auto "$dir/probe-copy" "$dir/probed" || cp "$dir/probe-copy" "$dir/probed" || rm -f "$dir/probed"
} 2>/dev/null
