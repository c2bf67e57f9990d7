# The code gets those variables of the batch system that describe what the job has.
for name in $(awk 'BEGIN { for (name in ENVIRON) if (name ~ /^[A-Za-z_][A-Za-z0-9_]*$/) print name }'); do
	case $name in
	@HIDDEN@) ;;
	@VISIBLE@) eval "set -- \"\$@\" \"$name=\$$name\"" ;;
	esac
done

# Temporary files belong on the node. On several nodes, only the shared folder of the attempt exists everywhere.
nodes=${SLURM_JOB_NUM_NODES:-1}
[ ! -r "${PBS_NODEFILE:-}" ] || nodes=$(sort -u "$PBS_NODEFILE" | wc -l)
if [ "$nodes" -eq 1 ] && [ -d "${TMPDIR:-}" ]; then
	local_tmp=$TMPDIR/consort-$job-$epoch
	mkdir "$local_tmp" && set -- "$@" TMPDIR="$local_tmp" || local_tmp=
fi

