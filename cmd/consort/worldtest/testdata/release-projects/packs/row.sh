#!/bin/sh -e
echo "$CONSORT_JOB $CONSORT_EPOCH $$" >>'@MARKS@'
while [ ! -e '@MARKS@'.packed ] && [ -e '@MARKS@' ]; do sleep 0.5; done
echo "$1" >row.out
