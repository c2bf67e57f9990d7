#!/bin/sh
# Makes wheels in the working directory, with all that an installer has to get right.
set -eu

# wheel NAME VERSION packs the folder NAME.
wheel() {
	info=$1/$1-$2.dist-info
	mkdir -p "$info"
	printf 'Metadata-Version: 2.1\nName: %s\nVersion: %s\n' "$1" "$2" >"$info/METADATA"
	printf 'Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: py3-none-any\n' >"$info/WHEEL"
	/usr/bin/python3 -m wheel pack "$1" >/dev/null
	rm -r "$1"
}

# A library, a part of a namespace package, and data.
mkdir -p core/sky/core core/core-1.data/data/share/sky
echo 'int answer(void) { return 41; }' | cc -shared -fPIC -x c -o core/sky/core/libanswer.so -
touch core/sky/core/__init__.py
echo north >core/core-1.data/data/share/sky/pole
cp core/sky/core/libanswer.so .
wheel core 1

# A library that loads the first one, the rest of the namespace, a .pth file and both kinds of scripts.
mkdir -p user/sky/user user/user-1.dist-info user/user-1.data/scripts
# shellcheck disable=SC2016 # for the linker
echo 'int answer(void); int next(void) { return answer() + 1; }' |
	cc -shared -fPIC -x c -o user/sky/user/libnext.so - -L. -lanswer -Wl,-rpath,'$ORIGIN/../core'
rm libanswer.so
echo 'import sys; sys.was_started = True' >user/user.pth
printf '[console_scripts]\nsky = sky.user:main\n' >user/user-1.dist-info/entry_points.txt
printf '#!python\nimport sky.user\nsky.user.main()\n' >user/user-1.data/scripts/old-sky
chmod +x user/user-1.data/scripts/old-sky
cat >user/sky/user/__init__.py <<'END'
import ctypes, importlib.metadata, os, sys
import sky.core

def main():
    library = ctypes.CDLL(os.path.join(os.path.dirname(__file__), "libnext.so"))
    pole = open(os.path.join(sys.prefix, "share/sky/pole")).read().strip()
    versions = sorted({d.version for d in importlib.metadata.distributions(name="tabulate")})
    print(library.next(), pole, sys.was_started, *versions)
END
wheel user 1

# It replaces the one of conda.
mkdir tabulate
touch tabulate/tabulate.py
wheel tabulate 99

mkdir added
touch added/added.py
wheel added 1
