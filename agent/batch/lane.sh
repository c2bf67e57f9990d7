# shellcheck shell=sh disable=SC2034,SC2154 # a part of runner.sh: one attempt in one lane

gpu_variables='CUDA_VISIBLE_DEVICES ROCR_VISIBLE_DEVICES GPU_DEVICE_ORDINAL ZE_AFFINITY_MASK'

# find_code: finds the processes of the attempt's code, as its wrapper does.
find_code() {
	mark=CONSORT_MARK=$key. mark_fd=9 mark_file=$dir/started stderr=
	find_leftovers
}

signal_code() {
	find_code || return 0
	for process in $found; do kill -s "$1" "${process#/proc/}" 2>/dev/null; done
}

# list_cpus PROCESS: prints the CPUs that a process may use, with the threads of a core next to each other.
list_cpus() {
	awk '$1 == "Cpus_allowed_list:" {
		for (i = split($2, ranges, ","); i > 0; i--) {
			n = split(ranges[i], ends, "-")
			for (cpu = ends[1] + 0; cpu <= ends[n] + 0; cpu++) {
				file = "/sys/devices/system/cpu/cpu" cpu "/topology/thread_siblings_list"
				if ((getline core <file) <= 0) core = cpu
				close(file)
				print core + 0, cpu
			}
		}
	}' "/proc/$1/status" | sort -n -k 1,1 -k 2,2 | cut -d ' ' -f 2
}

# divide_node: sets cpus to the CPUs of the batch job, if it can pin processes to them. It sets group to a control group
# below which it may limit memory, if there is one.
divide_node() {
	cpus=
	! command -v taskset >/dev/null || cpus=$(list_cpus "$$")

	group=
	[ "$memory" != 0 ] || return 0
	while IFS=: read -r _ controllers path; do
		case ,$controllers, in
		*,memory,*) [ ! -w "/sys/fs/cgroup/memory$path" ] || group=/sys/fs/cgroup/memory$path ;;
		,,) [ -n "$group" ] || delegate "/sys/fs/cgroup$path" ;;
		esac
	done </proc/self/cgroup
}

# delegate GROUP: in version 2, only a group without processes can give the controller for memory to its children.
delegate() {
	[ -w "$1/cgroup.subtree_control" ] && mkdir "$1/consort-runner-$$" && echo 0 >"$1/consort-runner-$$/cgroup.procs" &&
		echo +memory >"$1/cgroup.subtree_control" && group=$1
} 2>/dev/null

# remove_groups: Slurm cannot remove the control group of the batch job while there are groups in it.
remove_groups() {
	[ ! -d "$group/consort-runner-$$" ] || echo -memory >"$group/cgroup.subtree_control"
	for own_group in "$group/consort-runner-$$" "$group"/consort-attempt-*; do
		while read -r process; do echo "$process" >"$group/cgroup.procs"; done <"$own_group/cgroup.procs"
		rmdir "$own_group"
	done
} 2>/dev/null

# limit_memory: moves this process to a new control group for the attempt.
limit_memory() {
	[ -n "$group" ] && mkdir "$own_group" || return 1
	if [ -e "$own_group/memory.max" ]; then
		echo "$memory" >"$own_group/memory.max"
	else
		echo "$memory" >"$own_group/memory.limit_in_bytes"
	fi && echo 0 >"$own_group/cgroup.procs"
}

# lane_share SIZE ITEM...: sets share to the items that belong to the lane, with commas between them.
lane_share() {
	size=$1
	shift
	shift $((lane * size % $#))
	share=$1
	while [ "$size" -gt 1 ] && [ "$#" -gt 1 ]; do
		shift
		share=$share,$1 size=$((size - 1))
	done
}

# describe_cores: sets own_cpus, and the variables with a number or a list of cores. mpirun reads the files of hosts.
describe_cores() {
	# shellcheck disable=SC2086 # a list
	set -- $cpus
	share=
	[ "$#" = 0 ] || lane_share $(($# < cores * lanes ? cores : $# / lanes)) "$@"
	own_cpus=$share
	for variable in SLURM_CPUS_PER_TASK SLURM_CPUS_ON_NODE SLURM_JOB_CPUS_PER_NODE SRUN_CPUS_PER_TASK NSLOTS NCPUS; do
		eval "[ -z \"\${$variable:-}\" ] || $variable=$cores"
	done
	[ -z "${SGE_BINDING:-}" ] || SGE_BINDING=$(echo "$own_cpus" | tr , ' ')

	if [ -r "${PE_HOSTFILE:-}" ] && read -r node _ rest <"$PE_HOSTFILE"; then
		echo "$node $cores $rest" >"$dir/hosts" && PE_HOSTFILE=$dir/hosts
	elif [ -r "${OAR_NODEFILE:-}" ] && head -n "$cores" "$OAR_NODEFILE" >"$dir/hosts"; then # a line for each core
		for variable in OAR_NODEFILE OAR_NODE_FILE OAR_FILE_NODES OAR_RESOURCE_FILE; do
			export "$variable=$dir/hosts"
		done
	fi
}

# describe_gpus: a lane gets no spare GPUs of the node, because the steps of srun do not get them.
describe_gpus() {
	[ -n "${CUDA_VISIBLE_DEVICES:-}${ROCR_VISIBLE_DEVICES:-}${ZE_AFFINITY_MASK:-}" ] ||
		CUDA_VISIBLE_DEVICES=$(seq -s , 0 $((gpus * lanes - 1)))
	[ -z "${SLURM_GPUS_ON_NODE:-}" ] || SLURM_GPUS_ON_NODE=$gpus
	for variable in $gpu_variables SLURM_JOB_GPUS _CONDOR_AssignedGPUs; do
		eval "devices=\${$variable:-}"
		IFS=', '
		# shellcheck disable=SC2086 # a list
		set -- $devices
		unset IFS
		[ "$#" = 0 ] || { lane_share "$gpus" "$@" && export "$variable=$share"; }
	done
}

# exec_in_lane: runs the wrapper with its share of the node, and with variables that describe this share.
exec_in_lane() {
	export CONSORT_LANE=limited
	limit_memory 2>/dev/null || CONSORT_LANE=shared
	describe_cores
	[ "$gpus" = 0 ] || describe_gpus
	[ -z "${SLURM_JOB_ID:-}" ] || prepare_steps

	# In a session of its own, a code that signals its process group ends no other attempt.
	# shellcheck disable=SC2046 # it may be missing
	set -- $(command -v setsid) /bin/sh "$script"
	[ -z "$own_cpus" ] || set -- taskset -c "$own_cpus" "$@"
	exec "$@"
}

# find_script: sets script to the wrapper or the starter of the attempt, and claim to the starter's sign that it has run.
find_script() {
	script=$dir/wrapper claim=
	[ -n "$starters" ] || return 0
	attempt=${dir%/*}
	script=$starters/${attempt##*/}/wrapper claim=$starters/${attempt##*/}/claim
}

# note_left: the code may have put a link in the place of the file, which noclobber does not follow.
note_left() (
	set -C
	command : >"$dir/left"
)

# judge_end: sets outcome after the end of the wrapper. Who sent TERM or KILL, only the batch system can say, and only
# after the end of the batch job. So a runner with one lane ends then, and also after a kill for memory, which the
# batch system would charge to a later attempt. With several lanes, the file left says that the batch job lives on.
judge_end() {
	ended_by=missing report=$dir/exit
	[ ! -e "$report" ] || [ -s "$report" ] || report=$dir/exit.new
	[ ! -f "$report" ] || while read -r field value; do [ "$field" != cause ] || ended_by=$value; done <"$report"
	case $ended_by.$status in
	missing.75) return ;; # another batch job has started the attempt
	missing.*)
		signal_code KILL
		[ "$lanes" = 1 ] || kill -s KILL -- "-$wrapper" 2>/dev/null
		;;
	signal.* | -.137 | -.143) [ ! -e "$dir/abort" ] || return ;;
	out-of-memory.*) [ "$lanes" = 1 ] || return ;;
	*) return ;;
	esac

	if [ -e "$dir/abort" ] && [ "$ended_by" = missing ]; then
		note_left
	elif [ "$lanes" = 1 ]; then
		outcome=$((status > 128 ? status : 1))
	else
		sleep 1 # a batch system signals one process after the other
		[ "$cause" != - ] || note_left
	fi
}

# run_attempt: runs in the background, and reports to the runner.
run_attempt() {
	pid='' caught='' cause=- outcome=0 own_group=${group:-}/consort-attempt-$key
	@SIGNALS@
	find_script
	if [ ! -e "$dir/started" ] && [ ! -e "$claim" ] && echo "$name $index $id" >"$dir/packed" && [ ! -e "$dir/abort" ]; then
		if [ "$lanes" = 1 ]; then
			/bin/sh "$script" 8>&- &
		else
			(exec_in_lane) 8>&- &
		fi
		pid=$! wrapper=$!
		[ -z "$caught" ] || kill -s "$caught" "$pid" 2>/dev/null
		await_code
		judge_end
		[ -z "${group:-}" ] || rmdir "$own_group" 2>/dev/null
	fi
	echo "$key $lane $outcome" >&8
}
