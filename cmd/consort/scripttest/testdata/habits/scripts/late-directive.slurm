#!/bin/bash
#SBATCH -t 5
# want: TimeLimit=00:05:00
record
#SBATCH -t 9
