#!/bin/bash
#SBATCH -J fit -o logs/%x-%j-%u-%N.out -e logs/%x-%3t-100%%.err
# prepare: mkdir logs
# want: logs/fit-000-100%.err: "err\n"
record
echo out
echo err >&2
