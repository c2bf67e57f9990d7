#!/bin/sh -e
#SBATCH --time=30 --mem=100M --partition=low --output=first-%j.log
echo "$CONSORT_JOB $CONSORT_EPOCH $$" >>'@MARKS@'
echo "$SLURM_JOB_ID in $SLURM_JOB_PARTITION"
cat input.dat >first.out
echo first >>~/order
