# shellcheck shell=sh disable=SC2034,SC2154,SC3065 # a part of wrapper.sh: finds out whether the code's files are on disk

refused_script=@REFUSED@
eval "$refused_script"

# has_new_refusals: whether an NFS server has refused a write of this node, for any job, since the last call.
refusals=
has_new_refusals() {
	[ -d /proc/fs/nfsfs ] || return 1
	refusals_before=$refusals
	refusals=$(awk '$1 == "WRITE:" || $1 == "COMMIT:" { n += $10 } END { print n + 0 }' /proc/self/mountstats)
	[ "${refusals:-0}" -gt "${refusals_before:-0}" ]
}
has_new_refusals

create() { command : >>"$1"; }

write_refused() { printf '%.4000s\ndone\n' "$refused" >"$dir/refused" && is_whole "$dir/refused"; }

# ask_nodes: sets refused to what all nodes report. A job that the batch system ends has only seconds left.
ask_nodes() {
	seconds=3000
	[ "$cause" != signal ] || seconds=5
	# shellcheck disable=SC2016 # the inner shell expands it
	refused=$(on_nodes "$seconds" LC_ALL=C /bin/sh -c "$refused_script"'refused_files "$@"; exit 0' sh @OWN@) && return
	[ "$(stat -f -c %T "$dir")" != nfs ] || create "$dir/unasked" # others refuse a write at once
	[ -n "$refused" ] || refused=$(refused_files @OWN@)
}

# check_early: is for watch_code. A node forgets a refused write when it needs the memory, so that cannot wait for the
# end. It reports each only once, so the file refused exists before the question, and is empty until the answer.
check_early() (
	trap '' TERM
	[ ! -e "$dir/refused" ] && create "$dir/refused" || exit 0
	[ -z "$read_watcher" ] || command : <"$dir/probe-unread" # tells the watcher that not the code opens all files now
	refused=$(refused_files @OWN@)
	[ -n "$refused" ] || exec rm -f "$dir/refused"
	signal_group TERM # the attempt fails in any case
	until_written write_refused
)

# await_early_answer: check_early may still be at work when the code has ended.
await_early_answer() {
	waited=0
	while [ -e "$dir/refused" ] && ! is_whole "$dir/refused" 2>/dev/null && [ "$waited" -lt 3000 ]; do
		waited=$((waited + 1))
		sleep 1
	done
}

# has_fence: whether change times show which files the code has written. A refused write may leave no time, and only
# Linux 5.3 counts these. The find of BusyBox fails the test, and so does a clock that has gone back.
has_fence() {
	[ -k "$dir/fence" ] && [ ! -e "$dir/refusals" ] || return 1
	[ ! -d /proc/fs/nfsfs ] || awk '$1 == "WRITE:" && NF < 10 { exit 1 }' /proc/self/mountstats || return 1
	too_old=$(find "$dir/started" "$dir/exit.new" ! -cnewer "$dir/fence") && [ -z "$too_old" ]
} 2>/dev/null

# is_empty PATH: for a file or a directory. The link of the sandbox does not count.
is_empty() {
	[ -d "$1" ] || { [ ! -s "$1" ]; return; }
	for entry in "$1"/* "$1"/.[!.]* "$1"/..?*; do
		[ "${entry##*/}" != @LINK@ ] || continue
		[ ! -e "$entry" ] && [ ! -L "$entry" ] || return 1
	done
	[ -r "$1" ]
}

# ask_this_node: sets refused, and syncs the report in the same call. On NFS, asking for the times of a file sends its last
# writes, which can be refused too, and a refused write can leave a file empty.
ask_this_node() {
	set --
	# shellcheck disable=SC2043 # the placeholder stands for several paths
	for path in @OWN@; do
		if [ "$#" = 0 ] || [ -d /proc/fs/nfsfs ] || ! is_empty "$path"; then set -- "$@" "$path"; fi
	done
	list_report

	if has_fence; then
		refused=$(fence=$dir/fence along=$report && refused_files "$@")
		[ -z "$refused" ] && has_new_refusals || return 0
	fi
	refused=$(along=$report && refused_files "$@")
}

# sync_outputs: writes the code's files and the report to disk. If a file is refused, it fails, and the file refused has
# the reason.
sync_outputs() {
	if [ "$nodes" -eq 1 ]; then
		ask_this_node
	else
		ask_nodes
		sync_report
	fi
	await_early_answer
	[ -z "$refused" ] || until_written write_refused
	[ ! -e "$dir/refused" ]
}
