#!/bin/sh -e
# The first part waits until it is interrupted. The second one reports what the first one has left.
echo "$CONSORT_JOB $CONSORT_EPOCH $$" >>'@MARKS@'
if [ -e state ]; then
	test ! -e scrap.dat
	cat state ~/note >sample.out
	exit
fi

cat start.dat >state
echo noted >~/note
rm scrap.dat
echo started
while [ -e '@MARKS@' ]; do sleep 0.5; done
