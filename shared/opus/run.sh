# Runs script.sh as OPUS does: in a login shell, with parameters, inputs and results as variables.
# Each argument is NAME=VALUE, or a file. The files after a variable replace its value. No value is read as a command.

if ! shopt -q login_shell; then
	_opus_path=$PATH _opus_work=$PWD exec bash -l "$0" "$@"
fi
export -n _opus_path _opus_work
cd "$_opus_work" || exit

# The profile of a login shell may have replaced PATH, which had the software of the site.
IFS=: read -ra _opus_folders <<<"$_opus_path"
_opus_path=
for _opus_folder in "${_opus_folders[@]}"; do
	[[ :$PATH: == *:"$_opus_folder":* ]] || _opus_path+=$_opus_folder:
done
PATH=$_opus_path$PATH

# The script begins in a folder with nothing but its inputs.
_opus_own=$(mktemp -d) || exit
wd=$PWD jd=$_opus_own/jobdata rs=$_opus_own/results
mkdir "$jd" "$rs" && mv run.sh script.sh "$_opus_own" && rm -f opus_vot.xml || exit

for _opus_argument; do
	if [[ $_opus_argument =~ ^[A-Za-z_][A-Za-z0-9_]*= ]]; then
		_opus_name=${_opus_argument%%=*} _opus_files=
		printf -v "$_opus_name" %s "${_opus_argument#*=}"
		export -n "$_opus_name"
	else
		_opus_files+=${_opus_files:+ }$_opus_argument
		printf -v "$_opus_name" %s "$_opus_files"
	fi
done
set --

_opus_patterns=
for _opus_name in $_opus_results; do
	_opus_patterns+=" ${!_opus_name}"
done

_opus_is_own() { [[ -e $1 && $1 != /* && /$1/ != */../* ]]; }

# Prints a text with the values of its variables. A value is not read again.
_opus_expand() {
	local _opus_rest=$1 _opus_variable='\$\{([A-Za-z_][A-Za-z0-9_]*)\}|\$([A-Za-z_][A-Za-z0-9_]*)'
	while [[ $_opus_rest =~ $_opus_variable ]]; do
		_opus_name=${BASH_REMATCH[1]}${BASH_REMATCH[2]}
		printf %s%s "${_opus_rest%%"${BASH_REMATCH[0]}"*}" "${!_opus_name}"
		_opus_rest=${_opus_rest#*"${BASH_REMATCH[0]}"}
	done
	printf %s "$_opus_rest"
}

# Links the files that match the names in $2 into the hidden folder of the result $1. Files that have the same name keep
# their folders in it, as in a_1.log and b_1.log.
_opus_gather() {
	local -A _opus_found _opus_count
	for _opus_file in $2; do
		[[ -e $_opus_file ]] || continue
		_opus_file=${_opus_file%/} _opus_name=${_opus_file#"$_opus_work"/}
		_opus_name=${_opus_name#"$PWD"/}
		if [[ $_opus_name == /* || /$_opus_name/ == */../* ]]; then
			echo "The result $1 lacks $_opus_file, which is not in the folder of the job." >&2
		elif [[ ! ${_opus_found[$_opus_name]} ]]; then
			_opus_found[$_opus_name]=$_opus_file _opus_count[${_opus_name##*/}]+=x
		fi
	done
	for _opus_name in "${!_opus_found[@]}"; do
		_opus_file=${_opus_found[$_opus_name]}
		[[ ${_opus_count[${_opus_name##*/}]} == x ]] && _opus_name=${_opus_name##*/}
		_opus_folder=$_opus_work/.$1.result _opus_name=${_opus_name//\//_}
		while [[ -e $_opus_folder/$_opus_name ]]; do _opus_name=_$_opus_name; done
		mkdir -p "$_opus_folder" || return
		cp -RLlT -- "$_opus_file" "$_opus_folder/$_opus_name" 2>/dev/null ||
			cp -RLT --remove-destination -- "$_opus_file" "$_opus_folder/$_opus_name" || return
	done
}

# OPUS takes the results from the folder in which the script ends, and expands their names then.
_opus_collect() (
	set +efu
	unset IFS
	for _opus_late in "${!_opus_late_@}"; do
		_opus_gather "${_opus_late#_opus_late_}" "$(_opus_expand "${!_opus_late}")" || return
	done
	for _opus_late in "${!_opus_late_@}"; do
		_opus_name=${_opus_late#_opus_late_}.result
		[[ ! -d $_opus_work/.$_opus_name ]] || mv -T "$_opus_work/.$_opus_name" "$_opus_work/$_opus_name" || return
	done
	[[ . -ef $_opus_work ]] && return
	for _opus_file in $_opus_patterns; do
		if _opus_is_own "$_opus_file" && [[ ! $_opus_file -ef $_opus_work/$_opus_file ]]; then
			cp -RLf --parents -- "$_opus_file" "$_opus_work" || return
		fi
	done
)

# A script can also end by "exit", and can replace the trap for that.
_opus_ended=
_opus_end() {
	[[ $_opus_ended ]] && return
	_opus_ended=1
	_opus_collect
}
trap '_opus_end || exit 1' EXIT

# Scripts can call these two functions of OPUS.
timestamp() { date +%FT%T; }
error_handler() {
	printf '%s\n' "${1:-Error in $_opus_script}" | tee "$CONSORT_ERROR_FILE" >&2
	_opus_end
	exit 1
}

# Unlike "set -e", this does not apply within functions and subshells.
trap 'error_handler "Error in $_opus_script running command: $BASH_COMMAND"' ERR
. "$_opus_own/script.sh"
trap - ERR
_opus_end
