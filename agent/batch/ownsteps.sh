# shellcheck shell=sh disable=SC2154 # a part of wrapper.sh, for a code that may call Slurm's srun itself
#
# srun answers TERM by killing its tasks at once. So at the run limit, Slurm sends TERM to the tasks, on all nodes, and
# srun is spared until their time to save is over.

# find_srun: sets sruns to the code's srun processes, and fails if there are none. It sets companions to the other
# processes in the code's process group.
find_srun() {
	sruns=
	companions=
	[ -n "${SLURM_JOB_ID:-}" ] && [ -z "${CONSORT_BATCH_ID:-}${CONSORT_SANDBOX:-}" ] && find_leftovers || return 1
	for process in $found; do
		read -r stat 2>/dev/null <"$process/stat" || continue
		process=${process#/proc/}
		# shellcheck disable=SC2086 # state, parent, process group and more
		set -- ${stat##*) }
		case $stat in
		"$process (srun) "*) sruns="$sruns $process" ;;
		*) [ "$3" != "$pid" ] || [ "$process" = "$pid" ] || companions="$companions $process" ;;
		esac
	done
	[ -n "$sruns" ]
}

# own_steps: prints the code's steps for scancel. In a lane, the other steps of the batch job belong to neighbours.
own_steps() {
	if [ -z "${CONSORT_LANE:-}" ]; then
		echo "$id"
		return
	fi
	for task in "$dir"/lane-task.*; do
		[ ! -e "$task" ] || echo "$id.${task##*.}"
	done | sort -u
}

# warn_steps: the script gets TERM first, so that it starts no further step.
# shellcheck disable=SC2086 # lists
warn_steps() {
	case "$sruns " in
	*" $pid "*) kill -s TERM $companions 2>/dev/null ;;
	*) kill -s TERM "$pid" $companions 2>/dev/null ;;
	esac
	steps=$(own_steps)
	[ -n "$steps" ] && PATH=${srun:+${srun%/*}:}$PATH timeout 20 scancel --signal=TERM $steps
}

# shellcheck disable=SC2086 # a list
end_code() {
	if ! find_srun; then
		signal_group "$1"
	elif [ "$1" = TERM ]; then
		warn_steps || kill -s TERM $sruns 2>/dev/null
	else
		kill -s TERM $sruns 2>/dev/null # a killed srun would leave its tasks behind
		sleep 2
		kill -s KILL $sruns 2>/dev/null
		signal_group KILL
	fi
}

# await_steps: the script usually ends before its tasks have saved. The watcher ends after it has killed them.
await_steps() {
	while kill -s 0 "$watcher" 2>/dev/null && find_srun; do sleep 1; done
}

