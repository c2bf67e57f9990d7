#!/bin/sh -e
#SBATCH --time=30 --mem=100M
# The first task fails until the file "mended" exists. The second one waits until the test lets it go on.
echo "$CONSORT_JOB $CONSORT_EPOCH $$" >>'@MARKS@'
if [ "$SLURM_ARRAY_TASK_ID" = 1 ]; then
	test -e mended
else
	while [ ! -e '@MARKS@'.retried ] && [ -e '@MARKS@' ]; do sleep 0.5; done
fi
