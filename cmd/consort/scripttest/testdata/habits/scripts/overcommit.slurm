#!/bin/bash
#SBATCH -n 80 -O
# want: SLURM_NTASKS=80
record
