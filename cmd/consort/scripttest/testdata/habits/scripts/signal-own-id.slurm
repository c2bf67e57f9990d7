#!/bin/bash
#SBATCH -t 5
# want: "caught\n"
record
trap 'echo caught; exit' USR1
sleep 100 &
scancel -b -s USR1 "$SLURM_JOB_ID"
wait
