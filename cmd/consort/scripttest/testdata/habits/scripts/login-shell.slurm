#!/bin/bash -l
#SBATCH -t 5
# want: limit umask=0027
record
