#!/bin/sh -e
# It does its work, and then waits until the test gives it an exit status.
echo "$CONSORT_JOB $CONSORT_EPOCH $$" >>'@MARKS@'
cat input.dat scrap.dat >>work.out
rm scrap.dat
echo '{"answer": 42}' >values.json
echo started
while [ ! -s '@MARKS@'."$CONSORT_JOB" ] && [ -e '@MARKS@' ]; do sleep 0.2; done
echo finished
exit "$(cat '@MARKS@'."$CONSORT_JOB")"
