#!/bin/bash
#SBATCH -c 2
# want: variable SLURM_STEP_ID=0
srun record
