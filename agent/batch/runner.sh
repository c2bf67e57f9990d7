#!/bin/sh
# A runner: the batch job that runs the wrappers of many Consort attempts. pack.go describes its files.
# Inserted text is a number, or in single quotes. Every line works in any POSIX shell. Times are in units of 10 ms.
# shellcheck disable=SC2034,SC2154,SC2317,SC2329 # the inserted parts set and use variables and functions

LC_ALL=C
PATH=/usr/bin:/bin${PATH:+:$PATH}
umask 077
work=@WORK@
name=@NAME@
pack=@PACK@
tickets=@TICKETS@
starters=@STARTERS@ # empty if the attempts run outside the sandbox
index=@INDEX@
lanes=@LANES@ cores=@CORES@ gpus=@GPUS@ memory=@MEMORY@ # attempts side by side, and what each of them has
limit=@LIMIT@ wall=@WALL@ least=@LEAST@ # the run limit of the pack; the wall time requested, and the least one accepted
window=@WINDOW@ turn=@TURN@ linger=@LINGER@ grace=@GRACE@
is_open=yes # it takes further attempts
result=0
busy=  # numbers of the lanes that have an attempt
free=
ended= # key of the attempt that has just ended

@ID@
@LEFTOVERS@
@LANE@
@STEP@

# load LANE and save LANE: the variables of the attempt in a lane.
load() { eval "pid=\$pid_$1 dir=\$dir_$1 key=\$key_$1 end=\$end_$1"; }
save() { eval "pid_$1=\$pid dir_$1=\$dir key_$1=\$key end_$1=\$end"; }

# pass_on SIGNAL: some batch systems signal only the first process of a job.
pass_on() {
	is_open=
	for signalled in $busy; do eval "kill -s $1 \"\$pid_$signalled\"" 2>/dev/null; done
}

# ask_slurm: prints the seconds that this job has left, or nothing.
ask_slurm() {
	timeout 10 squeue --noheader --all --jobs="$SLURM_JOB_ID" --name="$name" --format='%i %L' | awk -v id="$id" '
		$1 == id && $2 ~ /^([0-9]+-)?[0-9:]+$/ {
			n = split("0:0:" $2, part, /[-:]/)
			print ((part[n - 3] * 24 + part[n - 2]) * 60 + part[n - 1]) * 60 + part[n]
			exit
		}'
}

# fit_window: shortens the window to the wall time that Slurm has granted, as planPack does for a partition's limit. The
# variables exist since Slurm 23.02. After a start by backfill, they show the least time, also if the job has got more.
fit_window() {
	[ "$least" != 0 ] && [ "${SLURM_JOB_NAME:-}" = "$name" ] || return 0
	[ $(((${SLURM_JOB_END_TIME:-0} - ${SLURM_JOB_START_TIME:-0}) * 100)) -lt "$wall" ] || return 0
	granted=$(ask_slurm)
	granted=$((${granted:-$least / 100} * 100))
	[ "$granted" -ge "$wall" ] || window=$(((granted - limit) * 2 / 3))
}

# read_ticket NUMBER LIMIT KEY FOLDER...: sets key and dir, and fails if the wall time is too short for the attempt.
read_ticket() {
	case ${2:-x} in *[!0-9]*) return 1 ;; esac
	[ "$#" -gt 3 ] && [ $((now - born + $2 * 100)) -le $((limit + window)) ] || return 1
	key=$3 dir=$work
	shift 3
	for part; do dir=$dir/$part; done
}

# take_tickets: fills the free lanes, with the oldest tickets first. Only one runner can remove a ticket.
take_tickets() {
	[ -d "$tickets" ] || command : <"$work/packs" # on NFS, only opening a folder shows new files at once
	set -- "$tickets"/*,*
	[ -z "$ended" ] || set -- "$@" "$tickets/.$ended+"* # its successor
	ended=
	[ $((now - born)) -lt "$window" ] || is_open=
	if [ $((now - born)) -ge "$turn" ] && command : <"$pack" && [ -e "$pack/yield" ]; then is_open=; fi
	for ticket; do
		[ "$ticket" != "$tickets/0,avoid,$host" ] || is_open= # it comes before all tickets
		[ -n "$is_open" ] && [ -n "$free" ] || return 0
		IFS=,
		# shellcheck disable=SC2086 # the fields of the name
		set -- ${ticket##*/}
		unset IFS
		if read_ticket "$@" && [ -e "$ticket" ] && rm "$ticket" 2>/dev/null; then
			lane=${free%% *} free=${free#* }
			run_attempt &
			pid=$! end=
			save "$lane"
			busy="$busy$lane "
		fi
	done
}

# watch_attempt LANE: ends the attempt if it is aborted.
watch_attempt() {
	load "$1"
	kill -s 0 "$pid" 2>/dev/null || echo "$key $1 1" >&8 # the lane was killed, unless it has reported already
	command : 2>/dev/null <"$dir"
	if [ -z "$end" ] && [ -e "$dir/abort" ]; then
		end=$((now + grace))
		kill -s TERM "$pid" 2>/dev/null
		signal_code TERM
	elif [ -n "$end" ] && [ "$now" -ge "$end" ]; then
		signal_code KILL
	fi
	save "$1"
}

# free_lane KEY LANE RESULT: handles the report of a lane. After a result other than 0, the runner ends.
free_lane() {
	load "$2"
	[ "$key" = "$1" ] || return 0
	wait "$pid"
	[ ! -e "$dir/exit" ] || ended=$key # otherwise another batch job may be running it
	key=
	save "$2"
	still=
	for other in $busy; do [ "$other" = "$2" ] || still="$still$other "; done
	busy=$still free="$free$2 "
	[ "$3" = 0 ] || is_open='' result=$3
	read_clock
	active=$now
}

# await_event SECONDS: waits for the report of a lane, a signal, or the end of a pause.
await_event() {
	pauses=$((pauses + 1))
	{
		sleep "$1" 2>/dev/null || sleep 1
		echo "pause $pauses" >&8
	} &
	timer=$!
	while read -r event number outcome <&8; do
		[ "$event" = pause ] || { free_lane "$event" "$number" "$outcome"; return; }
		[ "$number" != "$pauses" ] || { wait "$timer"; return; }
	done
}

# open_events: opens a named pipe for the reports of the lanes.
open_events() {
	for place in "${TMPDIR:-/tmp}" /dev/shm "$pack"; do
		pipe=$place/.consort-events-$id-$$
		mkfifo "$pipe" || continue
		exec 8<>"$pipe"
		rm -f "$pipe"
		return 0
	done
	return 1
}

run_attempts() {
	read_clock
	born=$now active=$now watched=$now pauses=0 lane=0
	while [ "$lane" -lt "$lanes" ]; do free="$free$lane " lane=$((lane + 1)); done
	[ "$lanes" = 1 ] || divide_node
	fit_window

	while :; do
		read_clock
		[ -z "$is_open" ] || [ -z "$free" ] || take_tickets
		[ -n "$busy" ] || { [ -n "$is_open" ] && [ $((now - active)) -lt "$linger" ]; } || return 0
		if [ $((now - watched)) -ge 200 ]; then
			watched=$now
			for lane in $busy; do watch_attempt "$lane"; done
		fi

		if [ -z "$is_open" ] || [ -z "$free" ] || [ $((now - active)) -ge "$linger" ]; then
			await_event 2
		elif [ $((now - active)) -lt 100 ]; then
			await_event 0.1 # the site gets its next job when one has ended
		else
			await_event 0.5
		fi
	done
}

main() {
	open_events || exit 74
	# With noclobber, this fails at a second start, and if the agent has dismissed this runner.
	set -C
	command : 2>/dev/null >"$pack/$id.run" || exit 0
	set +C

	trap 'pass_on TERM' TERM
	trap 'pass_on HUP' HUP
	trap 'pass_on USR1' USR1
	trap 'pass_on USR2' USR2
	trap 'pass_on XCPU' XCPU
	run_attempts
	[ -z "${group:-}" ] || remove_groups
	command : >"$pack/$id.end"
	exit "$result"
}

# shellcheck disable=SC2086 # a list
[ -z "${SLURM_CONSORT_LANE:-}" ] || enter_lane $SLURM_CONSORT_LANE
main
# end of the wrapper
