# shellcheck shell=sh
# Starts Apptainer on the compute node. Arguments: whether the job has GPUs, whether tasks share the node, and then the
# arguments of "apptainer exec". The code inherits the variables, so all names have a prefix.
consort_gpus=$1 consort_shares=$2
shift 2

consort_program=$(command -v apptainer || command -v singularity) || {
	echo "neither apptainer nor singularity is in the PATH of jobs on $(command -p uname -n)" >&2
	exit 127
}

if [ "$consort_gpus" = true ]; then
	if [ -e /dev/kfd ] && [ ! -e /dev/nvidiactl ]; then set -- --rocm "$@"; else set -- --nv "$@"; fi
fi

# Tasks can use each other's memory only in one user namespace. Apptainer groups them by their parent process, so
# nothing between the launcher and Apptainer may fork. It keeps a list of the groups in its configuration folder.
if [ "$consort_shares" = true ]; then
	case $("$consort_program" exec --help 2>/dev/null) in
	*--sharens*)
		set -- --sharens "$@"
		export APPTAINER_CONFIGDIR="${APPTAINER_CONFIGDIR:-$TMPDIR/.apptainer}"
		;;
	esac
fi

exec "$consort_program" --quiet exec --no-eval --no-mount=home,cwd,tmp --bind="$TMPDIR:/tmp" "$@"
