#!/bin/sh -e
#SBATCH --time=30 --mem=100M
# All tasks but the first fail until the file "mended" exists.
echo "$SLURM_ARRAY_TASK_ID${STAR:-}" >>seen
[ "$SLURM_ARRAY_TASK_ID" = 1 ] || [ -e mended ]
