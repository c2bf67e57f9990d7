# shellcheck shell=sh disable=SC2034,SC2154 # a part of wrapper.sh, for a code that an MPI launcher starts

has_tasks=yes
set -- "$@" CONSORT_STARTED="$(date +%s)"
command : >"$dir/task-status" # NFS would remember for a while that the file is missing

# end_code SIGNAL: each task keeps the run limit itself, because launchers answer TERM with KILL for all tasks. The
# launcher is ended only if it outlives them.
end_code() {
	[ "$1" = KILL ] || return 0
	for signal in TERM KILL; do
		sleep 5 &
		pause=$!
		wait "$pause"
		signal_group "$signal"
	done
}

# read_task_status: takes the status of the task that failed first. srun reports the highest one, which may be that of
# a task that it has killed. A task reports a success other than 0 here too.
read_task_status() {
	while read -r outcome number; do
		case $outcome.$number in
		*.*[!0-9]* | *. | *.????*) ;;
		failed.*) status=$number && return ;;
		ok.*) [ "$status" != 0 ] || status=$number ;;
		esac
	done <"$dir/task-status"
}

