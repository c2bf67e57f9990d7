# shellcheck shell=sh disable=SC2034,SC2154 # a part of wrapper.sh: finds out whether the code was killed for memory

# Lanes without control groups of their own share the count, and it does not say whose process was killed.
kills=0
[ "${CONSORT_LANE:-}" != shared ] || count_memory_kills /proc/self
kills_before=$kills

has_new_kills() {
	count_memory_kills /proc/self
	[ "$kills" -gt "$kills_before" ]
}

# has_kills_in_step: whether one of the processes that were found is in a step of srun that has lost a process.
has_kills_in_step() {
	for process in $found; do
		"$grep" -qs '/step_[0-9]' "$process/cgroup" || continue
		count_memory_kills "$process"
		[ "$kills" = 0 ] || return 0
	done
	return 1
}

# step_was_killed: the control group of a step vanishes with the step, and can be on another node. But Slurm names the
# kill in the step's standard error, when the first task on that node has ended.
step_was_killed() {
	[ -n "${SLURM_JOB_ID:-}" ] && [ -s "$stderr" ] &&
		tail -c 1048576 "$stderr" | "$grep" -qE "Detected [0-9]+ oom.kill event.* in (StepId=|step )$SLURM_JOB_ID\\."
} 2>/dev/null

# killed_for_memory: runs after the end of the code. The file memory is from watch_code or from a task. In a lane
# without a limit of its own, a neighbour can have caused any kill, also one in a step; see judgeKill.
killed_for_memory() {
	is_hit=yes
	if [ ! -e "$dir/memory" ] && ! step_was_killed; then
		has_new_kills || return 1
		[ "$status" = 137 ] || is_hit=
	fi
	[ "${CONSORT_LANE:-}" = shared ] || return 0
	command : >"$dir/node-memory"
	[ -n "$is_hit" ]
}
