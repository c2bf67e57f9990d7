#!/bin/sh
set -eu
echo "$CONSORT_JOB $CONSORT_EPOCH $$" >>'@MARKS@'
sleep "$1"
exit 99 # Grid Engine would run such a job again and again
