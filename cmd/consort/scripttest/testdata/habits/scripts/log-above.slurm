#!/bin/bash
#SBATCH -o ../log/a.out
# prepare: mkdir ../log
# want: log/a.out: "above\n"
record
echo above
