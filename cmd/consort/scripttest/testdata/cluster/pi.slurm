#!/bin/bash
#SBATCH --job-name=pi
#SBATCH -N 1 -n 3 --mem-per-cpu=200M
#SBATCH --time=0:05:00   # five minutes
#SBATCH --partition low
#SBATCH --output=logs/%x-%j.out

module load quadrature
echo "$SLURM_JOB_NAME in $SLURM_JOB_PARTITION for $SLURM_JOB_ACCOUNT, $SLURM_MEM_PER_CPU MB a core" >&2
mpirun --oversubscribe --bind-to none --mca btl self,vader -n "$SLURM_NTASKS" /usr/bin/python3 -m quadrature >pi.txt
