# shellcheck shell=sh disable=SC2154 # a part of wrapper.sh and starter.sh: notices a preemption by Slurm
#
# Both scripts have the functions give_notice and note.

# expects WORD: whether the adapter has named one of the habits of a batch system that notice.go lists.
expects() {
	case ,${CONSORT_PREEMPTION:-}, in *,"$1",*) return 0 ;; esac
	return 1
}

# with_slurm COMMAND...: prefers the agent's version of Slurm's commands to one in /usr/bin.
with_slurm() (
	PATH=${srun:+${srun%/*}:}$PATH
	"$@"
)

# is_preempted: asks Slurm whether a grace time has begun. The status is 2 if there is no answer.
is_preempted() {
	when=$(with_slurm squeue --noheader --jobs="$id" --Format=PreemptTime) || return 2
	case $when in *[0-9]*) return 0 ;; esac
	return 1
}

# await_grace_time: at the start of a grace time, Slurm sends TERM only to the steps of a job, so an idle step waits for
# it. The kind of step that salloc uses for its shell takes neither resources nor a number from the steps of the code.
# Slurm ends it with the job.
await_grace_time() {
	trap '' HUP USR1 USR2 XCPU
	cd / || return
	while :; do
		with_slurm srun --interactive --nodes=1 --ntasks=1 --mpi=none --quiet /bin/sh -c \
			'trap "" HUP INT QUIT USR1 USR2 XCPU ALRM; exec sleep 2000000000' </dev/null >/dev/null 2>&1
		status=$?
		[ ! -e "$dir/notice" ] || return 0
		[ "$status" = 143 ] || break
		is_preempted # the code may have signalled its own steps
		[ "$?" = 1 ] || { give_notice batch-system; return 0; }
	done
	note unwatched
}

# ask_slurm: notes whether a grace time has begun.
ask_slurm() {
	is_preempted
	case $? in
	0) note preempted ;;
	2) ! with_slurm command -v srun >/dev/null || note unanswered ;;
	esac
}
