#!/bin/sh
set -eu
echo "$CONSORT_JOB $CONSORT_EPOCH $$" >>'@MARKS@'
sleep "$1"
echo "${SLURM_CPUS_PER_TASK:-${NSLOTS:-$(sed -n 's/^Cpus = //p' "$_CONDOR_MACHINE_AD")}}" >result.txt
