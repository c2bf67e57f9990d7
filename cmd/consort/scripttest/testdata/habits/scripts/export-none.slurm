#!/bin/bash
#SBATCH --export=NONE
# want: "plain\n"
"${SLURM_CONF%/*}/record"
echo "${COLOUR-plain}"
