#!/bin/bash
#SBATCH -t 5
# want: /jobfs\n
record
cd "$JOBFS" && pwd
