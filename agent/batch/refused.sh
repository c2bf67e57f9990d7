# shellcheck shell=sh # a part of wrapper.sh, which also runs it on the other nodes of a job

sync=sync # the shell of a static BusyBox has its own sync, which ignores errors
[ ! -x /bin/sync ] || sync=/bin/sync
fence= # if set, only the directories are synced, and the files that have changed after this file

# refused_files PATH...: writes all files below the paths to disk, and prints a line about the first one that the disk or
# the file server has refused, now or earlier. Only the node that wrote a file knows that.
#
# A sync of the whole file system cannot answer this: it reports the errors of all jobs, and each only to its first
# caller. But before very many files, it saves time.
refused_files() {
	cd / || return
	# BusyBox never runs an "-exec … +" that is in parentheses.
	# shellcheck disable=SC2016 # the inner shell expands them
	lines=$(find "$@" \( -type f -o -type d \) ${fence:+-cnewer} ${fence:+"$fence"} \
		-exec /bin/sh -c '[ "$#" -lt 100 ] || "$0" -f "$1" 2>/dev/null; exec "$0" "$@"' "$sync" {} + \
		-o -type d -exec "$sync" {} + 2>&1)
	case $lines in
	'') return ;;
	*'ignoring all arguments'*) # coreutils before 8.24
		lines=$(find "$@" -type f -exec dd if=/dev/null of={} conv=notrunc,nocreat,fsync status=none \; 2>&1)
		;;
	esac

	# A code may remove a file or take its rights away, and some file systems have no sync.
	printf '%s\n' "$lines" | grep -v -m 1 -E -e '^$|: (Invalid argument|Operation not supported)$' \
		-e "(^find:| (opening|open)) .*: (Permission denied|No such file or directory|File name too long|Text file busy)$"
}
