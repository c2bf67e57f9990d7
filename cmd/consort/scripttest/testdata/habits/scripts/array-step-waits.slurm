#!/bin/bash
# The array waits for longer than the agent waits for the files of a task that the queue does not list.
# submit: submit --wait --begin=now+95 -a 0-30:3 job
# want: slurm-ID_30.out: "task 30\n"
record
echo "task $SLURM_ARRAY_TASK_ID"
