#!/bin/bash
#SBATCH -t 5
# want: chi2.txt: "2\n"
record
for i in 1 2; do srun -o chi2.txt echo $i; done
