#!/bin/bash
#SBATCH -o run.log --open-mode=append
# prepare: echo old >run.log
# want: run.log: "old\nnew\n"
record
echo new
