#!/bin/sh -e
#SBATCH --time=30 --mem=100M
echo "$SLURM_JOB_ID" >>order
