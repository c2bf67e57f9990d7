# shellcheck shell=sh disable=SC2015,SC2034,SC2154,SC3067 # a part of starter.sh: what the sandbox shows on this machine
#
# Package sandbox chooses the calls of these functions. A later mount covers an earlier one.

mounts='' remounts='' words=0

# add WORD...: adds arguments of bubblewrap. Each is kept in a variable, so that none needs quotes.
add() {
	for word; do
		words=$((words + 1))
		eval "word_$words=\$word"
		mounts="$mounts \"\$word_$words\""
	done
}

# seal FOLDER: makes a folder read-only after all mounts in it. A file that is written there would vanish with the job.
seal() {
	words=$((words + 1))
	eval "word_$words=\$1"
	remounts="$remounts --remount-ro \"\$word_$words\""
}

# resolve FOLDER: sets real to the path without links, and fails if this machine lacks the folder.
resolve() {
	cd -P "$1" 2>/dev/null || return 1
	real=$PWD
	cd /
}

# bind OPTION PATH: mounts a folder or file at its own place. It must exist.
bind() {
	resolve "$2" || real=$2
	add "$1" "$real" "$real"
}

# show OPTION PATH...: is bind for what this machine may lack.
show() {
	how=$1
	shift
	for path; do
		[ ! -e "$path" ] || add "$how" "$path" "$path"
	done
}

show_devices() {
	show --dev-bind /dev/nvidia* /dev/dri /dev/kfd /dev/dxg /dev/accel
}

# is_hidden: whether the folder real is in one that was hidden before.
hidden_count=0
is_hidden() {
	number=$hidden_count
	while [ "$number" != 0 ]; do
		eval "outer=\$hidden_$number"
		case $real/ in "$outer"/*) return 0 ;; esac
		number=$((number - 1))
	done
	return 1
}

# hide PATH...: replaces folders by empty ones, and files by a device that cannot be opened.
hide() {
	for path; do
		if resolve "$path"; then
			! is_hidden || continue
			hide_again "$real"
		elif [ -e "$path" ] && [ ! -d "$path" ] && resolve "${path%/*}/" && ! is_hidden; then
			add --ro-bind /dev/null "${real%/}/${path##*/}"
		fi
	done
}

# hide_again FOLDER: is for a folder that a later mount has uncovered.
hide_again() {
	resolve "$1" || return 0
	hidden_count=$((hidden_count + 1))
	eval "hidden_$hidden_count=\$real"
	add --tmpfs "$real"
	seal "$real"
}

# cover FOLDER: is hide for a folder of which parts are shown again, so that hide must still work below it.
cover() {
	resolve "$1" || return 0
	add --tmpfs "$real"
	seal "$real"
}

hide_matching() {
	IFS=
	# shellcheck disable=SC2086 # a pattern
	hide $1
	unset IFS
}

# private_tmp FOLDER...: shows the job's own temporary folder in their place.
private_tmp() {
	for path; do
		resolve "$path" || continue
		if [ -n "$tmp" ]; then add --bind "$tmp" "$real"; else add --tmpfs "$real"; fi
	done
}

# HTCondor gives each job of a node its scratch folder in this one.
condor_folder=
case ${_CONDOR_SCRATCH_DIR:-} in /*/dir_[0-9]*) condor_folder=${_CONDOR_SCRATCH_DIR%/dir_[0-9]*} ;; esac

# is_private FOLDER: whether it is below one that every sandbox of this node hides, whatever its own TMPDIR is.
is_private() {
	resolve "$1" || return 1
	folder=$real
	for root in /tmp /var/tmp /dev/shm "$scratch" "$condor_folder"; do
		[ -n "$root" ] && resolve "$root" || continue
		case $folder/ in "$real"/*) return 0 ;; esac
	done
	return 1
}

# choose_tmp: temporary files belong on the node, if no other job can see them there.
choose_tmp() {
	node_tmp=${TMPDIR:-}
	unset TMPDIR
	[ -n "$tmp" ] && [ -n "$node_tmp" ] && is_private "$node_tmp" || return 0
	local_tmp=$(mktemp -d "$node_tmp/consort-XXXXXXXXXX") || return 0
	trap remove_tmp EXIT
	tmp=$local_tmp
	export TMPDIR=/tmp
}

remove_tmp() {
	rm -rf "$local_tmp" 2>/dev/null || { chmod -R u+rwx "$local_tmp" && rm -rf "$local_tmp"; }
}

# hide_batch_files: hides the scripts and the scratch folders of other batch jobs. Scripts use the paths of their own.
hide_batch_files() {
	[ -z "$condor_folder" ] || hide "$condor_folder"
	for own in "$node_tmp" "${SLURM_TMPDIR:-}" "${_CONDOR_SCRATCH_DIR:-}"; do
		case $own in '' | /tmp | /var/tmp | /dev/shm | "$scratch") ;; *) private_tmp "$own" ;; esac
	done
	show --ro-bind "${_CONDOR_JOB_AD:-}" "${_CONDOR_MACHINE_AD:-}"
	[ -z "${SGE_JOB_SPOOL_DIR:-}" ] || hide "${SGE_JOB_SPOOL_DIR%/active_jobs/*}/job_scripts"
}
