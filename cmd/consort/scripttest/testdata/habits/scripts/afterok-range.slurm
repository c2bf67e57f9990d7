#!/bin/bash
# in place: all jobs write one file
# submit: first=$(submit --parsable -a 1-3%1 -o /dev/null job); submit --wait -d "afterok:${first}_[1,2-3]" job
# want: order: "1\n2\n3\nlast\n"
[ -n "$SLURM_ARRAY_TASK_ID" ] || record
sleep 2
echo "${SLURM_ARRAY_TASK_ID:-last}" >>order
