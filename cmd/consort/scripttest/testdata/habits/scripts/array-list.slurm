#!/bin/bash
#SBATCH --array=1,7-8 -o %N-%a.out
# want: SLURM_ARRAY_TASK_MAX=8
record
