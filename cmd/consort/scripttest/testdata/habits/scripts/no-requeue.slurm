#!/bin/bash
#SBATCH --no-requeue
# want: Requeue=0
record
