#!/bin/sh -e
#SBATCH --time=30 --mem=100M
# The second task waits until the test lets it go on.
echo "$CONSORT_JOB $CONSORT_EPOCH $$" >>'@MARKS@'
echo "${SLURM_ARRAY_JOB_ID}_$SLURM_ARRAY_TASK_ID" >>order
if [ "$SLURM_ARRAY_TASK_ID" = 2 ]; then
	while [ ! -e '@MARKS@'.chain ] && [ -e '@MARKS@' ]; do sleep 0.5; done
fi
