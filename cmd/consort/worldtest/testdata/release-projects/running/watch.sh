#!/bin/sh -e
# It reads one file before the test lets it go on, and one afterwards.
echo "$CONSORT_JOB $CONSORT_EPOCH $$" >>'@MARKS@'
cat early.dat >seen.out
dd if=quiet.dat of=/dev/null iflag=noatime status=none # the access time stays as it is
echo started
while [ ! -e '@MARKS@'."$CONSORT_JOB" ] && [ -e '@MARKS@' ]; do sleep 0.5; done
cat late.dat >>seen.out
