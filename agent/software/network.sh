# shellcheck shell=sh
# Starts a command in a network that has only the loopback interface. If the compute node cannot do that, the file in the
# first argument gets the reason, and the command starts unless the second argument is "true". The code inherits the
# variables, so all names have a prefix.
consort_report=$1
consort_must=$2
shift 2

# The code's own PATH may lack these programs, or have others of the same name.
consort_find() (
	PATH=/usr/bin:/bin:/usr/sbin:/sbin
	command -v "$1" || ! echo "$1 is not installed" >"$consort_report"
)

# A user namespace gives an ordinary account the right to set up a network. The code keeps its user id, and loses that
# right. No step forks, so signals reach the code.
consort_cut() {
	# shellcheck disable=SC2016 # for the inner shell
	exec "$consort_unshare" --map-current-user --net --keep-caps /bin/sh -c '"$0" link set lo up && exec "$@"' \
		"$consort_ip" "$consort_setpriv" --inh-caps=-all --ambient-caps=-all -- "$@"
}

if consort_unshare=$(consort_find unshare) && consort_ip=$(consort_find ip) &&
	consort_setpriv=$(consort_find setpriv); then
	if consort_problem=$(consort_cut /bin/sh -c : 2>&1 </dev/null); then
		consort_cut "$@"
	fi
	echo "${consort_problem:-unshare has failed}" >"$consort_report"
fi
if [ "$consort_must" = true ]; then
	read -r consort_problem <"$consort_report"
	: >"$consort_report"
	echo "the code has resources.network = false, and the node cannot block network access ($consort_problem)" >&2
	exit 1
fi
exec "$@"
