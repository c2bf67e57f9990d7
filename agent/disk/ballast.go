package disk

import (
	"crypto/rand"
	"os"
	"sync/atomic"
)

// ballastSize is enough for the journal entries that end some attempts.
const ballastSize = 256 << 10

// Ballast is a file that keeps a little room for the journal. A job's files are removed only after its end is in the
// journal, so a job that has filled the journal's disk would otherwise never end.
type Ballast struct {
	Path string

	exists atomic.Bool
}

// Restore writes the file if it is missing, and the disk has room.
func (b *Ballast) Restore(hasRoom func() bool) {
	if b.exists.Load() || !hasRoom() {
		return
	}
	data := make([]byte, ballastSize)
	rand.Read(data) // a file system may compress
	b.exists.Store(os.WriteFile(b.Path, data, 0o600) == nil)
}

// Drop deletes the file.
func (b *Ballast) Drop() {
	_ = os.Remove(b.Path) // it may be gone already
	b.exists.Store(false)
}
