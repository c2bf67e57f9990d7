#!/usr/bin/tcsh -f
#SBATCH -t 5
# want: "42\n"
record
@ n = 6 * 7
echo $n
