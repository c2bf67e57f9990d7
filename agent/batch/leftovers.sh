# shellcheck shell=sh disable=SC2154,SC3013,SC3067 # a part of wrapper.sh and task.sh; Linux has test -O, -ef

most_idle=@IDLE@ most_busy=@BUSY@ # in units of 10 ms

grep='grep' # the shell of a static BusyBox has its own grep, which stops at a NUL
[ ! -x /bin/grep ] || grep=/bin/grep
lowest_pid=0 # see narrow_search in watch.sh

# find_leftovers: sets found to the folders in /proc of the code's processes, and fails if there are none. They are
# known by an open file or by a variable. Neither is enough: programs close files and clear variables, and the
# variables cannot be read while a process starts a program.
find_leftovers() {
	found=
	others=
	for process in /proc/[0-9]*; do
		[ "${process#/proc/}" -ge "$lowest_pid" ] || continue
		# Without access to its namespaces, neither its files nor its variables can be read, as outside a sandbox.
		# Its root says nothing: that of a container can be a FUSE mount, which answers only inside.
		[ "$process" != "/proc/$$" ] && [ -e "$process/ns/mnt" ] && [ -O "$process" ] || continue
		if [ "$process/fd/$mark_fd" -ef "$mark_file" ] || [ "$process/fd/2" -ef "$stderr" ]; then
			found="$found $process"
		else
			others="$others $process/environ"
		fi
	done
	# shellcheck disable=SC2086 # a list
	[ -z "$others" ] || for process in $("$grep" -lsF "$mark" $others </dev/null); do found="$found ${process%/*}"; done
	[ -n "$found" ]
}

# read_leftovers FILE...: prints these files of each process that was found.
read_leftovers() {
	for process in $found; do
		for name; do echo "$process/$name"; done
	done | xargs cat 2>/dev/null
}

# leftovers_work: whether the processes wait for a disk, or have written or computed since they last did so. A process
# that only wakes up from time to time computes less than 5 ticks of 10 ms.
leftovers_work() {
	# shellcheck disable=SC2046 # three numbers
	set -- $(read_leftovers stat io | awk '
		$1 == "wchar:" { bytes += $2 }
		sub(/^.*\) /, "") { ticks += $12 + $13; disk += $1 == "D" }
		END { printf "%.0f %.0f %d\n", bytes, ticks, disk }')
	[ "${2:-0}" -ge "$ticks" ] || ticks=${2:-0} # a process has ended
	[ "${1:-0}" != "$bytes" ] || [ "${2:-0}" -ge $((ticks + 5)) ] || [ "${3:-0}" != 0 ] || return 1
	bytes=${1:-0} ticks=${2:-0}
}

# read_clock: sets now, in units of 10 ms.
read_clock() {
	read -r now _ </proc/uptime
	now=$((${now%.*} * 100 + 1${now#*.} - 100)) # a number such as 019 would count as octal
}

# await_leftovers: waits until the processes have ended. If they must be ended, it sets why, as Leftovers.Why.
await_leftovers() {
	read_clock
	last_work=$now deadline=$((now + most_busy)) bytes=0 ticks=0 at_deadline=busy
	saved_by=$((now + 30000)) # the longest definition.ScriptNotice
	while [ -z "$why" ]; do
		sleep 0.1 2>/dev/null || [ "$?" -gt 128 ] || sleep 1
		find_leftovers || find_leftovers || return 0 # one look misses a process whose parent starts it and ends
		read_clock
		! leftovers_work || last_work=$now
		if [ "$cause" != - ] || [ -e "$dir/limit" ] || [ "$status" = 137 ] || [ "$status" = 143 ]; then
			[ "$deadline" -le $((now + most_idle)) ] || deadline=$((now + most_idle)) at_deadline=stopped
		elif [ -e "$dir/to-group" ] && [ "$now" -lt "$saved_by" ]; then # they were interrupted, and may pause while they save
			last_work=$now deadline=$saved_by
		fi
		[ "$now" -lt "$deadline" ] || why=$at_deadline
		[ "$now" -lt $((last_work + most_idle)) ] || why=idle
	done
}

# has_leftovers: whether there are any. It keeps their names, because a cancel may end them at any time.
has_leftovers() {
	[ -r /proc/uptime ] && find_leftovers || return 1
	names=$(read_leftovers comm) || :
}

# end_leftovers FILE: gives the processes that were found time to finish. It ends those that remain, and names them in
# the file. None of them must write after the outputs are synced.
end_leftovers() {
	why=
	await_leftovers
	[ "$cause" != signal ] || why=${why:-stopped} # the batch system has sent TERM to them, too
	[ -n "$why" ] || return 0

	[ -z "$found" ] || names=$(read_leftovers comm) # otherwise that TERM has ended all
	{ echo "$why" && echo "$names" | sort -u | head -n 20; } | cat >"$1"
	for signal in TERM 0 0 0 0 0 0 0 0 0 KILL KILL KILL KILL KILL; do
		for process in $found; do kill -s "$signal" "${process#/proc/}" 2>/dev/null; done
		sleep 0.1 2>/dev/null
		find_leftovers || break
	done
}
