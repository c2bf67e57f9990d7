#!/bin/bash
#SBATCH -t 5
# prepare: echo 0.3 >omega.par
# want: result: "0.3\n"
cd /
cd "$SLURM_SUBMIT_DIR" || exit
record
cat omega.par >result
