# shellcheck shell=sh # a part of wrapper.sh

nodes=${SLURM_JOB_NUM_NODES:-1}
[ ! -r "${PBS_NODEFILE:-}" ] || nodes=$(sort -u "$PBS_NODEFILE" | wc -l)

# on_nodes SECONDS COMMAND...: runs a command once on each node of the job. On several nodes, it has a time limit.
on_nodes() {
	seconds=$1
	shift
	if [ "$nodes" -eq 1 ]; then
		"$@"
	elif [ -n "${SLURM_JOB_NUM_NODES:-}" ]; then
		[ -x "$srun" ] || srun=srun
		timeout -k 1 "$seconds" "$srun" --quiet --job-name=consort --nodes="$nodes" --ntasks="$nodes" --ntasks-per-node=1 \
			--export=ALL /usr/bin/env "$@" </dev/null
	else
		return 1
	fi
}
