#!/bin/bash
# submit: submit --wait -c 2 --wrap 'bash job | tr a-z A-Z'
# want: "WRAP\n"
record
echo "$SLURM_JOB_NAME"
