#!/bin/sh
# usage: gate.sh CLOSED
set -eu
echo "$CONSORT_JOB $CONSORT_EPOCH $$" >>'@MARKS@'
echo started
while [ "$1" = true ] && [ ! -e '@MARKS@'."$CONSORT_JOB" ] && [ -e '@MARKS@' ]; do sleep 0.5; done

exec >answer.txt
echo passed
[ ! -e note ] || cat note
[ -z "${CONSORT_SECRETS:-}" ] || sed -n 's/.*"password" *: *"\([^"]*\)".*/\1/p' "$CONSORT_SECRETS" | sha256sum
