#!/bin/bash
#SBATCH --time=0
# want: TimeLimit=UNLIMITED
record
