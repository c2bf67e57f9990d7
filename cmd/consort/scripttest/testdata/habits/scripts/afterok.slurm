#!/bin/bash
# in place: both jobs write one file
# submit: first=$(submit --parsable job 2); submit --wait -d "afterok:$first" job 0
# want: order: "2\n0\n"
record "$1"
sleep "$1"
echo "$1" >>order
