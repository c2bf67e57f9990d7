package filestore

import (
	"errors"
	"sync"

	"consort/coordinator/content"
)

// OpenOnDiskOr opens a file on this node's disk. If it is not there, or a read finds damage, the bytes come from
// elsewhere. That function gets the error of the disk.
func OpenOnDiskOr(disk *content.Store, sum string, elsewhere func(error) (*content.Reader, error)) (*content.Reader, error) {
	f, err := disk.Open(sum)
	if err != nil {
		return elsewhere(err)
	}
	return content.NewReader(&fallback{current: f, elsewhere: elsewhere}, f.Size()), nil
}

type fallback struct {
	mu        sync.Mutex
	current   *content.Reader
	elsewhere func(error) (*content.Reader, error) // nil after its use
}

func (f *fallback) ReadAt(p []byte, offset int64) (int, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	n, err := f.current.ReadAt(p, offset)
	if !errors.Is(err, content.ErrCorrupt) || f.elsewhere == nil {
		return n, err
	}
	other, err := f.elsewhere(err)
	if err != nil {
		return n, err
	}
	f.current.Close() // nothing was written
	f.current, f.elsewhere = other, nil
	return other.ReadAt(p, offset)
}

func (f *fallback) Close() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.current.Close()
}
