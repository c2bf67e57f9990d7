#!/bin/sh
# Each part adds a line to the trace, and waits for the signal. $1 says what it does then without a checkpoint, $2 says
# what it does with one, and $3 is the number of parts.
action=$2
[ -e state/trace ] || action=$1
case $action in
saves) trap 'exit 0' USR1 ;;
crashes) trap 'exit 1' USR1 ;;
ignores) trap '' USR1 ;;
esac

mkdir -p state/empty
echo "$CONSORT_EPOCH" >>state/trace
echo "trace: $(paste -s -d ' ' state/trace)"
[ "$(wc -l <state/trace)" -lt "$3" ] || exit 0
waits='echo ready | tee ready; while :; do sleep 0.2; done'
[ "$action" != steps ] || exec srun sh -c "trap 'exit 0' TERM USR1; $waits"
eval "$waits"
