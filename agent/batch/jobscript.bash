# shellcheck shell=bash disable=SC2034,SC2154,SC2329 # jobscript.go adds the first line, the values and the shared parts
# Runs a job script as Slurm would, and writes its start and its end to the attempt's folder.
# Because of the option -p, bash has read neither BASH_ENV nor the functions of the login. It still passes them on.
set +p +o posix

relay_delay=${1:-} # see relay_signals
job_umask=$(umask)
umask 077
unset TMOUT
LC_ALL=C
PATH=/usr/bin:/bin${PATH:+:$PATH}
id=$SLURM_JOB_ID
[ -z "$array_task" ] || id=${SLURM_ARRAY_JOB_ID}_$array_task
host=${SLURM_JOB_NODELIST:-}
[ -n "$host" ] && [ "${#host}" -le 255 ] || host=$SLURMD_NODENAME
cause=-
pid=
early_signals=
grep='grep'
stderr=/proc/$$/fd/7

# The script's input and logs move to other descriptors, so that the logs get no message of this shell.
exec 5<&0 6>&1 7>&2 </dev/null >/dev/null 2>&1
exec 2>>"$dir/batch.log"

# @PARTS@
nodes=${SLURM_JOB_NUM_NODES_HET_GROUP_0:-$nodes}
[ -z "$in_place" ] || nodes=1 # the other nodes have written nothing that is collected

# note_log NAME DESCRIPTOR: adds size and path of a log to the file that logplace.go reads.
note_log() {
	local open=/proc/$$/fd/$2 path size
	[ -f "$open" ] && path=$(readlink "$open") && size=$(stat -L -c %s "$open") || return 0
	[[ $path != "$physical_workdir"/* ]] || path=$workdir${path#"$physical_workdir"} # a node can mount it elsewhere
	printf '%s %s\0' "$size" "$path" >>"$dir/$1"
}

note_logs() {
	note_log "stdout-$1" 6
	note_log "stderr-$1" 7
}

# has_ended_before: whether the agent has seen the end of this very batch job. Each rerun keeps its list from expiring.
has_ended_before() {
	local list
	command : <"${rerun_dir%/*}"
	list=$(grep -lsxF "$job $epoch $id" "${rerun_dir%/*}"/*.list | tail -n 1)
	[ -n "$list" ] && touch "$list"
}

# rerun: becomes the script, without the attempt's folder; see rerun.go.
rerun() {
	exec 2>&7
	cd "$workdir" && mkdir -p "$rerun_dir/work" && touch "$rerun_dir" || exit 74
	for i in "${!consort_rerun_paths[@]}"; do
		file=${consort_rerun_paths[i]}
		mkdir -p "${file%/*}" && printf %s "${consort_rerun_texts[i]}" >"$file" && chmod u+x "$file" || exit 74
	done

	echo "consort: the job had already ended, so Consort does not track this run. For the earlier log: consort job logs $job" >&7
	consort_variables=("${consort_rerun_variables[@]}")
	consort_command=("${consort_rerun_command[@]}")
	become_script
}

explain_refusal() {
	echo "consort: batch job $id cannot start the job $job: it has run already, or $dir is missing." \
		"For the job's log: consort job logs $job" >&7
}

# begin: only the batch job that has started the script can start it again.
begin() {
	refresh
	restart=${SLURM_RESTART_COUNT:-0}
	if [ "$restart" != 0 ] && [ -n "$rerun_dir" ] && has_ended_before; then
		rerun
	elif [ "$restart" != 0 ] && grep -qsx "id $id" "$dir/started"; then
		mv -f "$dir/exit.new" "$dir/exit-before-$restart" 2>/dev/null # see scriptruns.go
		rm -f "$dir/exit" "$dir/exit.new" "$dir/stdout-end" "$dir/stderr-end" "$dir/memory"
		create "$dir/restart-$restart"
		echo "$restart" >>"$dir/requeued"
		! step_was_killed || stderr= # the message is from an earlier run
		return
	fi

	trap explain_refusal EXIT
	until_written claim_start
	trap - EXIT
	until_written write_started
	until_written create "$dir/stdout"
	"$sync" "$dir/started" # the next node reads it if this one fails
}

signals="HUP INT QUIT ILL TRAP ABRT BUS FPE USR1 SEGV USR2 PIPE ALRM TERM CONT TSTP TTIN TTOU URG XCPU XFSZ VTALRM PROF
	WINCH IO PWR SYS $(echo {34..64})"

# on_signals COMMAND: the command gets the name of the signal.
on_signals() {
	for signal in $signals; do
		# shellcheck disable=SC2064 # expanded now
		trap "$1 $signal" "$signal"
	done
}

# shellcheck disable=SC2086 # a list
ignore_signals() { trap '' $signals; }

# relay_signals: reads the signals that the wrapper has received, and sends them to the script. This process is a sibling
# of the script. So if it has received a signal itself, the script has too, and must not get it twice. If Slurm signals
# the processes one by one, that is certain only after relay_delay.
relay_signals() {
	received=
	on_signals receive
	echo ready
	while read -r signal pid || [ "$?" -gt 128 ]; do
		[ -z "$relay_delay" ] || [[ $received == *"<$signal>"* ]] || sleep "$relay_delay"
		if [[ $received == *"<$signal>"* ]]; then
			received=${received/"<$signal>"/}
		else
			kill "-$signal" "$pid"
		fi
	done 2>/dev/null
}

receive() { received+="<$1>"; }

forward() {
	[ "$1" != TERM ] || cause=signal
	if [ -z "$pid" ]; then
		early_signals+=" $1"
	elif kill -0 "$relay"; then
		echo "$1 $pid" >&8
	else
		kill "-$1" "$pid"
	fi
}

# flush_logs: a client of NFS keeps written bytes for up to 30 s, but sends them when the size of the file is asked for.
flush_logs() {
	ignore_signals
	while sleep 2 && kill -0 "$$"; do
		for log in "/proc/$$/fd/6" "/proc/$$/fd/7" "$dir/progress"; do test -s "$log"; done
		announce_progress
	done
} 2>/dev/null

# become_script: restores the job's variables, some of which may have the names of the wrapper's.
become_script() {
	trap - INT QUIT # a shell ignores them in background processes
	exec <&5 >&6 2>&7 5<&- 6>&- 7>&- 8>&- 9<&-
	umask "$job_umask"

	# With --export=NONE, the variables that sbatch was given are missing. Otherwise the node may have changed them.
	[ "${CONSORT_JOB:-}" = "$job" ] || consort_variables+=("${consort_submitted[@]}")
	while IFS= read -r -d '' consort_variable; do
		export "${consort_variable?}"
	done <"/proc/$$/environ" 2>/dev/null
	export "${consort_variables[@]}" "SLURM_TASK_PID=$BASHPID"
	exec -- "${consort_command[@]}"
}

# tick: prints ten lines a second, without starting processes. The wrapper cannot use read -t, which takes over ALRM.
tick() {
	ignore_signals
	exec 2>/dev/null 5<&- 6>&- 7>&-
	exec <> <(:) || return
	while echo; do read -r -t 0.1 _; done
}

# await_script: must not block in wait. There bash jumps out of its signal handler, and loses a second signal that
# arrives at the same time. The ticks also run a trap that became due just before read.
await_script() {
	while kill -0 "$pid"; do
		read -r -u 9 _ || sleep 0.1
	done 2>/dev/null
	ignore_signals
	wait "$pid"
	status=$?
}

begin
physical_workdir=$(pwd -P)
if [ ! . -ef "$workdir" ]; then # Slurm has used /tmp instead
	report_end 126 workdir
	exit 126
fi
note_logs start
announce started
prepare_report
start_read_watcher

# Slurm records the session of the process that submits a job; see leftjobs.go.
read -r _ _ _ _ _ session _ <"/proc/$$/stat"
echo "$session $(uname -n)" >>"$dir/sessions"

flush_logs 5<&- 6>&- 7>&- &
flusher=$!
exec 9< <(tick)
ticker=$!
coproc { relay_signals; }
relay=$!
exec 8>&"${COPROC[1]}"
read -r _ <&"${COPROC[0]}"

on_signals forward
(become_script) &
pid=$!
for early in $early_signals; do forward "$early"; done
await_script

disown -a
kill -KILL "$relay" "$flusher" "$ticker"
note_logs end
! killed_for_memory || create "$dir/memory"
export LC_ALL SLURM_OVERLAP=1 # steps that the script has left behind must not block the sync
[ -z "${SLURM_HET_SIZE:-}" ] || [ -n "$in_place" ] || [ "$(stat -f -c %T "$dir")" != nfs ] || create "$dir/unasked"
report_end "$status"
exit "$status"
