#!/bin/bash
#SBATCH -o /dev/null
# want: StdOut=/dev/null
record
echo lost
