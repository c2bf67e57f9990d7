#!/bin/bash
#SBATCH -t 5
# in place: the next job needs the directory
# meanwhile: test -e finished
# want: n: "3\n"
n=$(cat n 2>/dev/null || echo 0)
record "$n"
echo $((n + 1)) >n
if [ "$n" -lt 2 ]; then sbatch -Q job; else touch finished; fi
