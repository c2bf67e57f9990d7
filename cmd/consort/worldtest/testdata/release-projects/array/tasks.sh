#!/bin/sh -e
#SBATCH --time=30 --mem=100M --array=1-3
# The second task fails until the file "mended" exists.
echo "$SLURM_ARRAY_TASK_ID$(cat band.par)" >>runs
[ "$SLURM_ARRAY_TASK_ID" != 2 ] || [ -e mended ]
