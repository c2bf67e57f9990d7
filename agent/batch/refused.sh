# shellcheck shell=sh disable=SC2154 # a part of wrapper.sh, which also runs it on the other nodes of a job

sync=sync # the shell of a static BusyBox has its own sync, which ignores errors
[ ! -x /bin/sync ] || sync=/bin/sync
fence= # if set, only the directories are synced, and the files that have changed after this file
along= # further files to sync in the folder dir, one on each line
newline='
'

# sync_below PATH...: a sync of the whole file system cannot replace this: it reports the errors of all jobs, and each only
# to its first caller. But before very many files, it saves time.
sync_below() {
	# shellcheck disable=SC2086 # no words without a fence
	list=$(find "$@" \( -type d -o -type f ${fence:+-cnewer} ${fence:+"$fence"} \) \
		\( -path "*$newline*" -exec "$sync" {} \; -o -print \))
	[ "$?" -lt 124 ] || return 124
	[ -z "$along" ] || cd "$dir" || return
	IFS=$newline
	set -f
	# shellcheck disable=SC2086 # lists
	set -- $list $along
	[ "$#" != 0 ] || return 0
	[ "$#" -ge 100 ] || exec "$sync" "$@"
	"$sync" -f "$1" 2>/dev/null
	printf '%s\n' "$@" | tr '\n' '\000' | xargs -0 "$sync"
}

# refused_files PATH...: writes all files below the paths to disk, and prints a line about the first one that the disk or
# the file server has refused, now or earlier. Only the node that wrote a file knows that.
refused_files() {
	cd / || return
	lines=$(sync_below "$@" 2>&1)
	ended=$?
	[ "$ended" -lt 124 ] || lines="sync has ended with the status $ended" # it was killed, or could not start
	case $lines in
	'') return ;;
	*'ignoring all arguments'*) # coreutils before 8.24
		lines=$(find "$@" -type f -exec dd if=/dev/null of={} conv=notrunc,nocreat,fsync status=none \; 2>&1)
		;;
	esac

	# A code may remove a file or take its rights away, and some file systems have no sync. The files in along are not the
	# code's.
	printf '%s\n' "$lines" | grep -v -m 1 -E -e '^$|: (Invalid argument|Operation not supported)$' \
		-e "^[^ ]*sync: error [a-z]* '\.[/']" \
		-e "(^find:| (opening|open)) .*: (Permission denied|No such file or directory|File name too long|Text file busy)$"
}
