#!/bin/sh -e
echo "$CONSORT_JOB $CONSORT_EPOCH $$" >>'@MARKS@'
echo "$1 $(cat ../data/flux.dat)" >fit.out
