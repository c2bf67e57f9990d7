#!/bin/sh -e
# It reads one file before the test lets it go on, and one afterwards.
echo "$CONSORT_JOB $CONSORT_EPOCH $$" >>'@MARKS@'
cat early.dat >seen.out
echo started
while [ ! -e '@MARKS@'."$CONSORT_JOB" ] && [ -e '@MARKS@' ]; do sleep 0.5; done
cat late.dat >>seen.out
