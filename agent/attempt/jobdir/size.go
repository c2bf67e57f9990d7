package jobdir

import (
	"io/fs"
	"syscall"

	"consort/agent/jobfile"
)

// Size returns how many bytes the attempt's files take on the disk. What cannot be read counts as empty.
func (dir Dir) Size() (bytes int64) {
	root, err := dir.OpenFolder(string(dir))
	if err != nil {
		return 0
	}
	defer root.Close()

	isCounted := map[uint64]bool{} // of the files with several names
	_ = fs.WalkDir(jobfile.FS(root), ".", func(_ string, entry fs.DirEntry, err error) error {
		if err != nil {
			return nil
		}
		info, err := entry.Info()
		if err != nil {
			return nil
		}
		file := info.Sys().(*syscall.Stat_t)
		if !isCounted[file.Ino] {
			bytes += file.Blocks * 512
		}
		if file.Nlink > 1 && !entry.IsDir() {
			isCounted[file.Ino] = true
		}
		return nil
	})
	return bytes
}
