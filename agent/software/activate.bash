# Arguments: pairs of a step and its value, then --, then a command. The site's scripts run in this shell, so all names
# have a prefix.
consort_fail() {
	echo "$1 on $HOSTNAME"
	exit 126
}

consort_source() {
	local consort_file=$1
	shift
	. "$consort_file"
}

consort_init() {
	[ -n "$1" ] || set -- /etc/profile.d/{z00_lmod,lmod,modules}.sh
	while [ $# -gt 1 ] && [ ! -r "$1" ]; do shift; done
	# Lmod's script does nothing in a batch job, because it expects the variables of a login.
	SLURM_NODELIST= PBS_NODEFILE= consort_source "$1"
	command -v module >/dev/null || consort_fail "the command module is missing (see modules_init in the policy)"
}

consort_load() { module load "$1" || consort_fail "the module $1 cannot be loaded"; }

consort_set() { export "$1"; }

# A kept variable has its present value again after the last step.
consort_kept=()
consort_keep() { [ -z "${!1+set}" ] || consort_kept+=("$1=${!1}"); }
for consort_name in "${!CONSORT_@}"; do consort_keep "$consort_name"; done

consort_conda() {
	[ -d "$1/conda-meta" ] || consort_fail "$1 is not a conda environment"
	export CONDA_PREFIX=$1 CONDA_DEFAULT_ENV=$1 PATH=$1/bin:$PATH
	for consort_script in "$1"/etc/conda/activate.d/*.sh; do
		[ ! -e "$consort_script" ] || consort_source "$consort_script"
	done
}

# The steps for a personal site. A job need not use modules, and a login of csh defines none for bash.
consort_umask() { umask "$1"; }
consort_raise() { # the letter of a limit, and its value; a compute node keeps a higher one
	set -- "${1:0:1}" "${1:1}" "$(ulimit "-S${1:0:1}")"
	[[ $3 == unlimited || $2 != unlimited && $2 -le $3 ]] || ulimit "-S$1" "$2" 2>/dev/null || ulimit "-S$1" hard
}
consort_define() { eval "$1" && export -f "${1%% *}"; }
consort_offer() {
	for consort_script in "$1" "$MODULESHOME/init/bash" /etc/profile.d/{z00_lmod,lmod,modules}.sh; do
		! declare -F module >/dev/null || break
		[ ! -r "$consort_script" ] || SLURM_NODELIST='' PBS_NODEFILE='' consort_source "$consort_script"
	done
}
consort_venv() { consort_source "$1/bin/activate"; }
consort_find() {
	local consort_found
	consort_found=$({ conda env list || cat ~/.conda/environments.txt; } 2>/dev/null |
		awk -v name="$1" '{ n = split($NF, part, "/") } $1 == name || NF == 1 && part[n] == name { print $NF; exit }')
	[ -n "$consort_found" ] || consort_fail "there is no conda environment $1"
	consort_conda "$consort_found"
}

# The code's own environment comes first, also before a kept PATH and before the Python packages of modules.
consort_first=
consort_own() {
	consort_first=$1/bin
	unset PYTHONHOME
	for consort_modules in "$1"/lib/python3.*/site-packages; do
		[ -z "$PYTHONPATH" ] || [ ! -d "$consort_modules" ] || PYTHONPATH=$consort_modules:$PYTHONPATH
	done
}

export USER=${USER:-$(/usr/bin/id -un)} # modules use it in paths
export LOGNAME=${LOGNAME:-$USER}
consort_work=$PWD
while [ "$1" != -- ]; do
	"consort_$1" "$2" </dev/null >&2 # standard input and output belong to the code
	shift 2
done
shift
for consort_variable in ${consort_kept[@]+"${consort_kept[@]}"}; do consort_set "$consort_variable"; done
[ -z "$consort_first" ] || [ "${PATH%%:*}" = "$consort_first" ] || PATH=$consort_first:$PATH
cd "$consort_work" && exec -- "$@"
