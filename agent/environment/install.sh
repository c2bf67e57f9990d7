# shellcheck shell=sh
# Installs the layers of an environment without a network. Arguments: the folder to work in, the prefix of the conda
# packages, and the processor and the oldest C library that the packages are for.
set -eu
cd "$1"
dir=$1
prefix=$2
glibc=$(getconf GNU_LIBC_VERSION | cut -d . -f 2)
if [ "$(uname -m)" != "$3" ] || [ "${glibc:-0}" -lt "${4#*.}" ]; then
	echo "$(uname -n) is $(uname -m) with glibc 2.$glibc, not $3 with $4; set platform and glibc in [packages] of the policy"
	exit 1
fi

export MAMBA_ROOT_PREFIX="$dir/tmp/mamba" CONDA_PKGS_DIRS="$dir/tmp/mamba/pkgs" MAMBA_USE_LOCKFILES=false
export MAMBA_EXTRACT_THREADS=2 PIP_CONFIG_FILE=/dev/null

# compile PREFIX...: jobs cannot write compiled modules, so those that a package lacks are made now. Jobs do not run tests,
# and pip runs only in place of uv. Some packages have files that are not valid Python.
compile() {
	[ ! -x "$prefix/bin/python3" ] || "$prefix/bin/python3" -I -c '
import importlib.util, os, sys, sysconfig
unused = ["tests", "idlelib"] + ["pip"] * os.path.exists(sys.prefix + "/bin/uv")
modules = os.path.relpath(sysconfig.get_path("stdlib"), sys.prefix)
for prefix in sys.argv[1:]:
    for folder, folders, files in os.walk(os.path.join(prefix, modules)):
        folders[:] = [name for name in folders if name not in unused]
        for path in (os.path.join(folder, name) for name in files if name.endswith(".py")):
            compiled = importlib.util.cache_from_source(path)
            if not os.path.exists(compiled) or open(compiled, "rb").read(5)[4:] == b"\0":  # not checked by a hash
                print(path, end="\0")
' "$@" | xargs -0 -r -n 400 -P 2 "$prefix/bin/python3" -I -W ignore -m compileall -qq || :
}

# install_wheel PREFIX WHEEL: not every lock has uv, and uv needs file locks, which some file systems lack.
install_wheel() {
	if [ -x "$prefix/bin/uv" ] && "$prefix/bin/uv" pip install --quiet --no-config --offline --no-index --no-deps \
		--cache-dir tmp/uv --link-mode hardlink --python "$prefix/bin/python" --prefix "$1" "$2"; then
		rm -f "$1/.lock"
		return
	fi
	rm -rf "$1"
	"$prefix/bin/python" -I -m pip install --quiet --no-index --no-deps --no-compile --no-cache-dir --ignore-installed \
		--no-warn-script-location --disable-pip-version-check --prefix "$1" "$2"
}

[ ! -e tmp/conda.txt ] || tmp/micromamba create --yes --no-rc --offline --no-pyc --prefix "$prefix" --file tmp/conda.txt
[ ! -e tmp/compilers.txt ] ||
	tmp/micromamba create --yes --no-rc --offline --no-pyc --quiet --prefix "$dir/tmp/compilers" --file tmp/compilers.txt
rm -rf tmp/mamba & # this waits for the disk, and the next steps need the processor
[ ! -e tmp/conda.txt ] || compile "$prefix"

# Each folder in tmp/wheels has one wheel, and the name of its layer.
[ ! -e tmp/build.py ] || "$prefix/bin/python" -I tmp/build.py
set --
for wheel in tmp/wheels/*/*.whl; do
	[ -e "$wheel" ] || continue
	layer=${wheel#tmp/wheels/}
	layer=$dir/${layer%/*}/env
	install_wheel "$layer" "$wheel"
	[ ! -d "${wheel%/*}/more" ] || cp "${wheel%/*}"/more/* "$layer"/lib/python*/site-packages
	set -- "$@" "$layer"
done
[ "$#" = 0 ] || compile "$@"

[ ! -e tmp/conda.txt ] || set -- "$@" "$prefix"
wait
rm -rf tmp
chmod -R a-w "$@"
