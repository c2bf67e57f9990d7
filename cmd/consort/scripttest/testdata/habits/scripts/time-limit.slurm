#!/bin/bash
# shellcheck disable=SC2016 # the tasks expand it
#SBATCH -t 1 -n 2
# want: ck1: "saved\n"
record
trap : TERM
srun bash -c 'trap "echo saved >ck$SLURM_PROCID; exit" TERM; while :; do sleep 1; done' 2>/dev/null
exit 1
