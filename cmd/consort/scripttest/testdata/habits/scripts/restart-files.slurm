#!/bin/bash
# shellcheck disable=SC2012 # the habit under test
#SBATCH -t 5
# submit: submit --wait job 1; submit --wait job 2
# want: "chk_10\n"
record "$1"
if [ -e chk_8 ]; then
	ls -t chk_* | head -1
else
	for n in 8 9 10; do touch -d "$((20 - n)) seconds ago" "chk_$n"; done
fi
