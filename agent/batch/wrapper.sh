#!/bin/sh
# Runs the code of one Consort attempt, at most once, and writes how it ended to the file exit.
# Inserted text is always in single quotes. Every line works in any POSIX shell.

LC_ALL=C
PATH=/usr/bin:/bin${PATH:+:$PATH}
umask 077
sync=sync # the shell of a static BusyBox has its own sync, which ignores errors
[ ! -x /bin/sync ] || sync=/bin/sync
dir=@DIR@
job=@JOB@
epoch=@EPOCH@
workdir=@WORKDIR@
stdin=@STDIN@
stdout=@STDOUT@
stderr=@STDERR@
tmp=@TMPDIR@
mark=CONSORT_MARK=$job.$epoch.$$. # a variable that only the processes of the code have
mark_fd=9 mark_file=$dir/started # and an open file
pid=
caught=
cause=- # what ended the code, if it did not end by itself
watcher=
notifier=
sampler=
spent=0 # seconds of the run limit that are over when the code starts
has_tasks=
srun=@SRUN@

@ID@
# The process number is valid only until the next boot of the machine, so the boot's id is stored with it.
boot=-
[ ! -r /proc/sys/kernel/random/boot_id ] || read -r boot </proc/sys/kernel/random/boot_id

host=${SLURM_JOB_NODELIST:-} # such as n[1-3]
[ -n "$host" ] && [ "${#host}" -le 255 ] || host=${SLURMD_NODENAME:-}
[ -n "$host" ] || [ ! -r /proc/sys/kernel/hostname ] || read -r host </proc/sys/kernel/hostname
[ -n "$host" ] || host=$(uname -n)

# until_written COMMAND...: repeats a command that writes to the folder, because the disk may be full for a while.
until_written() {
	tries=0
	until "$@"; do
		tries=$((tries + 1))
		[ "$tries" -lt 600 ] && [ -w "$dir" ] || exit 74 # without the folder, waiting is useless
		sleep 1
	done
}

write_started() {
	printf 'consort-started 1\njob %s\nepoch %s\nid %s\nhost %s\npid %s\nboot %s\ndone\n' \
		"$job" "$epoch" "$id" "$host" "$$" "$boot" >"$dir/started"
}

# With noclobber, only one process can create the file. A second one ends here and does not start the code.
set -C
command : >"$dir/started" || exit 75
set +C
until_written write_started

# write_exit STATUS PROBLEM: writes how the code ended. The times of the files started and exit are those of its start
# and end, which saves two processes for the command date.
write_exit() {
	{
		printf 'consort-exit 1\njob %s\nepoch %s\nid %s\nhost %s\n' "$job" "$epoch" "$id" "$host" &&
			printf 'pid %s\nboot %s\n' "$$" "$boot" &&
			printf 'status %s\nerror %s\ncause %s\n' "$1" "$2" "$cause" &&
			times &&
			echo done
	} >"$dir/exit.new"
}

# sync_outputs: writes the outputs, their directories, the logs and exit.new to disk. One call for the whole file system
# is faster than one for each file. If sync does not have the option -f, it writes all file systems.
sync_outputs() {
	if [ -n "${CONSORT_SYNC:-}" ] && printf . >&8 && read -r answer <&8; then
		[ "$answer" = synced ]
		return
	fi 2>/dev/null
	"$sync" -f "$dir" && return
	! "$sync" -f /dev/null && "$sync"
}

# finish STATUS [PROBLEM]: writes the file exit; PROBLEM is why the code could not start. The outputs are on disk before
# the file exit is. If a power cut within seconds destroys the file exit, the code runs again.
finish() {
	trap '' TERM HUP USR1 USR2 XCPU PIPE # the code has ended
	until_written write_exit "$1" "${2:--}"
	sync_outputs || write_exit "$1" sync || exit 74
	# An empty file refers to exit.new, and needs no process. But the code may have made one, or used up the quota.
	if [ -e "$dir/exit" ] || [ -L "$dir/exit" ] || ! command : 2>/dev/null >"$dir/exit"; then
		mv -f "$dir/exit.new" "$dir/exit" || exit 74
	fi
	case $1 in
	99 | 100) exit 1 ;; # Grid Engine would run the job again after 99 or 100
	esac
	exit "$1"
}

@MEMORY@
@LEFTOVERS@
@SIGNALS@
cd "$workdir" || finish 126 workdir
command : <"$stdin" || finish 126 stdin
command : >>"$stdout" || finish 126 stdout
command : >>"$stderr" || finish 126 stderr

# signal_group SIGNAL: the code leads a process group of its own, if there is the command setsid.
signal_group() { kill -s "$1" -- "-$pid" 2>/dev/null || kill -s "$1" "$pid" 2>/dev/null; }
end_code() { signal_group "$1"; }

@REPORTS@@VARIABLES@@SHORTEN@@LAUNCHER@[ -z "$caught" ] || finish 143 signal

# A shell starts background processes with INT and QUIT ignored, and so the code.
@START@ <"$stdin" >>"$stdout" 2>>"$stderr" 8<&- 9<"$dir/started" &
pid=$!
[ -z "$caught" ] || kill -s "$caught" "$pid" 2>/dev/null
@LIMIT@
@WATCH@
await_code
[ -z "$sampler" ] || kill "$sampler" 2>/dev/null
[ -z "$notifier" ] || kill "$notifier" 2>/dev/null
[ -z "$has_tasks" ] || read_task_status

in_time=yes
[ ! -e "$dir/limit" ] || in_time=
if has_leftovers; then
	command : >"$dir/leftovers"
	end_leftovers "$dir/leftovers"
fi
[ -z "$watcher" ] || kill "$watcher" 2>/dev/null
[ -z "$notifier" ] || ask_about_preemption

[ -n "$in_time" ] || cause=run-limit
! killed_for_memory || cause=out-of-memory
finish "$status"
# end of the wrapper
