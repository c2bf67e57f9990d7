# shellcheck shell=sh disable=SC2034,SC2154,SC2329 # the inserted parts and eval use variables and functions
# Runs a command, and waits for the processes that outlive it. Slurm, or the end of a container, would kill them.
# The command must get its variables unchanged, so it starts before this script sets ordinary ones.
# The script may run in a container that has few programs. The role, mpitask.sh or init.sh, has the four steps.

@ROLE@
# The launcher may talk to the task through any open file, so a free number is needed. It first carries standard input,
# which a background process would lose, and then marks the processes of this task.
for consort_fd in 9 8 7 6 5 4 3 ''; do [ -e "/proc/$$/fd/$consort_fd" ] || break; done
[ -n "$consort_fd" ] && [ -r "/proc/$$/comm" ] || exec "$@"

consort_dir=@DIR@ consort_mark=CONSORT_TASK_MARK=${CONSORT_MARK:-}$$.
! /usr/bin/env --default-signal=INT,QUIT /bin/sh -c : 2>/dev/null || set -- /usr/bin/env --default-signal=INT,QUIT "$@"
before_start
consort_run() { export "${consort_mark?}" && exec "$@"; }
eval "{ consort_run \"\$@\" <&$consort_fd $consort_fd</proc/$$/comm & } $consort_fd<&0"
pid=$! caught='' cause=-

@SIGNALS@
trap 'forward INT' INT
trap 'forward QUIT' QUIT
exec </dev/null >/dev/null 2>&1 # the launcher reports signals

LC_ALL=C PATH=/usr/bin:/bin
dir=$consort_dir mark=$consort_mark mark_fd=$consort_fd mark_file=/proc/$$/comm
stderr= # other tasks may have the same

@LEFTOVERS@
after_start
await_code
after_end
set -C # of many tasks, the first one reports
! has_leftovers || end_leftovers "$dir/task-leftovers"
before_exit

if [ "$status" -gt 128 ]; then
	signal=$(kill -l "$status")
	case $signal in
	HUP | INT | QUIT | ILL | TRAP | ABRT | BUS | FPE | KILL | USR[12] | SEGV | PIPE | ALRM | TERM | XCPU | XFSZ)
		# shellcheck disable=SC3045 # the shells of Linux have it
		ulimit -c 0 # keeps the core file of the task
		trap - "$signal"
		kill -s "$signal" "$$"
		;;
	esac
fi
exit "$status"
