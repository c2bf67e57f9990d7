#!/bin/bash
#SBATCH --array=1-2%1
# in place: the tasks write one file
# want: order: "begin 1\nend 1\nbegin 2\nend 2\n"
echo "begin $SLURM_ARRAY_TASK_ID" >>order
record
sleep 1
echo "end $SLURM_ARRAY_TASK_ID" >>order
