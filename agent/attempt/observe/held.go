package observe

import (
	"cmp"
	"path"
	"slices"
	"sync"

	"golang.org/x/sys/unix"

	"consort/shared/openfiles"
)

// descriptors is for all jobs, because the limit on open files is that of the process. Each fork copies them.
var descriptors = budget{free: min(openfiles.Limit()/8, 16384)}

type budget struct {
	mu   sync.Mutex
	free int
}

// take grants at most an eighth of what is free, so that one large project leaves descriptors for later jobs.
func (b *budget) take(wanted int) int {
	b.mu.Lock()
	defer b.mu.Unlock()
	granted := min(wanted, (b.free+7)/8)
	b.free -= granted
	return granted
}

func (b *budget) giveBack(n int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.free += n
}

// Held has O_PATH descriptors of marked files, by their paths. They keep the access time of a file that the job replaces.
type Held map[string]int

// Release closes the descriptors. It can be repeated.
func (h Held) Release() {
	for _, fd := range h {
		unix.Close(fd)
	}
	descriptors.giveBack(len(h))
	clear(h)
}

// newestFirst returns the places of the files with content. The outputs of earlier runs are among the first.
func newestFirst(files []markedFile) (places []int) {
	for i, f := range files {
		if f.Before.Size > 0 {
			places = append(places, i)
		}
	}
	slices.SortFunc(places, func(a, b int) int { return cmp.Compare(files[b].Before.Modified, files[a].Before.Modified) })
	return places
}

func (m *marker) hold(files []markedFile) Held {
	if !m.system.isLocal() { // NFS renames an open file instead of removing it
		return nil
	}

	places := newestFirst(files)
	places = places[:descriptors.take(len(places))]
	slices.Sort(places) // see tree

	held := make(Held, len(places))
	for _, i := range places {
		p := files[i].Path
		dir, err := m.enter(path.Dir(p))
		if err != nil {
			continue
		}
		if fd, err := unix.Openat(dir, path.Base(p), unix.O_PATH|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0); err == nil {
			held[p] = fd
		}
	}
	descriptors.giveBack(len(places) - len(held))
	return held
}

// stat returns the present state of the inode that was marked.
func (h Held) stat(f markedFile) (_ state, isKnown bool) {
	fd, isHeld := h[f.Path]
	if !isHeld {
		return state{}, false
	}
	now, err := statAt(fd, "")
	return now, err == nil && now.Inode == f.Before.Inode
}
