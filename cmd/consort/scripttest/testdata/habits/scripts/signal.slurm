#!/bin/bash
#SBATCH -t 3 --signal=B:USR1@120
# want: "saved\n"
trap 'echo saved; exit' USR1
record
sleep 170 &
wait
