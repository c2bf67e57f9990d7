# shellcheck shell=sh disable=SC2034,SC2154 # a part of wrapper.sh: replaces watch.sh on the agent's own machine

# watch_disk: the agent watches the code here, but it can be stopped meanwhile.
watch_disk() {
	pause='' look_gap=1
	trap '[ -z "$pause" ] || kill "$pause"; exit 0' TERM
	trap '' HUP USR1 USR2 XCPU
	while :; do
		sleep "$look_gap" &
		pause=$!
		wait "$pause"
		kill -s 0 "$pid" || exit 0
		look_at_disk
	done
}

watch_disk >/dev/null 2>&1 &
sampler=$!
