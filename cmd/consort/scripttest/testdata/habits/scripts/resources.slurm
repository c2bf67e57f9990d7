#!/bin/bash
#SBATCH -p low -N 2 --ntasks-per-node=2 -c 2 # a comment
#SBATCH --mem-per-cpu 200M --time=1-02:03
#SBATCH -J "two words" --comment='run 7' --nice=5 --constraint=""
# want: 0\n1\n2\n3\n
record
srun printenv SLURM_PROCID | sort
