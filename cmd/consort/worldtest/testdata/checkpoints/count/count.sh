#!/bin/sh
# Each part adds a line to the trace, and waits for the signal. The first part saves; $1 says what later ones do.
action=$1
[ -e state/trace ] || action=saves
case $action in
saves) trap 'exit 0' USR1 ;;
crashes) trap 'exit 1' USR1 ;;
ignores) trap '' USR1 ;;
esac

mkdir -p state/empty
echo "$CONSORT_EPOCH" >>state/trace
echo "trace: $(paste -s -d ' ' state/trace)"
[ "$(wc -l <state/trace)" -lt "$2" ] || exit 0
while :; do sleep 0.2; done
