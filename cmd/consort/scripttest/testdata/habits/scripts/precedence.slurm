#!/bin/bash
#SBATCH -t 5 -J script -A script -c 3
# submit: SBATCH_TIMELIMIT=7 SBATCH_JOB_NAME=shell submit --wait -J line -c2 job
# want: TimeLimit=00:07:00
record
