#!/bin/sh
# usage: run.sh [-t THRESHOLD] [-r RADIUS] [-s SEED]
#
# Simulates two images of one star field, with different noise, makes a catalogue of each, and matches the catalogues.
# These are five jobs. Each uses the results of the jobs before by name, so no file goes through this machine.
# The script prints the definition and the id of each job, and ends at once: each job waits for the jobs that it needs.
#
# Set CONSORT_SERVER and CONSORT_TOKEN_FILE as for every consort command, and CONSORT if the program is not in the PATH.
set -eu

threshold=2 radius=1.5 seed=1
while getopts t:r:s: option; do
	case $option in
	t) threshold=$OPTARG ;;
	r) radius=$OPTARG ;;
	s) seed=$OPTARG ;;
	*)
		echo "usage: $0 [-t THRESHOLD] [-r RADIUS] [-s SEED]" >&2
		exit 2
		;;
	esac
done
shift $((OPTIND - 1))
if [ $# -gt 0 ]; then
	echo "$0: unexpected argument: $1" >&2
	exit 2
fi

# submit creates a job and sets job to its id.
submit() {
	job=$("${CONSORT:-consort}" --quiet job submit "$@")
	echo "$1 $job"
}

submit star-field -p seed="$seed" -p noise_seed=1
field1=$job
submit star-field -p seed="$seed" -p noise_seed=2
field2=$job

submit source-catalogue -f image="consort:$field1/image" -p threshold="$threshold"
catalogue1=$job
submit source-catalogue -f image="consort:$field2/image" -p threshold="$threshold"
catalogue2=$job

submit catalogue-match -f first="consort:$catalogue1/catalogue" -f second="consort:$catalogue2/catalogue" -p radius="$radius"
