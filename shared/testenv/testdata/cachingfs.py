"""A file system that caches access times as a client of Lustre does: cachingfs.py DIRECTORY MOUNT_POINT EXPIRY_SECONDS

It shows a directory at a second place. The first stat of a file takes a lock, and each further stat renews the lock.
Until the lock expires, stat answers with the same access time. A change of the file recalls the lock, but a read does
not. All other attributes are always current. The program prints a line when it is ready, and ends with its input.
"""

import os
import sys
import threading
import time

from fusepy import FUSE, Operations


class CachingFS(Operations):
    """Paths are those in the directory, because the module "subdir" of libfuse adds the prefix."""

    use_ns = True

    def __init__(self, expiry):
        self.expiry = expiry
        self.locks = {}  # by inode: the change time, the access time, and when the lock expires

    def init(self, path):
        print("ready", flush=True)

    def access_time(self, stat):
        now = time.monotonic()
        changed, accessed, expires = self.locks.get(stat.st_ino, (None, None, now))
        if changed != stat.st_ctime_ns or expires <= now:
            accessed = stat.st_atime_ns
        self.locks[stat.st_ino] = (stat.st_ctime_ns, accessed, now + self.expiry)
        return accessed

    def getattr(self, path, fh=None):
        stat = os.lstat(path)
        names = "st_ino st_mode st_nlink st_uid st_gid st_size st_blocks".split()
        times = {"st_atime": self.access_time(stat), "st_mtime": stat.st_mtime_ns, "st_ctime": stat.st_ctime_ns}
        return {name: getattr(stat, name) for name in names} | times

    def statfs(self, path):
        stat = os.statvfs(path)
        names = "f_bsize f_frsize f_blocks f_bfree f_bavail f_files f_ffree f_favail f_namemax".split()
        return {name: getattr(stat, name) for name in names}

    def readdir(self, path, fh):
        return [".", ".."] + os.listdir(path)

    def create(self, path, mode, fi=None):
        return os.open(path, os.O_RDWR | os.O_CREAT, mode)

    def read(self, path, size, offset, fh):
        return os.pread(fh, size, offset)

    def write(self, path, data, offset, fh):
        return os.pwrite(fh, data, offset)

    def release(self, path, fh):
        os.close(fh)

    def truncate(self, path, length, fh=None):
        os.truncate(path, length)

    def utimens(self, path, times=None):
        self.locks.pop(os.lstat(path).st_ino, None)  # the change time may be too coarse to show this
        os.utime(path, ns=times or (time.time_ns(),) * 2, follow_symlinks=False)

    def link(self, new, old):
        os.link(old, new, follow_symlinks=False)

    def symlink(self, new, target):
        os.symlink(target, new)

    chmod, chown, mkdir, mknod, open = os.chmod, os.lchown, os.mkdir, os.mknod, os.open
    readlink, rename, rmdir, unlink = os.readlink, os.rename, os.rmdir, os.unlink


def end_with_input():
    sys.stdin.read()
    os._exit(0)


directory, mount_point, expiry = sys.argv[1:]
os.umask(0)
threading.Thread(target=end_with_input, daemon=True).start()
FUSE(CachingFS(float(expiry)), mount_point, foreground=True, nothreads=True, modules="subdir", subdir=directory,
     norellinks=True, use_ino=True, attr_timeout=0, allow_other=True, default_permissions=True)
