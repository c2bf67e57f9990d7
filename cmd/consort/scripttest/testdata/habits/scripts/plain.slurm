#!/bin/bash
# want: slurm-ID.out: "out\nerr\n"
record
echo out
echo err >&2
