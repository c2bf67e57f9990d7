#!/bin/sh
# usage: recovery.sh RADIUS BIN stars/FILE... catalogues/FILE...
# Writes completeness.csv and limits.json. Exit code 2: the inputs do not fit together.
set -eu
radius=$1 bin=$2
shift 2

refuse() {
	echo "$1" | tee -a "${CONSORT_ERROR_FILE:-/dev/null}" >&2
	exit 2
}

# Each line of fields.txt begins with "star" or "source", and the number of its field.
lists=0 catalogues=0
for file; do
	case $file in
	stars/*)
		lists=$((lists + 1))
		awk -v "field=$lists" '!/^#/ { print "star", field, $2, $3, $9 }' "$file"
		;;
	*)
		catalogues=$((catalogues + 1))
		asttable "$file" --hdu=1 --column=X_IMAGE,Y_IMAGE --txtf32format=fixed >sources.txt ||
			refuse "$file is no catalogue"
		awk -v "field=$catalogues" '{ print "source", field, $1, $2 }' sources.txt
		;;
	esac
done >fields.txt
[ "$lists" -eq "$catalogues" ] ||
	refuse "there are $lists lists of stars and $catalogues catalogues; give one of each for every field"

awk -v "radius=$radius" -v "bin=$bin" -v "fields=$lists" -f recovery.awk fields.txt >completeness.csv
