package readwatch

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"os"
	"slices"
	"syscall"
	"unsafe"
)

// Why a watcher gives up.
const (
	noInotify  = "the node has no inotify instance left for the watcher (fs.inotify.max_user_instances)"
	noWatches  = "the node has too few inotify watches for the job's directories (fs.inotify.max_user_watches)"
	lostEvents = "the watcher has lost events (fs.inotify.max_queued_events)"
	noFiles    = "the watcher cannot read the job's directories"
)

var problems = []string{noInotify, noWatches, lostEvents, noFiles}

// events has one event for each read-only open, because each event costs the job time. IN_ACCESS would be worse: a job can
// cause millions of these, and a memory map causes none.
const events = syscall.IN_OPEN | syscall.IN_CLOSE_WRITE | syscall.IN_MOVED_FROM | syscall.IN_MOVED_TO |
	syscall.IN_DELETE | syscall.IN_ONLYDIR | syscall.IN_DONT_FOLLOW

// isOpen is the use after the first open. That open was read-only, unless the next event closes a writable file.
const isOpen Use = 'O'

// watcher works in the directory meta/.
type watcher struct {
	inotify int
	problem string

	hashes   []uint64
	uses     []byte           // for each hash
	watches  []int            // for each directory
	prefixes map[int32]uint64 // by watch; see hashOfDir

	pagemap         int
	followed        map[int]*followed // by the place of its hash
	followedByWatch map[int32]*followed

	buffer [64 << 10]byte
}

// openInotify fails unless it leaves some instances for jobs, which share the account's limit with all watchers.
func openInotify() (int, error) {
	const reserve = 16
	for range reserve {
		spare, err := syscall.InotifyInit1(syscall.IN_CLOEXEC)
		if err != nil {
			return -1, err
		}
		defer syscall.Close(spare)
	}
	return syscall.InotifyInit1(syscall.IN_NONBLOCK | syscall.IN_CLOEXEC)
}

// start adds a watch for each directory of the list.
func (w *watcher) start() {
	var err error
	if w.inotify, err = openInotify(); err != nil {
		w.problem = noInotify
		return
	}

	files := w.openFollowed()
	w.prefixes = map[int32]uint64{}
	err = w.readList(func(dir string) error {
		watch, err := syscall.InotifyAddWatch(w.inotify, "../"+dir, events)
		w.watches = append(w.watches, watch)
		w.prefixes[int32(watch)] = hashOfDir(dir)
		return err
	})
	switch {
	case errors.Is(err, syscall.ENOSPC):
		w.problem = noWatches
	case err != nil:
		w.problem = noFiles
	}
	w.uses = bytes.Repeat([]byte{byte(Unopened)}, len(w.hashes))
	w.watchFollowed(files)
}

// readList sets the hashes unless they are known, and visits the directories. Their paths would take much memory.
func (w *watcher) readList(visit func(dir string) error) error {
	f, err := os.Open(ListFile)
	if err != nil {
		return err
	}
	defer f.Close()

	r := bufio.NewReader(f)
	header := make([]byte, len(listHeader)+8)
	if _, err := io.ReadFull(r, header); err != nil || !bytes.HasPrefix(header, []byte(listHeader)) {
		return syscall.EINVAL
	}
	count := binary.LittleEndian.Uint64(header[len(listHeader):])
	if w.hashes == nil {
		w.hashes = make([]uint64, count)
	}
	for i := range w.hashes {
		if _, err := io.ReadFull(r, header[:8]); err != nil {
			return err
		}
		w.hashes[i] = binary.LittleEndian.Uint64(header)
	}

	for {
		dir, err := r.ReadString(0)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		if err := visit(dir[:len(dir)-1]); err != nil {
			return err
		}
	}
}

// readEvents empties the kernel's queue, and reports whether there were events.
func (w *watcher) readEvents() (hasEvents bool) {
	for w.problem == "" {
		n, _, errno := syscall.RawSyscall(syscall.SYS_READ,
			uintptr(w.inotify), uintptr(unsafe.Pointer(&w.buffer)), uintptr(len(w.buffer)))
		switch errno {
		case 0:
			w.noteAll(w.buffer[:n])
			hasEvents = true
		case syscall.EAGAIN:
			return hasEvents
		case syscall.EINTR:
		default:
			w.problem = lostEvents
		}
	}
	return hasEvents
}

// noteAll takes whole events, as inotify(7) describes them.
func (w *watcher) noteAll(data []byte) {
	for len(data) > 0 {
		watch := int32(binary.NativeEndian.Uint32(data))
		mask := binary.NativeEndian.Uint32(data[4:])
		end := syscall.SizeofInotifyEvent + binary.NativeEndian.Uint32(data[12:])
		name := bytes.TrimRight(data[syscall.SizeofInotifyEvent:end], "\x00")
		data = data[end:]

		if mask&(syscall.IN_Q_OVERFLOW|syscall.IN_UNMOUNT) != 0 {
			w.problem = lostEvents
		}
		if f := w.followedByWatch[watch]; f != nil {
			f.note(mask)
		} else if i, isListed := slices.BinarySearch(w.hashes, addToHash(w.prefixes[watch], name)); isListed {
			w.uses[i] = byte(nextUse(Use(w.uses[i]), mask))
			if f := w.followed[i]; f != nil {
				f.note(mask)
			}
		}
	}
}

// nextUse ignores what happens after the first write or replacement, because that is about the job's own content. The
// kernel merges equal events that follow each other, so a read just before a write can look like the write alone.
func nextUse(use Use, event uint32) Use {
	switch {
	case use != Unopened && use != isOpen:
		return use
	case event&syscall.IN_CLOSE_WRITE != 0:
		return Opened
	case use == isOpen, event&syscall.IN_MOVED_FROM != 0:
		return Read
	case event&syscall.IN_OPEN != 0:
		return isOpen
	}
	return Opened
}

// directoryUses has Unknown for each directory that is no longer the watched one. A file system that gives a directory
// a new inode would otherwise hide the events of its files.
func (w *watcher) directoryUses() (uses []byte) {
	err := w.readList(func(dir string) error {
		watch, _ := syscall.InotifyAddWatch(w.inotify, "../"+dir, events) // -1 is no watch either
		use := Unknown
		if len(uses) < len(w.watches) && watch == w.watches[len(uses)] {
			use = Unopened
		}
		uses = append(uses, byte(use))
		return nil
	})
	if err != nil {
		w.problem = noFiles
	}
	return uses
}

// report ends the watch.
func (w *watcher) report() []byte {
	var dirs []byte
	w.readEvents()
	if w.problem == "" {
		w.reportFollowed()
		dirs = w.directoryUses()
	}
	if w.problem != "" {
		return []byte(reportHeader + w.problem + "\n")
	}

	for i, use := range w.uses {
		if Use(use) == isOpen {
			w.uses[i] = byte(Read)
		}
	}
	return slices.Concat([]byte(reportHeader+"\n"), w.uses, dirs)
}
