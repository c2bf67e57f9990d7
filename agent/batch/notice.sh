# shellcheck shell=sh disable=SC2034,SC2154 # a part of wrapper.sh, for a code that can save a checkpoint

notice_after=@AFTER@ notice_step=@STEP@ # in units of 10 ms, and in seconds
notice_at=                              # stays empty if the part lasts until the job's run limit
read_clock
[ "$notice_after" = 0 ] || notice_at=$((now + notice_after))

# give_notice WHY: asks the code once to save its state. The file is first, because the code may end at once.
give_notice() {
	[ ! -e "$dir/notice" ] || return 0
	echo "$1" >"$dir/notice"
	kill -s @SIGNAL@ "$pid" 2>/dev/null
}

# warned SIGNAL: batch systems announce the end of a job with one of several signals.
warned() {
	caught=@SIGNAL@
	[ "$1" != TERM ] || cause=signal
	[ -z "$pid" ] || give_notice batch-system
}
trap 'warned TERM' TERM
trap 'warned USR1' USR1
trap 'warned USR2' USR2
trap 'warned XCPU' XCPU

# await_notice: gives the notice at its time, or when the agent asks for it. The file of that request exists from the
# start, because NFS would remember for a while that it is missing.
await_notice() {
	pause=
	trap 'kill "$pause" 2>/dev/null; exit 0' TERM
	trap '' HUP USR1 USR2 XCPU
	while kill -0 "$pid" 2>/dev/null; do
		why=
		read -r why <"$dir/stop"
		read_clock
		left=$notice_step
		[ -z "$notice_at" ] || left=$(((notice_at - now + 99) / 100))
		[ "$left" -gt 0 ] || why=wall-time
		[ -z "$why" ] || { give_notice "$why" && return; }
		[ "$left" -lt "$notice_step" ] || left=$notice_step
		sleep "$left" &
		pause=$!
		wait "$pause"
	done
}

# ask_about_preemption: at the start of a grace time, Slurm signals only the steps of a job. So a script can end because
# its srun has saved, although this wrapper has got no signal.
ask_about_preemption() {
	[ ! -e "$dir/notice" ] && [ -n "${SLURM_JOB_ID:-}" ] || return 0
	PATH=$PATH${srun:+:${srun%/*}}
	if when=$(squeue --noheader --jobs="$id" --Format=PreemptTime); then
		case $when in *[0-9]*) echo batch-system >"$dir/notice" ;; esac
	elif command -v srun >/dev/null; then
		command : >"$dir/unanswered"
	fi
}
