#!/bin/bash
#PBS -l nodes=2:ppn=2
# submit: submit --wait --ignore-pbs job
# want: NumNodes=1
record
