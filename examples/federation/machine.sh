# shellcheck shell=bash disable=SC2154 # run.sh sets nodes and sites
# This part of run.sh does what separate hosts and systemd do for a real federation: it gives each program its ports,
# starts it, and stops it. It leaves the shell in the federation's directory.

fail() {
	echo "federation: $*" >&2
	exit 1
}

port=${PORT:-8100}
http() { echo "127.0.0.1:$((port + $1))"; }
sftp() { echo "127.0.0.1:$((port + 10 + $1))"; }
peer() { echo "127.0.0.1:$((port + 20 + $1))"; }

enter_directory() {
	local dir=${FEDERATION:-${XDG_STATE_HOME:-$HOME/.local/state}/consort-federation} lock=consort-federation.lock
	mkdir -p -- "${dir/#\~/$HOME}"
	cd -P -- "${dir/#\~/$HOME}" || exit
	[ -e $lock ] || [ -z "$(ls -A)" ] || fail "$PWD contains other files; set FEDERATION to an empty directory"
	chmod 700 .
	exec 9>>$lock
	flock --nonblock 9 || fail "the federation in $PWD is already running, or is still stopping"

	# The sites' settings have absolute paths, so a copy would work on the jobs of the original.
	[ -s $lock ] || echo "$PWD" >&9
	[ "$(cat $lock)" = "$PWD" ] || fail "this federation was created in $(cat $lock), and works only there"
}

check_ports() {
	local n address
	if ! [[ $port =~ ^[1-9][0-9]{3,4}$ ]] || ((port < 1024 || port > 65500)); then
		fail "PORT must be a number between 1024 and 65500"
	fi
	for n in "${nodes[@]}"; do
		for address in "$(http "$n")" "$(sftp "$n")" "$(peer "$n")"; do
			if (: <"/dev/tcp/${address/://}") 2>/dev/null; then
				fail "another program uses the port ${address#*:}; stop it, or choose other ports with PORT=$((port + 100))"
			fi
		done
	done
}

# quietly COMMAND... shows the command's output only if it fails.
quietly() {
	local output
	output=$("$@" 2>&1) || fail "$output"
}

declare -A pids commands

# start NAME COMMAND... runs a program in the background, until this script ends. NAME/log has its messages.
start() {
	local name=$1
	shift
	: >"$name/output"
	setpriv --pdeathsig TERM "$@" >"$name/output" 2>>"$name/log" 9>&- &
	pids[$name]=$!
	commands[$name]=${*@Q}
	echo $! >"$name/pid"
	disown # the shell need not comment on its end
}

is_running() { kill -0 "${pids[$1]:-}" 2>/dev/null; }

await_node() {
	until grep -q ^ready "$1/output"; do
		is_running "$1" || fail "$1 has stopped: $(tail -n 1 "$1/log")"
		sleep 0.2
	done
}

# A program that has ended stays down until somebody deletes its pid file.
supervise() {
	local name
	while sleep 0.5; do
		[ -e token ] || fail "$PWD was deleted"
		for name in "${!pids[@]}"; do
			if [ ! -e "$name/pid" ] && ! is_running "$name"; then
				echo "Starting $name again."
				eval "start $name ${commands[$name]}"
			fi
		done
	done
}

# stop NAME... ends programs, and waits for them.
stop() {
	local name
	for name; do
		! is_running "$name" || kill "${pids[$name]}" 2>/dev/null || true
	done
	for name; do
		while is_running "$name"; do sleep 0.1; done
		rm -f "$name/pid"
	done
}

# is_job PID reports whether a process is the start script of a job at one of the sites.
is_job() {
	local arguments
	mapfile -d '' arguments <"/proc/$1/cmdline" || return 1 # in a trap, a bare return would report success
	((${#arguments[@]} > 0)) && [[ ${arguments[-1]} =~ ^"$PWD"/[a-z]+/state/attempts/[^/]+/meta/wrapper$ ]]
}

# Jobs outlive their agent, as they must on a real cluster. Here they end too, as in a power cut. Each job has a session
# of its own, which its start script leads.
stop_jobs() {
	local process status session
	local -A members
	for process in /proc/[0-9]*; do
		read -r status <"$process/stat" || continue
		read -r _ _ _ session _ <<<"${status##*) }"
		members[$session]+=" ${process#/proc/}"
	done
	for session in "${!members[@]}"; do
		# shellcheck disable=SC2086 # a list of numbers
		! is_job "$session" || kill -KILL -- "-$session" ${members[$session]} || true
	done
}

stop_all() {
	trap '' INT TERM HUP
	stop "${sites[@]}"
	stop_jobs 2>/dev/null
	stop "${nodes[@]/#/node}"
}

[ $# = 0 ] || fail "there are no arguments; the variables FEDERATION and PORT choose the directory and the ports"
type consort consort-agent &>/dev/null || fail 'consort and consort-agent must be in PATH; in a clone, run "make federation"'
enter_directory
check_ports
trap stop_all EXIT
trap 'exit 0' INT TERM HUP
