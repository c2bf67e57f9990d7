#!/bin/bash
#SBATCH -t 5
# want: status: 7
record
echo half >result
exit 7
