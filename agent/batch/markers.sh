# shellcheck shell=sh disable=SC2034,SC2154 # a part of wrapper.sh and jobscript.bash: writes the files started and exit

# The process number is valid only until the next boot of the machine, so the boot's id is stored with it.
boot=-
[ ! -r /proc/sys/kernel/random/boot_id ] || read -r boot </proc/sys/kernel/random/boot_id

# announce EVENT: makes the agent look into the folder; see news.go. Without this, it does so some seconds later.
announce() { command : >"$news/$job.$epoch.$1"; } 2>/dev/null

# announce_progress: the agent polls the file progress only after it has seen that the file exists.
has_progress=
announce_progress() {
	[ -z "$has_progress" ] && [ -e "$dir/progress" ] || return 0
	has_progress=yes
	announce progress
}

# refresh: on NFS, only opening a folder shows at once what other machines have changed in it.
refresh() { command : <"$dir"; } 2>/dev/null

# until_written COMMAND...: repeats a command that writes to the folder, because the disk or the quota may be full for a
# while. Meanwhile the folder has the sticky bit, a sign for the agent that needs no room.
until_written() {
	tries=0
	until "$@"; do
		tries=$((tries + 1))
		[ "$tries" -lt 600 ] && [ -w "$dir" ] || exit 74 # without the folder, waiting is useless
		[ "$tries" != 1 ] || [ ! -e "$dir/room" ] || { rm -f "$dir/room" && continue; }
		[ "$tries" != 3 ] || { chmod +t "$dir" && announce full; }
		sleep 1
	done
	[ "$tries" -lt 3 ] || chmod -t "$dir"
}

# look_at_disk: gives the file started the sticky bit, which needs no room, if the disk is full. The agent may be stopped,
# and a code may ignore a failed write. Some file systems always show no room, so a write must fail too. It sets look_gap
# to the seconds in which writes of 1 GiB/s could fill the disk, between 1 and 30.
look_at_disk() {
	# shellcheck disable=SC2046 # four numbers
	set -- $(stat -f -c '%a %S %c %d' "$dir")
	look_gap=30
	[ "$#" = 4 ] || return 0
	[ "$3" = 0 ] || [ "$4" != 0 ] || set -- 0 0
	[ $(($1 * $2 / 1073741824)) -ge 30 ] || look_gap=$(($1 * $2 / 1073741824 + 1))
	[ $(($1 * $2)) -lt 65536 ] || return 0
	dd if=/dev/urandom of="$dir/trial" bs=65536 count=1 || chmod +t "$dir/started"
	rm -f "$dir/trial"
} 2>/dev/null

# is_whole FILE: whether the last line is "done". NFS can accept a write and refuse it when the file is closed, and a
# shell does not notice that.
is_whole() {
	last=
	while read -r line; do last=$line; done <"$1"
	[ "$last" = 'done' ]
}

# claim_start: with noclobber, only one process can create the file. A second one ends here, without starting the code.
claim_start() {
	set -C
	command : >"$dir/started" && set +C && return
	set +C
	refresh
	[ ! -e "$dir/started" ] && [ ! -L "$dir/started" ] && [ -d "$dir" ] || exit 75
	return 1
}

write_started() {
	printf 'consort-started 1\njob %s\nepoch %s\nid %s\nhost %s\npid %s\nboot %s\ndone\n' \
		"$job" "$epoch" "$id" "$host" "$$" "$boot" >"$dir/started" && is_whole "$dir/started"
}

prepare_report() {
	# A code can use up the quota itself, and its files are removed only after its end is known. So keep room for that.
	printf '%16384s' '' 2>/dev/null >"$dir/room"

	# For the provenance. Arm processors have only the number of their part.
	while read -r line && [ -n "$line" ]; do
		case $line in
		'model name'*) printf %s "${line#*:}" >"$dir/processor" && break ;;
		'CPU part'*) printf %s "Arm${line#*:}" >"$dir/processor" && break ;;
		esac
	done 2>/dev/null </proc/cpuinfo
}

# write_exit STATUS PROBLEM: writes how the code ended. The times of the files started and exit are those of its start
# and end, which saves two processes for the command date.
write_exit() {
	{
		printf 'consort-exit 1\njob %s\nepoch %s\nid %s\nhost %s\n' "$job" "$epoch" "$id" "$host" &&
			printf 'pid %s\nboot %s\n' "$$" "$boot" &&
			printf 'status %s\nerror %s\ncause %s\n' "$1" "$2" "$cause" &&
			times &&
			echo 'done'
	} >"$dir/exit.new" && is_whole "$dir/exit.new"
}

# list_report: sets report to the names that the agent needs after a power cut, one on each line. The folder itself
# stands for its empty files. NFS has sent each file to the server when the file was closed.
list_report() {
	report=./exit.new # with a write delegation, closing does not wait for the server
	[ ! -d /proc/fs/nfsfs ] || [ "$(stat -f -c %T "$dir")" != nfs ] || return 0
	report=$report$newline.
	for path in "$dir"/*; do
		case ${path##*/} in
		exit.new | started | room | trial | processor) ;; # exit.new repeats started, and no decision depends on the processor
		wrapper | params.json | secrets.json | watch-list | probe-* | *"$newline"*) ;; # the agent does not read them again
		*)
			[ -n "${has_inputs-yes}" ] || [ "${path##*/}" != inputs.json ] || continue
			[ ! -f "$path" ] || [ ! -s "$path" ] || report=$report$newline./${path##*/}
			;;
		esac
	done
} 2>/dev/null

sync_report() (
	list_report
	cd "$dir" || exit
	IFS=$newline
	set -f
	# shellcheck disable=SC2086 # a list
	exec "$sync" $report
) 2>/dev/null

# report_end STATUS [PROBLEM]: writes the file exit; PROBLEM is why the code could not start. The outputs are on disk
# before the file exit is. If a power cut within seconds destroys the file exit, the code runs again.
report_end() {
	! has_new_refusals || until_written create "$dir/refusals"
	use_probes
	end_read_watcher
	if ! write_exit "$1" "${2:--}"; then
		look_at_disk
		until_written write_exit "$1" "${2:--}"
	fi
	if ! sync_outputs; then
		until_written write_exit "$1" sync
		sync_report
	fi
	# An empty file refers to exit.new, and needs no process. But the code may have made one, or used up the quota.
	if [ -e "$dir/exit" ] || [ -L "$dir/exit" ] || ! command : 2>/dev/null >"$dir/exit"; then
		mv -f "$dir/exit.new" "$dir/exit" || exit 74
	fi
	announce exit
}
