#!/bin/sh
# Runs the code of one Consort attempt, at most once, and writes how it ended to the file exit.
# Inserted text is always in single quotes. Every line works in any POSIX shell.

LC_ALL=C
PATH=/usr/bin:/bin${PATH:+:$PATH}
umask 077
dir=@DIR@
news=@NEWS@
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

# announce EVENT: makes the agent look into the folder; see news.go. Without this, it does so some seconds later.
announce() { command : >"$news/$job.$epoch.$1"; } 2>/dev/null

# refresh: on NFS, only opening a folder shows at once what other machines have changed in it.
refresh() { command : <"$dir"; } 2>/dev/null

# until_written COMMAND...: repeats a command that writes to the folder, because the disk or the quota may be full for a
# while. Meanwhile the folder has the sticky bit, a sign for the agent that needs no room.
until_written() {
	tries=0
	until "$@"; do
		tries=$((tries + 1))
		[ "$tries" -lt 600 ] && [ -w "$dir" ] || exit 74 # without the folder, waiting is useless
		[ "$tries" != 1 ] || [ ! -e "$dir/room" ] || { rm -f "$dir/room" && continue; }
		[ "$tries" != 3 ] || { chmod +t "$dir" && announce full; }
		sleep 1
	done
	[ "$tries" -lt 3 ] || chmod -t "$dir"
}

# is_whole FILE: whether the last line is "done". NFS can accept a write and refuse it when the file is closed, and a
# shell does not notice that.
is_whole() {
	last=
	while read -r line; do last=$line; done <"$1"
	[ "$last" = 'done' ]
}

# claim_start: with noclobber, only one process can create the file. A second one ends here, without starting the code.
claim_start() {
	set -C
	command : >"$dir/started" && set +C && return
	set +C
	refresh
	[ ! -e "$dir/started" ] && [ ! -L "$dir/started" ] && [ -d "$dir" ] || exit 75
	return 1
}

write_started() {
	printf 'consort-started 1\njob %s\nepoch %s\nid %s\nhost %s\npid %s\nboot %s\ndone\n' \
		"$job" "$epoch" "$id" "$host" "$$" "$boot" >"$dir/started" && is_whole "$dir/started"
}

refresh
until_written claim_start
until_written write_started
announce started

# A code can use up the quota itself, and its files are removed only after its end is known. So keep room for that.
printf '%16384s' '' 2>/dev/null >"$dir/room"

# For the provenance. Arm processors have only the number of their part.
while read -r line && [ -n "$line" ]; do
	case $line in
	'model name'*) printf %s "${line#*:}" >"$dir/processor" && break ;;
	'CPU part'*) printf %s "Arm${line#*:}" >"$dir/processor" && break ;;
	esac
done 2>/dev/null </proc/cpuinfo

# write_exit STATUS PROBLEM: writes how the code ended. The times of the files started and exit are those of its start
# and end, which saves two processes for the command date.
write_exit() {
	{
		printf 'consort-exit 1\njob %s\nepoch %s\nid %s\nhost %s\n' "$job" "$epoch" "$id" "$host" &&
			printf 'pid %s\nboot %s\n' "$$" "$boot" &&
			printf 'status %s\nerror %s\ncause %s\n' "$1" "$2" "$cause" &&
			times &&
			echo done
	} >"$dir/exit.new" && is_whole "$dir/exit.new"
}

@NODES@
@OUTPUTS@
@PROBES@
# finish STATUS [PROBLEM]: writes the file exit; PROBLEM is why the code could not start. The outputs are on disk before
# the file exit is. If a power cut within seconds destroys the file exit, the code runs again.
finish() {
	trap '' TERM HUP USR1 USR2 XCPU PIPE # the code has ended
	! has_new_refusals || until_written create "$dir/refusals"
	use_probes
	until_written write_exit "$1" "${2:--}"
	sync_outputs || until_written write_exit "$1" sync
	"$sync" "$dir" "$dir"/* 2>/dev/null
	# An empty file refers to exit.new, and needs no process. But the code may have made one, or used up the quota.
	if [ -e "$dir/exit" ] || [ -L "$dir/exit" ] || ! command : 2>/dev/null >"$dir/exit"; then
		mv -f "$dir/exit.new" "$dir/exit" || exit 74
	fi
	announce exit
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
create "$stdout" || { [ -w "${stdout%/*}" ] && until_written create "$stdout"; } || finish 126 stdout
create "$stderr" || { [ -w "${stderr%/*}" ] && until_written create "$stderr"; } || finish 126 stderr

# signal_group SIGNAL: the code leads a process group of its own, if there is the command setsid.
signal_group() { kill -s "$1" -- "-$pid" 2>/dev/null || kill -s "$1" "$pid" 2>/dev/null; }
end_code() { signal_group "$1"; }

@REPORTS@@VARIABLES@@SHORTEN@@LAUNCHER@[ -z "$caught" ] || finish 143 signal

# A shell starts background processes with INT and QUIT ignored, and so the code.
@START@ <"$stdin" >>"$stdout" 2>>"$stderr" 9<"$dir/started" &
pid=$!
[ -z "$caught" ] || kill -s "$caught" "$pid" 2>/dev/null
@LIMIT@
@WATCH@
await_code
[ -z "$sampler" ] || kill "$sampler" 2>/dev/null
for process in $notifier; do kill "$process" 2>/dev/null; done
[ "$nodes" = 1 ] || refresh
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
