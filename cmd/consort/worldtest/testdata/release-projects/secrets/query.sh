#!/bin/sh -e
echo "$CONSORT_JOB $CONSORT_EPOCH $$" >>'@MARKS@'
echo "$1 $(printenv TOKEN | cksum)" >query.out
