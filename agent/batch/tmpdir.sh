# shellcheck shell=sh disable=SC2154,SC3013 # a part of wrapper.sh

local_tmp= # folder for temporary files on the node
tmp_link= # short path to the temporary files

# remove_tmp: runs last, because it can take long. The code may have made folders read-only.
remove_tmp() {
	[ -z "$tmp_link" ] || on_nodes 20 rm -f "$tmp_link"
	[ -z "$local_tmp" ] || rm -rf "$local_tmp" 2>/dev/null || { chmod -R u+rwx "$local_tmp" && rm -rf "$local_tmp"; }
}
trap remove_tmp EXIT

# Temporary files belong on the node. On several nodes, only the shared folder of the attempt exists everywhere.
if [ "$nodes" -eq 1 ] && [ -d "${TMPDIR:-}" ]; then
	local_tmp=$TMPDIR/consort-$job-$epoch
	mkdir "$local_tmp" && mkdir "$local_tmp/tmp" && tmp=$local_tmp/tmp || local_tmp=
fi

# The path of a socket has at most 107 bytes. A link makes a long path short, and the files stay on their disk. It
# leads to the parent folder, because commands such as find do not follow a link at the end of a path.
if [ "${#tmp}" -gt 50 ] && [ /tmp -ef "$tmp" ] && [ /tmp/@LINK@/"${tmp##*/}" -ef "$tmp" ]; then
	tmp=/tmp/@LINK@/${tmp##*/} # the sandbox has this link, in a /tmp of the job's own
elif [ "${#tmp}" -gt 50 ]; then
	random=$$
	[ ! -r /proc/sys/kernel/random/uuid ] || read -r random </proc/sys/kernel/random/uuid
	for place in /tmp /var/tmp /dev/shm; do
		[ -w "$place" ] || continue
		tmp_link=$place/.consort-${random%%-*}
		! on_nodes 20 ln -sfT "${tmp%/*}" "$tmp_link" || tmp=$tmp_link/${tmp##*/}
		break
	done
fi
set -- "$@" TMPDIR="$tmp"

