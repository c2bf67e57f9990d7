#!/bin/bash
#SBATCH -o ../log/a.out
# prepare: git init -q ..; mkdir ../log
# want: log/a.out: "above\n"
record
echo above
