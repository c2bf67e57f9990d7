#!/usr/bin/env bash
# Starts a federation on this machine: three coordinators, and the sites paris and nice. Ctrl-C stops everything.
# It needs consort and consort-agent in PATH. docs/federation.md shows what to try.
#
#   FEDERATION=DIRECTORY   keeps the jobs; the default is ~/.local/state/consort-federation
#   PORT=8200              chooses other ports
set -euo pipefail
umask 077 # other accounts can read neither the token nor the jobs

nodes=(1 2 3)
sites=(paris nice)
# shellcheck source=examples/federation/machine.sh
. "$(dirname "$0")/machine.sh" # stands in for hosts and systemd: http, sftp, peer, start, await_node, …

# The first operator's token, and the settings that make the command consort use it.
[ -s token ] || head -c 24 /dev/urandom | base64 | tr -d '\n' >token
{
	echo "unset CONSORT_TOKEN"
	printf 'export CONSORT_SERVER=%q CONSORT_TOKEN_FILE=%q FEDERATION=%q\n' "http://$(http 1)" "$PWD/token" "$PWD"
	# shellcheck disable=SC2016 # the user's shell expands it
	printf 'export PATH=%q:"$PATH"\n' "$(dirname "$(command -v consort)")"
} >./env
# shellcheck source=/dev/null
. ./env

# The coordinators, as in docs/operators/cluster.md. Loopback needs no TLS.
for n in "${nodes[@]}"; do
	mkdir -p "node$n"
	cat >"node$n/coordinator.toml" <<-END
		data = "data"
		http = "$(http "$n")"
		sftp = "$(sftp "$n")"
		examples = true
		token = [{ name = "root", sha256 = "$(sha256sum <token | cut -d' ' -f1)", operator = true }]

		[cluster]
		peer = "$(peer "$n")"
		nodes = ["$(peer 1)", "$(peer 2)", "$(peer 3)"]
	END
done

start_node() {
	local join=()
	[ ! -s "$1/invitation" ] || join=(--join-file "$PWD/$1/invitation")
	start "$1" consort coordinator --config "$PWD/$1/coordinator.toml" --log-format text "${join[@]}"
}

# Members of the cluster start together, because they need a quorum. New nodes then join one at a time.
start_node node1
for node in node2 node3; do
	[ ! -s $node/invitation ] || start_node $node
done
await_node node1
for node in node2 node3; do
	if [ ! -s $node/invitation ]; then
		consort cluster invite -q >$node/invitation
		start_node $node
	fi
	await_node $node
done

# The sites, as in docs/sites/join.md, with this machine in place of a batch system.
for site in "${sites[@]}"; do
	if [ ! -e "$site/agent.toml" ]; then
		consort site add "$site" -o json | awk -F'"' '$2 == "token" { print $4 }' |
			quietly consort-agent enroll --server "$CONSORT_SERVER" --token-file - --dir "$site" --batch local --slots 2
	fi
	sed -i "s|^servers = .*|servers = ['$CONSORT_SERVER']|" "$site/agent.toml" # PORT may have changed
	sed -i -e "1i own_key = '$(consort -q key)'" -e '/^own_key = /d' "$site/agent.toml" # your scripts need no sandbox
	if [ ! -e "$site/is-set-up" ]; then # afterwards the policy is yours to change
		for code in probe periodogram fold; do
			quietly consort-agent allow $code --config "$site/agent.toml" --yes --wait 0
		done
		touch "$site/is-set-up"
	fi
	start "$site" consort-agent run --config "$PWD/$site/agent.toml"
done

# An agent needs a moment for its first contact. A site that stays offline must not keep the others from being used.
for _ in {1..50}; do
	[[ $(consort site ls 2>/dev/null) =~ \ (offline|paused)\  ]] || break
	sleep 0.2
done

token="the text in $PWD/token"
[ ! -t 1 ] || token=$(cat token) # a file with this output might be readable by others
cat <<END
The federation is running, with three coordinators and the sites paris and nice. Ctrl-C stops it.

In a browser:   $CONSORT_SERVER/login
Access token:   $token
In a terminal:  . $(printf %q "$PWD/env")
What to try:    $CONSORT_SERVER/help/federation
END
supervise
