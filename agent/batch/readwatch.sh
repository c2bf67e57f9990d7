# shellcheck shell=sh disable=SC2015,SC2154,SC3013 # a part of wrapper.sh and jobscript.bash; Linux has test -ef

# The watcher is package readwatch. It prints its process id and the descriptors of two pipes, as soon as it sees events.
read_watcher=

# start_read_watcher: the watcher is not a child of the wrapper, and has none of the job's variables and files. So it does
# not count as a process of the code.
start_read_watcher() {
	[ -n "$watcher_dir" ] && [ "$nodes" -eq 1 ] && [ -z "${SLURM_HET_SIZE:-}" ] || return 0
	read_watcher=$(
		exec </dev/null 2>/dev/null 5<&- 6>&- 7>&-
		cd "$watcher_dir" || exit
		{ env -i GOMAXPROCS=1 ./consort-watcher watch-reads "$dir" "$$" & } | timeout 60 cat
	)
}

# end_read_watcher: asks for the report through one pipe, and waits until the watcher closes the other one.
end_read_watcher() {
	# shellcheck disable=SC2086 # three numbers
	set -- $read_watcher
	[ "$#" = 3 ] && [ "/proc/$1/cwd" -ef "$dir" ] || return 0 # after its death, another process can have the id
	kill -s CONT "$1"
	{ echo >&3 && timeout 60 cat <&4 || kill -s KILL "$1"; } 3>>"/proc/$1/fd/$2" 4<"/proc/$1/fd/$3" || :
} 2>/dev/null
