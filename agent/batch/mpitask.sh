# shellcheck shell=sh disable=SC2034,SC2154,SC3013 # a role of task.sh; Linux has test -ef
# One task of an MPI launcher. It reports a failure of its own, and keeps the run limit.

# keep_words: passes standard input on to standard error, and prints its end. A launcher mixes the lines of all tasks.
keep_words() {
	trap '' TERM HUP INT QUIT USR1 USR2 XCPU PIPE
	PATH=/usr/bin:/bin
	{ tee /proc/self/fd/3 >&2; } 3>&1 | tail -c 65536
}

make_pipe() (
	PATH=/usr/bin:/bin
	command -v tee && command -v tail && command -v rm || exit 1
	file=$(mktemp /dev/shm/.consort-XXXXXX || mktemp /tmp/.consort-XXXXXX) || exit 1
	mkfifo -m 600 "$file.pipe" || { rm -f "$file" && exit 1; }
	echo "$file" >&3
) 3>&1 >/dev/null 2>&1

before_start() {
	consort_started=${CONSORT_STARTED:-} consort_keeper=''
	unset CONSORT_STARTED
	consort_notice=@NOTICE@
	[ "${consort_notice:-USR1}" = USR1 ] || trap '' USR1 # launchers send it to the program too
	[ -z "${CONSORT_IGNORE_TERM:-}" ] || trap '' TERM
	unset CONSORT_IGNORE_TERM
	consort_words=$(make_pipe) || return 0
	keep_words >"$consort_words" <"$consort_words.pipe" &
	consort_keeper=$!
	exec 2>"$consort_words.pipe"
}

# end_code SIGNAL: signals all processes of this task.
end_code() {
	[ "$1" != TERM ] || true >"$saving"
	find_leftovers || found=$pid
	for process in $found; do kill -s "$1" "${process#/proc/}"; done
}

# pass_notice SIGNAL: asks the program to save its state. A preemption may signal only the tasks, and not the wrapper.
pass_notice() {
	[ "$1" != TERM ] || cause=signal
	has_failed_task || [ -e "$dir/notice" ] || echo batch-system >"$dir/notice"
	forward "$consort_notice"
}

@KILLS@
# watch_memory: the wrapper sees only the first node. It ends the job when it finds the file memory.
watch_memory() {
	job='' epoch='' kills=0 pause=''
	trap 'kill "$pause"; exit 0' TERM
	trap '' HUP USR1 USR2 XCPU
	while [ "$kills" = 0 ]; do
		kill -s 0 "$$" || exit 0
		sleep 5 &
		pause=$!
		wait "$pause"
		count_memory_kills /proc/self
	done
	true >"$dir/memory"
}

after_start() {
	if [ -n "$consort_keeper" ]; then
		exec <"$consort_words"
		rm -f "$consort_words" "$consort_words.pipe"
		stderr=/proc/$consort_keeper/fd/0
	fi
	if [ -n "$consort_notice" ]; then
		trap 'pass_notice USR1' USR1
		trap 'pass_notice TERM' TERM
	fi
	if [ -n "${APPTAINER_CONTAINER:-}" ] && has_failed_task; then forward TERM; fi

	read -r name </proc/sys/kernel/random/uuid || name=$$
	watcher='' guard='' spent=0 saving=$dir/saving-$name
	command -v sleep || return 0
	[ "${SLURM_NODEID:-0}" = 0 ] || { watch_memory & guard=$!; }
	# Both times are rounded down, and the limit must not come early.
	[ -z "$consort_started" ] || ! now=$(date +%s) || spent=$((now - consort_started - 1))
	[ "$spent" -gt 0 ] || spent=0
@LIMIT@
}

has_failed_task() {
	while read -r kind _; do [ "$kind" != failed ] || return 0; done <"$dir/task-status"
	return 1
}

# after_end: a task that a TERM has reached is not the cause of the job's end.
after_end() {
	outcome=failed
	successes=' @OK@ '
	case $successes in *" $status "*) outcome=ok ;; esac
	[ "$outcome" = ok ] || { [ "$cause" = - ] && [ "$status" != 143 ]; } || outcome=stopped
	[ ! -e "$dir/limit" ] || outcome=limit
	case $outcome.$status in
	ok.0 | stopped.* | limit.*) ;;
	*) echo "$outcome $status" >>"$dir/task-status" ;;
	esac
}

before_exit() {
	[ -z "$watcher" ] || kill "$watcher"
	[ -z "$guard" ] || kill "$guard"
	[ -z "$consort_keeper" ] || wait "$consort_keeper"
	case $outcome in
	ok) exit 0 ;; # after any other status, the launcher ends all tasks
	limit) await_saving && exit 0 ;;
	failed) report_failure ;;
	esac
}

# report_failure: often all tasks fail, and only one prints why. So a silent task gives the others a moment.
report_failure() {
	words=$(cat)
	[ -z "$words" ] || printf '%s\n' "$words" >"$dir/task-stderr-$status"
	if [ -s "${CONSORT_ERROR_FILE:-}" ]; then
		head -c 4096 "$CONSORT_ERROR_FILE" >"$dir/task-error-$status"
	elif [ -z "$words" ]; then
		sleep @PAUSE@
	fi
	[ -z "${APPTAINER_SHARENS_MASTER:-}" ] || stop_neighbours
}

# stop_neighbours: Apptainer hides the end of this task from the launcher until the tasks that share its container have
# ended. A task that joins later finds the failure in after_start.
stop_neighbours() {
	for process in /proc/[0-9]*; do
		[ "$process/ns/mnt" -ef /proc/self/ns/mnt ] && [ "$process/cwd" -ef . ] || continue
		[ "$process" = "/proc/$$" ] || kill "${process#/proc/}"
	done
}

# await_saving: mpirun kills all tasks if one ends without MPI_Finalize. So this one stays while others save their work.
await_saving() {
	sleep 2 # the timers of the tasks differ
	rm -f "$saving"
	while set -- "$dir"/saving-* && [ -e "$1" ] && [ "$cause" = - ]; do sleep 1 || break; done
	return 0
}
