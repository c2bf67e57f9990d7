
# end_at_limit: ends the code at its run limit: first by TERM, then by KILL. While the job is suspended, the time does not
# count, except for the rest of one pause.
end_at_limit() {
	pause=
	trap 'kill "$pause" 2>/dev/null; exit 0' TERM
	trap '' HUP USR1 USR2 XCPU
	left=$((@SECONDS@ - spent))
	while [ "$left" -gt 0 ]; do
		step=10
		[ "$left" -gt "$step" ] || step=$left
		sleep "$step" &
		pause=$!
		wait "$pause" && left=$((left - step))
	done
	true >"$dir/limit"
	[ ! -e "$dir/leftovers" ] || exit 0 # the code has ended in time; see end_leftovers
	end_code TERM
	sleep @GRACE@ &
	pause=$!
	wait "$pause"
	end_code KILL
}

end_at_limit &
watcher=$!
