# shellcheck shell=sh disable=SC2034,SC2154 # a part of runner.sh: keeps the steps of Slurm's srun in their lane
#
# Slurm starts the tasks of a step itself, so they inherit neither cores nor GPUs, and a step cannot ask for certain
# ones. So each step asks for all cores and GPUs of the runner, which it shares with the other steps, and for the memory
# of its lane. Before each task, Slurm runs this script again as a prolog, which narrows the task to the lane.

# prepare_steps: sets the variables for srun. It passes on those with SLURM_ even with --export=NONE.
prepare_steps() {
	# With SLURM_OVERCOMMIT, SLURM_CPUS_PER_TASK does not make Slurm choose cores. The unset variables would.
	export SLURM_OVERLAP=1 SLURM_OVERCOMMIT=1
	unset SLURM_TRES_PER_TASK SLURM_TRES_BIND SLURM_GPU_BIND SLURM_CPUS_PER_GPU SLURM_GPUS SLURM_GPUS_PER_TASK \
		SLURM_GPUS_PER_NODE SLURM_GPUS_PER_SOCKET
	if [ "$memory" != 0 ] && [ -n "${SLURM_MEM_PER_NODE:-}${SLURM_MEM_PER_CPU:-}${SLURM_MEM_PER_GPU:-}" ]; then
		export SLURM_MEM_PER_NODE=$(((memory + 1048575) / 1048576))
		unset SLURM_MEM_PER_CPU SLURM_MEM_PER_GPU
	fi

	export SLURM_CONSORT_LANE="$SLURM_JOB_ID $key ${own_cpus:--} ${SLURM_JOB_GPUS:--} ${CUDA_VISIBLE_DEVICES:--}"
	export SLURM_CONSORT_DIR="$dir" SLURM_CONSORT_PROLOG="${SLURM_TASK_PROLOG:-}" SLURM_TASK_PROLOG="$pack/wrapper"
}

# pin_task CPUS: fails if the control group of the step lacks one of them.
pin_task() {
	[ "$1" != - ] || return 0
	taskset -p -c "$1" "$SLURM_TASK_PID" >/dev/null 2>&1 || return 1
	pinned=
	for cpu in $(list_cpus "$SLURM_TASK_PID"); do pinned=$pinned,$cpu; done
	[ "${#pinned}" -gt "${#1}" ] # they are a part of the CPUS, so the length shows whether one is missing
}

# choose_gpus IDS DEVICES: exports the lane's GPUs, or fails if the step lacks one of them. IDS are their numbers in the
# node. In other variables, a step can have numbers of its own.
choose_gpus() {
	[ "$gpus" != 0 ] || return 0
	if [ -z "${SLURM_STEP_GPUS:-}" ]; then # Slurm does not hand out the GPUs
		[ "$2" = - ] || echo "export CUDA_VISIBLE_DEVICES=$2"
		return 0
	fi
	echo "export SLURM_GPUS_ON_NODE=$gpus"
	awk -v own=",$1," -v gpus="$gpus" -v names="SLURM_STEP_GPUS $gpu_variables" 'BEGIN {
		count = split(ENVIRON["SLURM_STEP_GPUS"], ids, ",")
		for (n = split(names, name, " "); n > 0; n--) {
			if (ENVIRON[name[n]] == "") continue
			if (split(ENVIRON[name[n]], devices, ",") != count) exit 1
			list = ""
			found = 0
			for (i = 1; i <= count; i++) if (index(own, "," ids[i] ",")) list = list (found++ ? "," : "") devices[i]
			if (found != gpus) exit 1
			print "export " name[n] "=" list
		}
	}'
}

# is_only_step: whether no task of another step runs in the lane. Each task leaves a file before it looks for those of
# others, so two steps that start together cannot both pass.
is_only_step() {
	[ ! -e "$dir/outside-lane" ] && true >"$dir/lane-task.$SLURM_TASK_PID.$SLURM_STEP_ID" || return 1
	for task in "$dir"/lane-task.*; do
		process=${task##*/lane-task.}
		[ "${process#*.}" != "$SLURM_STEP_ID" ] || continue
		[ ! -e "/proc/${process%.*}" ] || return 1
		rm -f "$task"
	done
}

# enter_lane JOB KEY CPUS IDS DEVICES: is the prolog. With options such as --exact or --gpus, Slurm may give the step
# cores or GPUs of another lane. A second step would double the lane's memory, and only Slurm knows whether it should
# wait for the first. Then the task does not start, and the code is ended, to run in a batch job of its own.
enter_lane() {
	key=$2 dir=$SLURM_CONSORT_DIR
	if [ "$1" = "$SLURM_JOB_ID" ]; then # the code may have started another batch job
		if ! { is_only_step && pin_task "$3" && choose_gpus "$4" "$5"; }; then
			true >"$dir/outside-lane"
			signal_code TERM
			exit 1
		fi
		printf 'export %s=%s\n' SLURM_CPUS_ON_NODE "$cores" SLURM_JOB_CPUS_PER_NODE "$cores"
	fi
	[ -z "${SLURM_CONSORT_PROLOG:-}" ] || exec "$SLURM_CONSORT_PROLOG"
	exit 0
}
