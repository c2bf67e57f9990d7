# shellcheck shell=sh disable=SC2154 # a part of wrapper.sh, jobscript.bash and mpitask.sh

# count_memory_kills PROCESS: sets kills to how many processes the kernel has killed in the control group of a process,
# because the group used too much memory. Slurm gives each step of a job a group. Its path has the job's id, or from
# Slurm 26.05 its SLUID: an s and 13 more characters. A runner can give each attempt a group.
count_memory_kills() {
	kills=0
	[ -n "${SLURM_JOB_ID:-}${CONSORT_LANE:-}" ] || return 0
	while IFS=: read -r _ kind group; do
		case $group in
		*/job_"${SLURM_JOB_ID:-}"/* | */s[0-9A-F]????????????/step_*/* | */consort-attempt-"$job.$epoch") ;;
		*) continue ;;
		esac
		case $kind in
		memory | *,memory | memory,* | *,memory,*) counts=/sys/fs/cgroup/memory$group/memory.oom_control ;;
		'') counts=/sys/fs/cgroup$group/memory.events ;;
		*) continue ;;
		esac
		[ ! -r "$counts" ] || while read -r key count; do
			[ "$key" != oom_kill ] || kills=$((kills + count))
		done <"$counts"
	done 2>/dev/null <"$1/cgroup"
}
