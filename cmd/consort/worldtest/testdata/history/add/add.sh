#!/bin/sh
set -eu
if [ -e saved ]; then
	head -n 1 saved >sum.txt
	cp saved kept.txt
	exit 0
fi
while [ -e '@MARKS@.hold' ]; do sleep 0.2; done
mkdir -p data
{
	find data -type f -exec head -qn 1 {} + | awk -v n="$1" '{ n += $1 } END { print n }'
	head -c $(($1 == 1 ? 5000000 : 1000)) /dev/urandom
} >saved
exit 85
