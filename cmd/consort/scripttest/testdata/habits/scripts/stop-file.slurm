#!/bin/bash
#SBATCH -o run.log
# in place: the user reads the log, and stops the run
# meanwhile: ls; grep -q running run.log; touch stop
# want: "running\nstopped\n"
record
echo running
until [ -e stop ]; do sleep 0.2; done
echo stopped
