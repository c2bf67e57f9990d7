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
has_inputs=@INPUTS@
srun=@SRUN@
watcher_dir=@WATCHER@

@ID@
@MARKERS@
[ -z "${CONSORT_SANDBOX:-}" ] || announce() { echo "$1"; } # the starter passes it on
refresh
until_written claim_start
until_written write_started
announce started
prepare_report

@NODES@
@OUTPUTS@
@PROBES@
# finish STATUS [PROBLEM]: see report_end.
finish() {
	trap '' TERM HUP USR1 USR2 XCPU PIPE # the code has ended
	report_end "$@"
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
await_steps() { :; }

start_read_watcher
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
[ -n "$in_time" ] || await_steps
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
