# shellcheck shell=sh disable=SC2034,SC2154 # a part of wrapper.sh, for a code that can save a checkpoint

notice_after=@AFTER@ notice_step=@STEP@ # in units of 10 ms, and in seconds
notice_at=                              # stays empty if the part lasts until the job's run limit
read_clock
[ "$notice_after" = 0 ] || notice_at=$((now + notice_after))

part_start=$(date +%s) part_limit=@LIMIT@ downtime=@DOWNTIME@ latest=@LATEST@ # in seconds
part_end=$((part_start + part_limit))
if [ "$downtime" -gt "$part_start" ] && [ "$part_end" -gt "$latest" ]; then
	part_end=$latest
elif [ -z "$notice_at" ]; then
	part_end=9999999999 # no part can follow, so saving is of no use
fi
set -- "$@" CONSORT_PART_END="$part_end"

# give_notice WHY: asks the code once to save its state. The file is first, because the code may end at once.
give_notice() {
	[ ! -e "$dir/notice" ] || return 0
	echo "$1" >"$dir/notice"
	if @TO_GROUP@; then
		command : >"$dir/to-group" # for init.sh
		signal_group @SIGNAL@
	else
		kill -s @SIGNAL@ "$pid" 2>/dev/null
	fi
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

own_signal=@SIGNAL_OF_CODE@
# A script must keep TERM: a pool of Python ends its workers with that signal, and would wait for ever.
if ! @TO_GROUP@ && [ "$own_signal" != TERM ] && expects @TERM_REACHES@; then
	command : >"$dir/ignores-term"
	set -- "$@" CONSORT_IGNORE_TERM=yes
fi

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

# note NAME: creates an empty file in the attempt's folder.
note() { command : >"$dir/$1"; }

# ask_about_preemption: a script can end in a grace time, before this wrapper knows of it. Its srun may have saved, or
# it got the signal first.
ask_about_preemption() {
	[ ! -e "$dir/notice" ] && [ -n "${SLURM_JOB_ID:-}" ] || return 0
	if [ -z "${CONSORT_SANDBOX:-}" ]; then
		ask_slurm
	else
		echo ask # the starter
		until [ -e "$dir/asked" ]; do sleep 0.1; done
	fi
	[ ! -e "$dir/preempted" ] || echo batch-system >"$dir/notice"
}

# start_notifiers: runs after the start of the code.
start_notifiers() {
	[ -z "$caught" ] || give_notice batch-system # a signal came during the start
	await_notice &
	notifier=$!
	expects term-to-steps && [ -z "${CONSORT_SANDBOX:-}" ] || return 0 # otherwise the starter waits for it
	await_grace_time &
	notifier="$notifier $!"
}
