# shellcheck shell=sh disable=SC2034 # a part of wrapper.sh and task.sh

forward() {
	caught=$1
	[ "$1" != TERM ] || cause=signal
	[ -z "$pid" ] || kill -s "$1" "$pid" 2>/dev/null
}
trap 'forward TERM' TERM
trap 'forward HUP' HUP
trap 'forward USR1' USR1
trap 'forward USR2' USR2
trap 'forward XCPU' XCPU

# await_code: sets status when the process pid has ended. A signal ends wait early, so it waits again. If the code ended
# at the same moment, the first wait has returned its status, and the second one returns 127: there is no such process.
await_code() {
	before=
	while :; do
		caught=
		wait "$pid"
		status=$?
		[ -n "$caught" ] || break
		before=$status
	done
	[ "$status" != 127 ] || [ -z "$before" ] || status=$before
	pid=
}
