#!/bin/bash
#SBATCH -n 1 -c 2
#SBATCH hetjob
#SBATCH -n 2 -p second
# want: "second\nsecond\n"
record
srun --het-group=1 echo second
