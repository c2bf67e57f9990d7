#!/bin/sh -e
#SBATCH --time=30 --mem=100M --array=1-2
# The second task fails until the test lets it go on.
[ "$SLURM_ARRAY_TASK_ID" = 1 ] || [ -e '@MARKS@'.fill ]
echo new >"cube/$SLURM_ARRAY_TASK_ID"
