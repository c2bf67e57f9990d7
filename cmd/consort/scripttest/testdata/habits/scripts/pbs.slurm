#!/bin/bash
#PBS -l nodes=2:ppn=2
#PBS -l walltime=00:07:00
#PBS -q low
#PBS -N torque
# want: NumNodes=2
record
