#!/bin/bash
#SBATCH -t 5
# want: CANCELLED AT
record
echo diverged >reason
scancel "$SLURM_JOB_ID"
exec sleep 100
