package jobfile

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"
)

// OpenWithoutLinks is Open for a file of a running job. It follows no link at all, not even within the attempt's folder,
// which has the job's secrets. Reading leaves the access time alone, where the file system supports that.
func OpenWithoutLinks(folder, path string) (*os.File, fs.FileInfo, error) {
	below, err := filepath.Rel(folder, filepath.Dir(path))
	if err != nil || !filepath.IsLocal(below) {
		return nil, nil, ErrIrregular
	}

	d, err := dir{fd: unix.AT_FDCWD}.enter(filepath.Clean(folder))
	if err != nil {
		return nil, nil, classify(path, err)
	}
	for name := range strings.SplitSeq(below, "/") {
		next, err := d.enter(name)
		d.close()
		if err != nil {
			return nil, nil, classify(path, err)
		}
		d = next
	}
	defer d.close()

	_ = refreshAt(d.fd, "") // opening the file reports what matters
	f, err := d.openRegular(filepath.Base(path))
	if err != nil {
		return nil, nil, classify(path, err)
	}
	_, _ = unix.FcntlInt(f.Fd(), unix.F_SETFL, unix.O_NONBLOCK|unix.O_NOATIME) // only a file's owner may do that
	refreshIn(f, "")
	return checkRegular(f)
}
