#!/bin/bash
#SBATCH -t 6
# submit: submit --wait <job
# want: JobName=sbatch
record
