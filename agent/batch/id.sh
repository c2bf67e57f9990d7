# shellcheck shell=sh disable=SC2034 # a part of wrapper.sh and runner.sh

# The batch system's id of this job. A second job of the same attempt can be distinguished by it.
id=${SLURM_JOB_ID:-${PBS_JOBID:--}}
id=${id%%.*} # without the name of the PBS server
[ -z "${SLURM_ARRAY_JOB_ID:-}" ] || id=${SLURM_ARRAY_JOB_ID}_$SLURM_ARRAY_TASK_ID
id=${CONSORT_BATCH_ID:-$id} # from the adapter of another batch system

host=${SLURM_JOB_NODELIST:-} # such as n[1-3]
[ -n "$host" ] && [ "${#host}" -le 255 ] || host=${SLURMD_NODENAME:-}
[ -n "$host" ] || [ ! -r /proc/sys/kernel/hostname ] || read -r host </proc/sys/kernel/hostname
[ -n "$host" ] || host=$(uname -n)
