#!/bin/bash
#SBATCH -o logs/%A_%3a.out
# prepare: mkdir logs
# submit: submit --wait -a 0-5:4 job
# want: logs/ID_004.out
record
