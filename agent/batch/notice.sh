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

# expects WORD: whether the adapter has named one of the habits of a batch system that notice.go lists.
expects() {
	case ,${CONSORT_PREEMPTION:-}, in *,"$1",*) return 0 ;; esac
	return 1
}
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

# with_slurm COMMAND...: prefers the agent's version of Slurm's commands to one in /usr/bin.
with_slurm() (
	PATH=${srun:+${srun%/*}:}$PATH
	"$@"
)

# is_preempted: asks Slurm whether a grace time has begun. The status is 2 if there is no answer.
is_preempted() {
	when=$(with_slurm squeue --noheader --jobs="$id" --Format=PreemptTime) || return 2
	case $when in *[0-9]*) return 0 ;; esac
	return 1
}

# await_grace_time: at the start of a grace time, Slurm sends TERM only to the steps of a job, so an idle step waits for
# it. The kind of step that salloc uses for its shell takes neither resources nor a number from the steps of the code.
# Slurm ends it with the job.
await_grace_time() {
	trap '' HUP USR1 USR2 XCPU
	cd / || return
	while :; do
		with_slurm srun --interactive --nodes=1 --ntasks=1 --mpi=none --quiet /bin/sh -c \
			'trap "" HUP INT QUIT USR1 USR2 XCPU ALRM; exec sleep 2000000000' </dev/null >/dev/null 2>&1
		status=$?
		[ ! -e "$dir/notice" ] || return 0
		[ "$status" = 143 ] || break
		is_preempted # the code may have signalled its own steps
		[ "$?" = 1 ] || { give_notice batch-system; return 0; }
	done
	command : >"$dir/unwatched"
}

# ask_about_preemption: a script can end because its srun has saved in a grace time, before this wrapper knows of it.
ask_about_preemption() {
	[ ! -e "$dir/notice" ] && [ -n "${SLURM_JOB_ID:-}" ] || return 0
	is_preempted
	case $? in
	0) echo batch-system >"$dir/notice" ;;
	2) ! with_slurm command -v srun >/dev/null || command : >"$dir/unanswered" ;;
	esac
}

# start_notifiers: runs after the start of the code.
start_notifiers() {
	[ -z "$caught" ] || give_notice batch-system # a signal came during the start
	await_notice &
	notifier=$!
	expects term-to-steps || return 0
	await_grace_time &
	notifier="$notifier $!"
}
