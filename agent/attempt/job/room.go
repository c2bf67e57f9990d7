package job

import (
	"errors"

	"golang.org/x/sys/unix"
)

// This file tells the input cache when jobs need disk space.

// MakeRoomIn makes room for so many bytes in a directory.
func (s *Services) MakeRoomIn(dir string, bytes int64) {
	if s.Cache.SharesDisk(dir) {
		s.Cache.MakeRoom(bytes)
	}
}

// ClearCacheAfter empties the cache if a write of the agent has failed for lack of space, and the cache can be the cause.
func (s *Services) ClearCacheAfter(err error) {
	if IsDiskFull(err) && (s.Cache.IsOwnError(err) || s.Cache.SharesDisk(s.WorkFolder)) {
		s.Cache.Clear(errors.Is(err, unix.EDQUOT))
	}
}
