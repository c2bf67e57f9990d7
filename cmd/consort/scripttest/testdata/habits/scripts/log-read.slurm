#!/bin/bash
#SBATCH -o run.log
# prepare: echo old >run.log
# want: seen: "new\n"
record
echo new
cp run.log seen
