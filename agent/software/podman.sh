# shellcheck shell=sh
# Starts Podman on the compute node. Arguments: whether the job has GPUs, the wrapper's folder outside and inside the
# container, and then the arguments of "podman run". The code inherits the variables, so all names have a prefix.
consort_gpus=$1 consort_outside=$2 consort_inside=$3
shift 3

if [ "$consort_gpus" = true ]; then
	if [ -e /dev/kfd ] && [ ! -e /dev/nvidiactl ]; then
		set -- --device=/dev/kfd --device=/dev/dri --group-add=keep-groups "$@"
	else
		set -- --device=nvidia.com/gpu=all "$@"
	fi
fi
[ ! -d /dev/mqueue ] || set -- --ipc=host "$@" # Podman fails without that folder
set -- --volume="$TMPDIR:/tmp" "$@"

# Podman keeps a process and a folder in TMPDIR for all containers of the account. They must not belong to this job.
unset CONSORT_MARK TMPDIR
# The call that starts this process stays as the parent of its own copy, and TERM ends it at once. So this call does it.
(cd / && exec podman unshare /bin/sh -c :) </dev/null >/dev/null 2>&1 9<&-

# With --env-host, the image would lose its PATH.
for consort_name in $(command -p awk 'BEGIN { for (n in ENVIRON) if (n ~ /^[A-Za-z_][A-Za-z0-9_]*$/) print n }'); do
	[ "$consort_name" = PATH ] || set -- --env="$consort_name" "$@"
done

# The container ends when this pipe is closed, which a helper does within a second after Podman was killed.
read -r consort_name </proc/sys/kernel/random/uuid
command -p mkfifo "$consort_outside/lifeline-$consort_name" || exit 126
{
	(
		trap '' TERM HUP USR1 USR2 XCPU
		# shellcheck disable=SC2016 # for the helper
		exec /usr/bin/env -i /bin/sh -c 'while kill -0 "$0"; do command -p sleep 1; done' $$
	) </dev/null >/dev/null 2>&1 9<&- &
} 8<>"$consort_outside/lifeline-$consort_name"

# Without a control group of its own, the container stays in that of the batch job, which limits it.
exec podman --log-level=error run --rm --interactive --pull=never --cgroups=disabled --userns=keep-id \
	--security-opt=label=disable --log-driver=none --entrypoint= \
	--env=CONSORT_LIFELINE="$consort_inside/lifeline-$consort_name" "$@"
