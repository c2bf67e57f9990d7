#!/bin/sh
set -eu
echo "$CONSORT_JOB $CONSORT_EPOCH $$" >>'@MARKS@'
sleep "$1"
tr a-z A-Z <"$2" >result.txt
