#!/bin/bash -e
#SBATCH --array=0,3
# want: status: 3
record
(exit "$SLURM_ARRAY_TASK_ID")
echo went on
