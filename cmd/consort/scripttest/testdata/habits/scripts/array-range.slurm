#!/bin/bash
#SBATCH --array=1-2
# prepare: mkdir out
# want: out/2.txt: "2 of 2\n"
record
echo "$SLURM_ARRAY_TASK_ID of $SLURM_ARRAY_TASK_COUNT" | tee "out/$SLURM_ARRAY_TASK_ID.txt"
