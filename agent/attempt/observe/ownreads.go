package observe

import "os"

// OwnReads has the access times that the agent's snapshots have caused, by inode. An NFS server ignores O_NOATIME. It is
// stored as JSON.
type OwnReads map[uint64]ownRead

type ownRead struct {
	Before int64 `json:"before"` // as the job has left it
	After  int64 `json:"after"`
}

// Record calls read, which reads the file, and reports whether that has changed the access time.
func (own OwnReads) Record(f *os.File, read func()) bool {
	before, errBefore := statAt(int(f.Fd()), "")
	read()
	after, errAfter := statAt(int(f.Fd()), "")
	if errBefore != nil || errAfter != nil || after.Accessed == before.Accessed {
		return false
	}
	own[after.Inode] = ownRead{Before: own.undo(before).Accessed, After: after.Accessed}
	return true
}

// undo returns the state that a file would have without the snapshots.
func (own OwnReads) undo(s state) state {
	if read, found := own[s.Inode]; found && read.After == s.Accessed {
		s.Accessed = read.Before
	}
	return s
}
