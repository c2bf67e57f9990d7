# Runs script.sh as OPUS does: parameters, inputs and results are variables of the shell, and a failed command ends it.
# Each argument is NAME=VALUE, or one more file for the variable before it.
set -e
for _argument; do
	if [[ $_argument =~ ^[A-Za-z_][A-Za-z0-9_]*= ]]; then
		_name=${_argument%%=*}
		printf -v "$_name" %s "${_argument#*=}"
		continue
	fi
	# Scripts of OPUS use lists of files without quotes, so a name with blanks or the like gets a link with a plain name.
	if [[ $_argument == *[^[:alnum:]./+=,@_-]* ]]; then
		_link=${_argument##*/}
		_link=.links/$((++_links))-${_link//[^[:alnum:].+=,@_-]/_}
		mkdir -p .links
		ln -sr -- "$_argument" "$_link"
		echo "the script gets $_argument as $_link" >&2
		_argument=$_link
	fi
	printf -v "$_name" %s "${!_name:+${!_name} }$_argument"
done
set --
. ./script.sh
