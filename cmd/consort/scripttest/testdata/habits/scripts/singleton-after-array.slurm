#!/bin/bash
#SBATCH -J gather
# in place: all jobs write one file
# submit: submit --array=1-2%1 -o /dev/null job; submit --wait -d singleton job
# want: order: "1\n2\nlast\n"
[ -n "$SLURM_ARRAY_TASK_ID" ] || record
sleep 3
echo "${SLURM_ARRAY_TASK_ID:-last}" >>order
