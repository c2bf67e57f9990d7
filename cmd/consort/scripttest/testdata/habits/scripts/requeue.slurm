#!/bin/bash
#SBATCH --requeue -J requeue --open-mode=append
# meanwhile: for id in $(squeue -h -n requeue -t pending -o %i); do sleep 2; scontrol update job=$id starttime=now; done
# want: starts: "0\n1\n"
record "${SLURM_RESTART_COUNT-0}"
echo "${SLURM_RESTART_COUNT-0}" | tee -a starts
if [ -z "$SLURM_RESTART_COUNT" ]; then
	scontrol requeue "$SLURM_JOB_ID"
	exec sleep 100
fi
