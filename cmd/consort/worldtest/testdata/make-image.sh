#!/bin/sh
# make-image.sh DIR: builds an OCI image with BusyBox and the program sky, unpacks it to DIR/sky, and prints its digest.
set -eu
cd "$1"
mkdir -p files/bin files/opt/sky files/etc files/dev files/proc files/sys files/tmp
busybox=$(command -v busybox)
cp "$busybox" files/bin/sh
ln -s sh files/bin/cat
for library in $(ldd "$busybox" 2>/dev/null | grep -o '/[^ ]*'); do cp --parents -L "$library" files; done
printf '#!/bin/sh\necho sky 3.3\n' >files/opt/sky/sky
chmod 755 files/opt/sky/sky
echo NAME=sky-image >files/etc/os-release
touch files/etc/passwd files/etc/group

umoci init --layout layout
umoci new --image layout:sky
umoci insert --rootless --image layout:sky files /
umoci config --image layout:sky --config.env PATH=/opt/sky:/bin --config.env SKY_FROM=image
umoci unpack --rootless --image layout:sky sky
grep -o 'sha256:[0-9a-f]*' layout/index.json
