#!/bin/sh
set -e
[ "$1" != 0 ]
found=$(find . -type f | sort)
mkdir -p parts/deep
echo "{\"y\": $(($1 * $1))}" >y.json
cat settings "$CONSORT_PARAMS" "$CONSORT_INPUTS" >parts/given
echo "$* $SOURCE_DATE_EPOCH $found" >parts/deep/seen
: >parts/empty
