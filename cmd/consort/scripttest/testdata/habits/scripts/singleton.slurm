#!/bin/bash
#SBATCH -J chain --dependency=singleton
# in place: both jobs write one file
# submit: submit job 1; submit --wait job 2
# want: order: "begin 1\nend 1\nbegin 2\nend 2\n"
echo "begin $1" >>order
record "$1"
sleep 1
echo "end $1" >>order
