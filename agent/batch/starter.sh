#!/bin/sh
# Starts the wrapper of one Consort attempt in a sandbox, and stays outside. The arguments are those of the shell that
# runs inside. starter.go describes the processes. Inserted text is always in single quotes.
# shellcheck disable=SC2034,SC2119,SC2120,SC2154,SC2317,SC2329,SC3067 # the inserted parts set and use variables and functions

LC_ALL=C
PATH=/usr/bin:/bin${PATH:+:$PATH}
umask 077
dir=@DIR@
news=@NEWS@
job=@JOB@
epoch=@EPOCH@
tmp=@TMPDIR@
claim=@CLAIM@
bwrap=@BWRAP@
srun=@SRUN@
scratch=@SCRATCH@
program=${1:-$dir/wrapper}
pid='' caught='' cause=- steps='' has_asked=''

@ID@
@MARKERS@
@MOUNTS@
@PREEMPTION@

# A code can change everything in its folder, also the file started. So after it, nothing may start there again.
if [ -n "$claim" ]; then
	set -C
	command : 2>/dev/null >"$claim" || [ ! -e "$claim" ] || exit 75
	set +C
fi

# fail REASON: reports that the code has not run.
fail() {
	echo "$1" >&2
	[ -n "$dir" ] || exit 126
	refresh
	until_written claim_start
	until_written write_started
	echo "$1" >"$dir/@REASON@"
	until_written write_exit 126 sandbox
	command : >"$dir/exit"
	announce exit
	exit 126
}

# open_pipes: orders go in by 7 and 6, and news come out by 8.
open_pipes() {
	for place in /dev/shm /tmp "$dir"; do
		pipe=$place/.consort-$$
		mkfifo "$pipe.in" "$pipe.out" 2>/dev/null || continue
		# shellcheck disable=SC2094 # both ends
		exec 7<>"$pipe.in" 6<"$pipe.in" 9<>"$pipe.out" 8<"$pipe.out"
		rm -f "$pipe.in" "$pipe.out"
		return 0
	done
	return 1
}

# run_sandbox: sets is_up if the sandbox has started, and status if the wrapper has ended. Bubblewrap dies of a signal,
# while the sandbox lives on. So only the pipe shows the end of the job.
run_sandbox() {
	exec 9>/proc/self/fd/8
	eval "set -- $mounts $remounts"
	"$bwrap" --unshare-user --new-session --cap-drop ALL --chdir / "$@" \
		-- /bin/sh -c "$first_process" consort "$program" 4>&2 <&6 >&9 2>&9 6<&- 7>&- 8<&- 9>&- &
	pid=$!
	exec 9>&-
	while caught= && { read -r word rest <&8 || [ -n "$caught" ]; }; do
		case $is_up.$word in
		*.) ;;
		.up) is_up=yes ;;
		.*) said="$word $rest" ;;
		yes.started)
			has_started=yes
			announce started
			watch_preemption
			;;
		yes.progress | yes.full | yes.exit) announce "$word" ;;
		yes.ask) [ -n "$has_asked" ] || { has_asked=yes && ask_slurm 6<&- 8<&-; note asked; } ;;
		yes.status) status=$rest && break ;;
		esac
	done
	wait "$pid"
}

# first_process runs inside. In a PID namespace, it gets no signals, and its end kills all other processes. Its helper
# sends signals and creates files for the starter, and ends the job if the starter was killed.
# shellcheck disable=SC2016 # the inner shell expands it
first_process='echo up
exec 2>&4 4>&- 3<&0 </dev/null
/bin/sh "$1" 3<&- &
wrapper=$!
{
	trap "" TERM HUP USR1 USR2 XCPU
	while read -r order name; do
		if [ "$order" = kill ]; then kill -s "$name" "$wrapper"; else command : >"${1%/*}/$name"; fi
	done
	kill -s KILL "$wrapper"
} <&3 >/dev/null 2>&1 &
wait "$wrapper"
status=$?
kill -s KILL "$!"
echo "status $status"'

forward() {
	caught=$1
	echo kill "$1" >&7
}

# Slurm's commands do not work inside, so the starter looks for a preemption. It writes no file itself, because the
# code may have put a link in its place.
give_notice() { echo kill USR1 >&7; }
note() { echo create "$1" >&7; }
watch_preemption() {
	[ -z "$steps" ] && expects term-to-steps || return 0
	await_grace_time 6<&- 8<&- &
	steps=$!
}

command -v "$bwrap" >/dev/null || fail "bubblewrap ($bwrap) is not installed there"
open_pipes || fail "the node cannot create a named pipe in /dev/shm or /tmp"
trap 'forward TERM' TERM
trap 'forward HUP' HUP
trap 'forward USR1' USR1
trap 'forward USR2' USR2
trap 'forward XCPU' XCPU

choose_tmp
@VIEW@
unset SLURM_JWT
export CONSORT_SANDBOX=yes

# Bubblewrap fails if a mount of the machine disappears while it copies them, as those of an automounter do.
is_up='' has_started='' status=137 said="$bwrap has ended without a message"
for try in 1 2 3 4 5; do
	[ -n "$is_up" ] || run_sandbox
done
[ -n "$is_up" ] || fail "$said"

[ -z "$steps" ] || kill "$steps" 2>/dev/null
[ -n "$has_started" ] || [ -z "$claim" ] || rm -f "$claim" # the agent holds the job back, and may submit it again
case $status in '' | *[!0-9]*) status=137 ;; esac
exit "$status"
# end of the wrapper
