#!/usr/bin/env bash
# Starts a federation on this machine: three coordinators, and the sites paris and nice. Ctrl-C stops everything.
#
#   bash run.sh [DIRECTORY]     the directory keeps the jobs; PORT=8200 chooses other ports
#
# It needs consort and consort-agent in PATH. docs/federation.md shows what to try.
set -euo pipefail
umask 077 # other accounts can read neither the token nor the jobs

dir=$(realpath -m "${1:-${XDG_STATE_HOME:-$HOME/.local/state}/consort-federation}")
port=${PORT:-8100}
nodes=(1 2 3)
sites=(paris nice)

http() { echo "127.0.0.1:$((port + $1))"; }
sftp() { echo "127.0.0.1:$((port + 10 + $1))"; }
peer() { echo "127.0.0.1:$((port + 20 + $1))"; }
fail() { echo "federation: $*" >&2; exit 1; }

check_machine() {
	local n address
	command -v consort >/dev/null && command -v consort-agent >/dev/null ||
		fail 'consort and consort-agent must be in PATH; in a clone, run "make federation"'
	[[ $port =~ ^[1-9][0-9]{3,4}$ ]] && ((port >= 1024 && port <= 65500)) || fail "PORT must be between 1024 and 65500"

	mkdir -p "$dir"
	cd "$dir"
	[ -e lock ] || [ -z "$(ls -A)" ] || fail "$dir contains other files; name an empty directory"
	chmod 700 .
	exec 9>lock
	flock --nonblock 9 || fail "the federation in $dir is already running"

	for n in "${nodes[@]}"; do
		for address in "$(http "$n")" "$(sftp "$n")" "$(peer "$n")"; do
			if (: <"/dev/tcp/${address/://}") 2>/dev/null; then
				fail "another program uses the port ${address#*:}; stop it, or choose other ports with PORT=$((port + 100))"
			fi
		done
	done
}

# The first operator's token, and the settings that make the command consort use it.
write_login() {
	[ -s token ] || head -c 24 /dev/urandom | base64 | tr -d '\n' >token
	export CONSORT_SERVER CONSORT_TOKEN_FILE=$dir/token FEDERATION=$dir
	CONSORT_SERVER=http://$(http 1)
	unset CONSORT_TOKEN
	{
		echo "unset CONSORT_TOKEN"
		printf 'export CONSORT_SERVER=%q CONSORT_TOKEN_FILE=%q FEDERATION=%q\n' "$CONSORT_SERVER" "$dir/token" "$dir"
		# shellcheck disable=SC2016 # the user's shell expands it
		printf 'export PATH=%q:"$PATH"\n' "$(dirname "$(command -v consort)")"
	} >env
}

# The same file as in docs/operators/cluster.md. Loopback needs no TLS.
configure_node() {
	mkdir -p "node$1"
	cat >"node$1/coordinator.toml" <<-END
		data = "data"
		http = "$(http "$1")"
		sftp = "$(sftp "$1")"
		examples = true
		token = [{ name = "root", sha256 = "$(sha256sum <token | cut -d' ' -f1)", operator = true }]

		[cluster]
		peer = "$(peer "$1")"
		nodes = ["$(peer 1)", "$(peer 2)", "$(peer 3)"]
	END
}

# start NAME runs a coordinator or an agent in the background, as systemd would. NAME/log has its messages.
start() {
	local command=(consort-agent run --config "$dir/$1/agent.toml")
	if [[ $1 == node* ]]; then
		command=(consort coordinator --config "$dir/$1/coordinator.toml" --log-format text)
		[ ! -s "$1/invitation" ] || command+=(--join-file "$dir/$1/invitation")
	fi
	"${command[@]}" >"$1/output" 2>>"$1/log" 9>&- &
	echo $! >"$1/pid"
	disown # the shell need not comment on its end
	pids[$1]=$!
}

await_node() {
	until grep -qs ^ready "$1/output"; do
		kill -0 "${pids[$1]}" 2>/dev/null || fail "$1 has stopped: $(tail -n 1 "$1/log")"
		sleep 0.2
	done
}

# Members of the cluster start together, because they need a quorum. New nodes then join one at a time.
start_nodes() {
	local n
	for n in "${nodes[@]}"; do
		configure_node "$n"
		rm -f "node$n/output"
		if [ "$n" = 1 ] || [ -s "node$n/invitation" ]; then start "node$n"; fi
	done
	for n in "${nodes[@]}"; do
		if [ -z "${pids[node$n]:-}" ]; then
			consort cluster invite -q >"node$n/invitation"
			start "node$n"
		fi
		await_node "node$n"
	done
}

# The steps of docs/sites/join.md, with this machine in place of a batch system.
start_site() {
	local code
	if [ ! -e "$1/agent.toml" ]; then
		mkdir -p "$1"
		consort site add "$1" -o json | awk -F'"' '$2 == "token" { print $4 }' |
			consort-agent enroll --server "$CONSORT_SERVER" --token-file - --dir "$1" --batch local --slots 2 \
				>>"$1/log" 2>&1 || fail "cannot enrol $1: $(tail -n 1 "$1/log")"
	fi
	sed -i "s|^servers = .*|servers = ['$CONSORT_SERVER']|" "$1/agent.toml" # PORT may have changed
	for code in probe periodogram fold; do
		consort-agent allow "$code" --config "$1/agent.toml" --yes --wait 0 >>"$1/log" 2>&1 ||
			fail "cannot allow $code at $1: $(tail -n 1 "$1/log")"
	done
	start "$1"
}

# stop NAME... ends programs, and waits for them.
stop() {
	local name
	for name; do kill "${pids[$name]:-}" 2>/dev/null || true; done
	for name; do
		while kill -0 "${pids[$name]:-}" 2>/dev/null; do sleep 0.1; done
	done
}

# Jobs outlive their agent, as they must on a real cluster. Here they end too, and run again after the next start.
stop_all() {
	local process
	trap '' INT TERM HUP
	stop "${sites[@]}"
	for process in /proc/[0-9]*; do
		if grep -qzF "$dir/" "$process/cmdline" && grep -qz '/meta/wrapper$' "$process/cmdline"; then
			kill -KILL -- "-${process#/proc/}" || true
		fi
	done 2>/dev/null
	stop "${nodes[@]/#/node}"
}

greet() {
	local token="the text in $dir/token"
	[ ! -t 1 ] || token=$(cat token) # a file with this output might be readable by others
	cat <<-END
		The federation is running, with three coordinators and the sites paris and nice. Ctrl-C stops it.

		In a browser:   $CONSORT_SERVER/login
		Access token:   $token
		In a terminal:  . $(printf %q "$dir/env")
		What to try:    $CONSORT_SERVER/help/federation
	END
}

declare -A pids
check_machine
trap stop_all EXIT
trap exit INT TERM HUP
write_login
start_nodes
for site in "${sites[@]}"; do start_site "$site"; done
greet

# A program that has ended stays down until somebody deletes its pid file.
while sleep 0.5; do
	for name in "${!pids[@]}"; do
		if [ ! -e "$name/pid" ] && ! kill -0 "${pids[$name]}" 2>/dev/null; then
			echo "Starting $name again."
			start "$name"
		fi
	done
done
