# Runs script.sh as OPUS does: parameters, inputs and results are variables of the shell, and a failed command ends it.
# Each argument is NAME=VALUE, or one more file for the variable before it.
set -e
for _argument; do
	if [[ $_argument == *=* ]]; then
		_name=${_argument%%=*}
		printf -v "$_name" %s "${_argument#*=}"
	else
		printf -v "$_name" %s "${!_name:+${!_name} }$_argument"
	fi
done
set --
. ./script.sh
