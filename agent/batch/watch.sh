# shellcheck shell=sh disable=SC2034,SC2154 # a part of wrapper.sh: watches the processes of the code on this node

stall=@STALL@ # in units of 10 ms

# write_usage LINES: does not truncate, so a reader never finds the file empty. Equal lines are repeated only after a
# refused write.
write_usage() {
	[ "$1 $refusals" != "$usage" ] || return 0
	echo "$1" 1<>"$dir/usage" && usage="$1 $refusals"
}

# narrow_search: the frequent samples of the first half minute skip the processes that are older than the code. Later,
# the process numbers could wrap around unnoticed between two samples.
narrow_search() {
	pid_before=$newest_pid
	read -r _ _ _ _ newest_pid </proc/loadavg
	[ "$newest_pid" -ge "$pid_before" ] && [ $((now - began)) -lt 3000 ] || lowest_pid=0
}

# take_sample: updates the file usage, which sample.go describes. Pss counts a page that processes share only once.
# It also notes the last samples before which the processes have computed, and have done anything.
take_sample() {
	[ "$lowest_pid" = 0 ] || narrow_search
	find_leftovers || return 0
	# shellcheck disable=SC2046 # five numbers
	set -- $(read_leftovers stat io status smaps_rollup | awk '
		$1 == "VmHWM:" && $2 > largest { largest = $2 }
		$1 == "VmRSS:" { resident += $2 }
		$1 == "Pss:" { own += $2 }
		$1 == "Name:" && $2 == "srun" { steps = 1 }
		$1 == "rchar:" || $1 == "wchar:" { bytes += $2 }
		sub(/^[0-9]+ \(.*\) /, "") { ticks += $12 + $13 + $14 + $15 }
		END { printf "%.0f %.0f %.0f %d %.0f\n", largest, own ? own : resident, ticks, steps, bytes }')
	[ "$#" = 5 ] || return 0

	[ "$1" -le "$largest" ] || largest=$1
	[ "$2" -le "$total" ] || total=$2
	[ "$3" -le "$cpu" ] || cpu=$3
	[ "$4" = 0 ] || steps=1
	write_usage "$largest $total $cpu $steps
$2 $((($3 - last_ticks) * 100 / (sampled_at > last_at ? sampled_at - last_at : 1)))"
	last_ticks=$3 last_at=$sampled_at

	[ "$3" -ge "$ticks" ] && [ "$3" -lt $((ticks + 5)) ] || ticks=$3 computed_at=$sampled_at active_at=$sampled_at
	[ "$5" = "$bytes" ] || bytes=$5 active_at=$sampled_at
}

# has_lost_process: whether the kernel has killed a process of the code for memory. If lanes share the count, that is
# suspected of a code that has computed at the time of the kill or later, and then has been idle for long.
has_lost_process() {
	[ -z "$has_tasks" ] || ! refresh || [ ! -e "$dir/memory" ] || return 0 # from a task on another node
	has_new_kills || return 1
	[ "${CONSORT_LANE:-}" = shared ] || return 0
	[ -n "$killed_at" ] || killed_at=$now next=$now
	[ "$computed_at" -ge "$killed_at" ] && [ $((sampled_at - active_at)) -ge "$stall" ]
}

# pause_watch SECONDS: the watch ends with the code, also if the wrapper's TERM came before the trap.
pause_watch() {
	sleep "$1" &
	pause=$!
	wait "$pause"
	pause=
	kill -s 0 "$pid" || exit 0
}

# flush_logs: a client of NFS keeps written bytes for up to 30 s, but sends them when the size of the file is asked for.
flush_logs() {
	for log in "$stdout" "$stderr" "$dir/progress"; do test -s "$log"; done
}

# check_refusals: ends a code whose file was refused.
check_refusals() {
	next_check=$((now + 1000))
	! has_new_refusals || check_early
	[ -e "$dir/refused" ] || return 0
	pause_watch @GRACE@
	signal_group KILL
	exit 0
}

# watch_code: takes samples, and ends a code that has lost a process for memory. Such an attempt fails in any case, and
# a pool of processes would wait for its worker until the run limit. Samples become rarer with time.
watch_code() {
	pause='' usage='' largest=0 total=0 cpu=0 steps=0 ticks=0 bytes=0
	sampled_at=0 computed_at=0 active_at=0 killed_at='' next=0 next_check=0 next_look=0 lowest_pid=$pid newest_pid=$pid
	trap '[ -z "$pause" ] || kill "$pause"; exit 0' TERM
	trap '' HUP USR1 USR2 XCPU
	read_clock
	began=$now last_at=$now last_ticks=0
	while pause_watch $((now - began < 1000 ? 1 : 2)); do
		flush_logs
		announce_progress
		read_clock
		! has_lost_process || break
		[ "$now" -lt "$next_check" ] || check_refusals
		[ "$now" -lt "$next_look" ] || { look_at_disk; next_look=$((now + 100 * look_gap)); }
		[ "$now" -ge "$next" ] || continue

		sampled_at=$now gap=$((now - began < 30000 ? (now - began) / 10 : 3000))
		take_sample
		read_clock
		next=$((sampled_at + gap))
		[ "$total" -lt 8000000 ] || next=$((next + 30 * (now - sampled_at))) # Pss of many GiB takes seconds
		[ "$steps" = 0 ] || ! { has_kills_in_step || step_was_killed; } || break
	done

	true >"$dir/memory"
	signal_group TERM
	pause_watch @GRACE@
	signal_group KILL
}

# As a child of the wrapper, its CPU time would count for the code.
sampler=$(
	{ exec >/dev/null 2>&1 && watch_code; } &
	echo "$!"
)
