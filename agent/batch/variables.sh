# The code gets those variables of the batch system that describe what the job has. Scripts take the name, the folder
# and the process of the batch job for their own, so these describe the attempt, also in an array or a runner.
for name in $(awk 'BEGIN { for (name in ENVIRON) if (name ~ /^[A-Za-z_][A-Za-z0-9_]*$/) print name }'); do
	case $name in
	@HIDDEN@) ;;
	@VISIBLE@)
		case $name in
		SLURM_JOB_NAME | PBS_JOBNAME | OAR_JOB_NAME) value=consort-$job-$epoch ;;
		SLURM_SUBMIT_DIR | OAR_WORKDIR | OAR_O_WORKDIR | OAR_WORKING_DIRECTORY) value=$workdir ;;
		SLURM_TASK_PID) value=$$ ;;
		SLURM_OOM_KILL_STEP) value=1 ;; # the attempt fails anyway, and a task could wait for its killed worker
		*) eval "value=\$$name" ;;
		esac
		set -- "$@" "$name=$value"
		;;
	esac
done
# In a lane, and in one member of an array, SLURM_JOB_ID names other attempts too. With this filter, scancel spares them,
# and reports that no job matches. A code in which the agent has found scancel does not run here.
if [ -n "${SLURM_CONSORT_LANE:-}" ] || [ "${SLURM_JOB_ID:-}" = "${SLURM_ARRAY_JOB_ID:--}" ]; then
	set -- "$@" SCANCEL_NAME="consort-$job-$epoch" SCANCEL_VERBOSE=true
fi
# In the sandbox, mpirun cannot reach Slurm. It starts its tasks itself, and as many as Slurm would.
if [ -n "${CONSORT_SANDBOX:-}" ] && [ -n "${SLURM_JOB_ID:-}" ]; then
	set -- "$@" OMPI_MCA_ras=^slurm OMPI_MCA_plm=^slurm OMPI_MCA_orte_set_default_slots="${SLURM_NTASKS:-1}" \
		PRTE_MCA_ras=^slurm PRTE_MCA_plm=^slurm PRTE_MCA_prte_set_default_slots="${SLURM_NTASKS:-1}" \
		HYDRA_BOOTSTRAP=fork I_MPI_HYDRA_BOOTSTRAP=fork
fi
# Open MPI would move the tasks of all lanes to the first cores of the node.
[ -z "${CONSORT_LANE:-}" ] ||
	set -- "$@" OMPI_MCA_hwloc_base_binding_policy=none PRTE_MCA_hwloc_default_binding_policy=none

