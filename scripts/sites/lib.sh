# shellcheck shell=bash
# Functions for the scripts NAME-up and NAME-down. This file is sourced.
#
# Each daemon of a site is recorded in $STATE/run/NAME.pid as "PID STARTTIME". The start time is field 22 of
# /proc/PID/stat. It shows whether the PID still belongs to the daemon, so that no other process gets a signal.
set -eu
umask 022

say() { printf '%s: %s\n' "${0##*/}" "$*" >&2; }

# die MESSAGE: ends the script with a message and the ends of all logs
die() {
	local f
	for f in "${STATE:-/nonexistent}"/log/*; do
		[ ! -s "$f" ] || { printf -- '--- %s\n' "$f" && tail -n 15 "$f"; } >&2
	done
	say "FAILED: $*"
	exit 1
}

# state_dir DIR: creates the folder of a site, sets STATE, and waits until no other script works on the same site
state_dir() {
	mkdir -p "$1/run" "$1/log" "$1/etc"
	STATE=$(cd "$1" && pwd -P)
	chmod 755 "$STATE"
	exec 9>"$STATE/run/.lock"
	flock -w 120 9 || die "another script works on $STATE"
}

start_time() { sed 's/.*) //' "/proc/$1/stat" 2>/dev/null | awk '$1 != "Z" { print $20 }'; }

# is_alive NAME: whether a recorded daemon still runs
is_alive() {
	local pid start
	[ -s "$STATE/run/$1.pid" ] && read -r pid start <"$STATE/run/$1.pid" || return 1
	[ -n "$start" ] && [ "$(start_time "$pid")" = "$start" ]
}

# start NAME COMMAND...: starts a daemon that stays in the foreground, unless it runs already
start() {
	local name=$1
	shift
	! is_alive "$name" || return 0
	(cd "$STATE" && exec setsid "$@") </dev/null >>"$STATE/log/$name.out" 2>&1 9>&- &
	printf '%s %s\n' "$!" "$(start_time $!)" >"$STATE/run/$name.pid"
}

# send SIGNAL NAME: sends a signal to a daemon, if it runs
send() {
	local pid
	! is_alive "$2" || { read -r pid _ <"$STATE/run/$2.pid" && kill -s "$1" "$pid" 2>/dev/null; } || :
}

# stop NAME: ends a daemon, after 15 seconds by KILL
stop() {
	send TERM "$1"
	send CONT "$1"
	wait_for 15 is_gone "$1" || { send KILL "$1" && wait_for 60 is_gone "$1"; }
	rm -f "$STATE/run/$1.pid"
}
is_gone() { ! is_alive "$1"; }

# wait_for SECONDS COMMAND...: repeats a command until it succeeds. The pauses grow, because each try starts programs.
wait_for() {
	local end=$((SECONDS + $1)) pause_ms=50
	shift
	until "$@" >/dev/null 2>&1; do
		[ "$SECONDS" -lt "$end" ] || return 1
		sleep "${pause_ms}e-3"
		pause_ms=$((pause_ms < 500 ? pause_ms * 3 / 2 : pause_ms))
	done
}

is_open() { (exec 3<>"/dev/tcp/127.0.0.1/$1") 2>/dev/null; }

# need PACKAGE...: installs missing Debian packages, without starting their services
need() {
	local missing=() p policy=/usr/sbin/policy-rc.d
	for p in "$@"; do
		dpkg-query -W -f '${db:Status-Status}' "$p" 2>/dev/null | grep -qx installed || missing+=("$p")
	done
	[ ${#missing[@]} -gt 0 ] || return 0
	[ "$(id -u)" = 0 ] || die "missing packages, which only root can install: ${missing[*]}"

	say "installing ${missing[*]}"
	exec 8>/run/lock/consort-sites
	flock 8
	[ -e $policy ] || { printf '#!/bin/sh\nexit 101\n' >$policy && chmod 755 $policy && trap "rm -f $policy" EXIT; }
	export DEBIAN_FRONTEND=noninteractive
	{ apt-get update -q && apt-get install -y -q --no-install-recommends "${missing[@]}"; } \
		>"$STATE/log/apt.out" 2>&1 8>&- 9>&- || die "apt-get install ${missing[*]}"
	exec 8>&-
}

# Some batch systems refuse the jobs of root. Their tests use this ordinary account.
ACCOUNT=consorttest

# need_account: creates $ACCOUNT. Other scripts may do that at the same time.
need_account() {
	[ "$(id -u)" = 0 ] || die "only root can start this batch system"
	wait_for 60 make_account || die "cannot create the account $ACCOUNT"
}
make_account() (
	flock 7
	id $ACCOUNT || /usr/sbin/useradd --create-home --user-group --shell /bin/sh $ACCOUNT
) 7>/run/lock/consort-account

# as_account COMMAND...: runs a command as $ACCOUNT
as_account() { (cd / && setpriv --reuid=$ACCOUNT --regid=$ACCOUNT --init-groups "$@"); }

# need_own_network: for daemons that listen on all addresses
need_own_network() {
	[ "$(readlink /proc/self/ns/net)" != "$(readlink /proc/1/ns/net)" ] ||
		die "these daemons listen on all addresses, so they need a network namespace; see scripts/sites/README.md"
}
