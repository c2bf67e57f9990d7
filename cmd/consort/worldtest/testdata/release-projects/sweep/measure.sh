#!/bin/sh -e
# Until the test lets them go on, the band r fails and the band i waits.
echo "$CONSORT_JOB $CONSORT_EPOCH $$" >>'@MARKS@'
case $1 in
r) test -e '@MARKS@'.bands ;;
i) while [ ! -e '@MARKS@'.bands ] && [ -e '@MARKS@' ]; do sleep 0.5; done ;;
esac
echo "$1 $(cat ./*/flux.dat)" >flux.out
