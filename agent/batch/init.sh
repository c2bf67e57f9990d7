# shellcheck shell=sh disable=SC2034,SC2153,SC2154 # a role of task.sh
# The first process of a container that has its own process numbers. When it ends, the kernel kills all others.

# The runtime's daemon would keep the container running after its client was killed. So a process outside holds the
# named pipe CONSORT_LIFELINE open while the client lives.
before_start() {
	consort_lifeline=$CONSORT_LIFELINE
	unset CONSORT_LIFELINE
}

after_start() {
	[ "$$" = 1 ] || return 0 # with other options of the runtime, -1 would be all processes of the account
	# Signals to the job's process group do not reach the container. So all its processes get this one.
	trap 'caught=TERM cause=signal; kill -s TERM -1' TERM
	trap 'if [ -e "$dir/to-group" ]; then caught=INT; kill -s INT -1; else forward INT; fi' INT
	(
		trap '' TERM HUP INT QUIT USR1 USR2 XCPU
		# shellcheck disable=SC2094 # nothing is written; without a writer, the second open would block
		exec 3<>"$consort_lifeline" <"$consort_lifeline" 3>&-
		read -r _
		kill -s KILL -1
	) &
}

after_end() { :; }

before_exit() { :; }
