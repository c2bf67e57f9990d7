# shellcheck shell=sh
# Installs an environment without a network. Arguments: the folder of the installation, and the processor and the
# oldest C library that the packages are for.
set -eu
cd "$1"
prefix=$1/env
glibc=$(getconf GNU_LIBC_VERSION | cut -d . -f 2)
if [ "$(uname -m)" != "$2" ] || [ "${glibc:-0}" -lt "${3#*.}" ]; then
	echo "$(uname -n) is $(uname -m) with glibc 2.$glibc, not $2 with $3; set platform and glibc in [packages] of the policy"
	exit 1
fi

export MAMBA_ROOT_PREFIX="$1/tmp/mamba" CONDA_PKGS_DIRS="$1/tmp/mamba/pkgs" MAMBA_USE_LOCKFILES=false
export MAMBA_EXTRACT_THREADS=2
tmp/micromamba create --yes --no-rc --offline --no-pyc --prefix "$prefix" --file tmp/conda.txt
[ ! -e tmp/compilers.txt ] ||
	tmp/micromamba create --yes --no-rc --offline --no-pyc --quiet --prefix "$1/tmp/compilers" --file tmp/compilers.txt
rm -rf tmp/mamba & # this waits for the disk, and the next steps need the processor

set -- tmp/files/*.whl
[ ! -e "$1" ] || PIP_CONFIG_FILE=/dev/null "$prefix/bin/python" -m pip install --no-index --no-deps --no-compile \
	--no-cache-dir --no-warn-script-location --disable-pip-version-check "$@"
[ ! -e tmp/build.py ] || "$prefix/bin/python" -I tmp/build.py

# Jobs cannot write compiled modules, so those that a package lacks are made now. Jobs do not run pip or tests. Some
# packages have files that are not valid Python.
[ ! -x "$prefix/bin/python3" ] || "$prefix/bin/python3" -c '
import importlib.util, os, sysconfig
for folder, folders, files in os.walk(sysconfig.get_path("stdlib")):
    folders[:] = [name for name in folders if name not in ("pip", "tests", "idlelib")]
    for path in (os.path.join(folder, name) for name in files if name.endswith(".py")):
        compiled = importlib.util.cache_from_source(path)
        if not os.path.exists(compiled) or open(compiled, "rb").read(5)[4:] == b"\0":  # not checked by a hash
            print(path, end="\0")
' | xargs -0 -r -n 400 -P 2 "$prefix/bin/python3" -W ignore -m compileall -qq || :
wait
rm -rf tmp
chmod -R a-w "$prefix"
