#!/bin/sh
if [ "$1" != exit=0 ]; then
	echo "no stars" >&2
	exit "${1#exit=}"
fi

# Slurm names the memory of a node in one of three ways.
memory=$((${SLURM_MEM_PER_GPU:-0} * ${SLURM_GPUS_ON_NODE:-0} + ${SLURM_MEM_PER_CPU:-0} * SLURM_CPUS_ON_NODE))
memory=${SLURM_MEM_PER_NODE:-$memory}
locked=$(awk '/^Max locked memory/ { print $4 / 1024 }' /proc/self/limits)
cat >"$SLURM_PROCID.json" <<END
{"cluster": "$SLURM_CLUSTER_NAME", "node": "$SLURMD_NODENAME", "gpus": "${CUDA_VISIBLE_DEVICES:-}",
 "locked": "$locked", "cpus": $SLURM_CPUS_ON_NODE, "memory": $memory}
END
