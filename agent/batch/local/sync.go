package local

import (
	"os"
	"sync"

	"golang.org/x/sys/unix"
)

// serveSync returns a socket for batch.SyncVariable, or nil if there is none. The caller closes it after the start of
// the wrapper. The service ends with the wrapper, or when stop is called.
func serveSync(dir string) (ofWrapper *os.File, stop func()) {
	fds, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, func() {}
	}
	_ = unix.SetNonblock(fds[0], true) // so that waiting takes no thread
	own := os.NewFile(uintptr(fds[0]), "sync")
	go func() {
		defer own.Close()
		if _, err := own.Read(make([]byte, 1)); err == nil {
			_, _ = own.WriteString(syncFileSystem(dir)) // without an answer, the wrapper syncs by itself
		}
	}()
	return os.NewFile(uintptr(fds[1]), "sync"), func() { own.Close() }
}

// syncFileSystem writes the file system of a folder to disk, and returns the answer for the wrapper.
func syncFileSystem(dir string) string {
	fd, err := unix.Open(dir, unix.O_RDONLY|unix.O_DIRECTORY|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
	if err != nil {
		return ""
	}
	defer unix.Close(fd)
	var info unix.Stat_t
	if unix.Fstat(fd, &info) != nil {
		return ""
	}
	shared, _ := syncsByDevice.LoadOrStore(info.Dev, new(sharedSync))
	if shared.(*sharedSync).do(func() error { return unix.Syncfs(fd) }) != nil {
		return "failed\n" // the kernel reports an error only once, so a second try would hide it
	}
	return "synced\n"
}

// syncsByDevice has a *sharedSync for each file system.
var syncsByDevice sync.Map

// sharedSync lets the jobs that end while a file system is synced share the next sync.
type sharedSync struct {
	mu         sync.Mutex
	last, next *syncResult // last has begun, next waits for it; nil: there is none
}

type syncResult struct {
	done chan struct{} // closed when err is set
	err  error
}

// do returns the result of a sync that began after the call: of its own one, or of another caller's.
func (s *sharedSync) do(own func() error) error {
	s.mu.Lock()
	if shared := s.next; shared != nil {
		s.mu.Unlock()
		<-shared.done
		return shared.err
	}
	result, before := &syncResult{done: make(chan struct{})}, s.last
	s.next = result
	s.mu.Unlock()

	if before != nil {
		<-before.done
	}
	s.mu.Lock()
	s.last, s.next = result, nil
	s.mu.Unlock()
	result.err = own()
	close(result.done)
	return result.err
}
