#!/bin/bash
#SBATCH --input=numbers.txt
# prepare: seq 3 >numbers.txt
# want: "3\n2\n1\n"
record
tac
