package coordinator

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"syscall"
	"time"

	"consort/shared/retry"
)

// ErrFolderGone is returned by Wait if the data folder was deleted, moved or replaced while the node ran.
var ErrFolderGone = errors.New("the data directory is gone")

// folderCheckPause is the time between two checks of the data folder.
const folderCheckPause = 2 * time.Second

// openFolder is a part of the data folder in which the node has open files. Writes to these files still succeed after
// the folder is deleted, so the node would vote and acknowledge changes that no start can find.
type openFolder struct {
	file *os.File // while it is open, no new folder gets its inode
	info fs.FileInfo
}

// watchFolders begins to check that the data folder stays in its place.
func (s *Server) watchFolders(context.Context) error {
	for _, part := range []string{"state", "raft"} {
		file, err := os.Open(s.dir(part))
		if err != nil {
			return err
		}
		info, err := file.Stat()
		if err != nil {
			return errors.Join(err, file.Close())
		}
		s.folders = append(s.folders, openFolder{file, info})
	}
	s.background.startLoop(func(ctx context.Context) {
		for retry.Sleep(ctx, folderCheckPause) == nil {
			if err := s.checkFolders(); err != nil {
				s.background.fail(err)
			}
		}
	})
	return nil
}

// checkFolders fails with ErrFolderGone. Other errors of the disk are left to those who write to it.
func (s *Server) checkFolders() error {
	for _, f := range s.folders {
		now, err := os.Stat(f.file.Name())
		if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) || err == nil && !os.SameFile(now, f.info) {
			return fmt.Errorf("%w: %s was deleted, moved or replaced while this node was running; put the "+
				"directory back and start again, or replace the node", ErrFolderGone, f.file.Name())
		}
	}
	return nil
}

func (s *Server) closeFolders() {
	for _, f := range s.folders {
		_ = f.file.Close() // only read
	}
}
