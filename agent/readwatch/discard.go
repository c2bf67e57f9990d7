package readwatch

import (
	"encoding/binary"
	"errors"
	"os"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"unsafe"
)

// This file finds the files whose content a job has discarded without reading it. Events alone cannot show that, because
// a truncation and a write cause the same event.

// MaxFollowed is the greatest number of files that the watcher follows. Each needs a descriptor and a page of memory.
const MaxFollowed = 512

// EncodeFollowed returns the content of FollowFile: a type of statfs(2) and the paths, each with a NUL. The paths must
// be in the List, the most important ones first. On a node that sees another type, the watcher follows no file.
func EncodeFollowed(fileSystem uint32, paths []string) []byte {
	return []byte(strconv.FormatUint(uint64(fileSystem), 16) + "\x00" + strings.Join(paths, "\x00") + "\x00")
}

// firstRead is the watch of a followed file itself, under any name. It ends with its first event, so the further reads
// cost the job nothing. A read through a memory map shows only as the close.
const firstRead = syscall.IN_ACCESS | syscall.IN_CLOSE_NOWRITE | syscall.IN_ONESHOT | syscall.IN_DONT_FOLLOW

// followed is a file of which the watcher has mapped a private copy of the first page. The kernel takes that copy away
// when the file is truncated to zero, but not for a write, nor for a cut to another length.
type followed struct {
	path     string
	fd       int
	page     []byte // nil: the file is no longer followed, and isDiscarded is final
	accessed syscall.Timespec

	isOpen, wasWritten, wasRead, wasReplaced bool
	hasNews                                  bool // an event since the last look
	isDiscarded                              bool
}

// followLimit leaves half of the account's watches to directories, even if 128 jobs share the node.
func followLimit() int {
	text, _ := os.ReadFile("/proc/sys/fs/inotify/max_user_watches") // without it, no file is followed
	watches, _ := strconv.Atoi(strings.TrimSpace(string(text)))
	const mostMemory = 4 << 20
	return min(MaxFollowed, watches/256, mostMemory/os.Getpagesize())
}

// openFollowed must precede the watches, which would take its opens for the job's. A failure costs only the proofs.
func (w *watcher) openFollowed() (files []*followed) {
	text, _ := os.ReadFile(FollowFile) // most file systems have none
	kind, list, _ := strings.Cut(string(text), "\x00")
	var system syscall.Statfs_t
	if syscall.Statfs(".", &system) != nil || kind != strconv.FormatUint(uint64(uint32(system.Type)), 16) {
		return nil
	}
	var err error
	if w.pagemap, err = syscall.Open("/proc/self/pagemap", syscall.O_RDONLY|syscall.O_CLOEXEC, 0); err != nil {
		return nil
	}

	paths := strings.Split(strings.TrimSuffix(list, "\x00"), "\x00")
	for _, p := range paths[:min(len(paths), followLimit())] {
		f := &followed{path: p}
		if f.open(w.pagemap) == nil {
			files = append(files, f)
		}
	}
	return files
}

func (f *followed) open(pagemap int) (err error) {
	const flags = syscall.O_RDONLY | syscall.O_NOATIME | syscall.O_NOFOLLOW | syscall.O_NONBLOCK | syscall.O_CLOEXEC
	if f.fd, err = syscall.Open("../"+f.path, flags, 0); err != nil {
		return err
	}
	if f.page, err = syscall.Mmap(f.fd, 0, 8, syscall.PROT_READ|syscall.PROT_WRITE, syscall.MAP_PRIVATE); err != nil {
		return errors.Join(err, syscall.Close(f.fd))
	}
	_ = syscall.Madvise(f.page, syscall.MADV_RANDOM) // only saves the readahead

	// Any write makes the copy. The kernel's own fails with an error, where an assignment would end the process.
	_, err = syscall.Pread(pagemap, f.page, 0)
	var now syscall.Stat_t
	if err != nil || syscall.Fstat(f.fd, &now) != nil || f.isTruncated(pagemap) {
		f.release()
		return syscall.EINVAL
	}
	f.accessed = now.Atim
	return nil
}

// watchFollowed comes after the watches of the directories, which matter more.
func (w *watcher) watchFollowed(files []*followed) {
	w.followed = map[int]*followed{}
	w.followedByWatch = map[int32]*followed{}
	for _, f := range files {
		place, isListed := slices.BinarySearch(w.hashes, hashOf(f.path))
		watch, err := syscall.InotifyAddWatch(w.inotify, "../"+f.path, firstRead)
		if err != nil || !isListed {
			f.release()
			continue
		}
		w.followed[place] = f
		w.followedByWatch[int32(watch)] = f
	}
}

func (f *followed) release() {
	_ = syscall.Munmap(f.page)
	_ = syscall.Close(f.fd)
	f.page = nil
}

func (f *followed) giveUp() {
	f.isDiscarded = false
	f.release()
}

// isTruncated reports whether the private page is gone; see proc_pid_pagemap(5).
func (f *followed) isTruncated(pagemap int) bool {
	const presentOrSwapped = 3 << 62
	var entry [8]byte
	number := uintptr(unsafe.Pointer(&f.page[0])) / uintptr(os.Getpagesize())
	n, _ := syscall.Pread(pagemap, entry[:], int64(number)*int64(len(entry)))
	return n == len(entry) && binary.NativeEndian.Uint64(entry[:])&presentOrSwapped == 0
}

// note takes an event of the file or of its name. It gives up as soon as a read may have come before the truncation.
func (f *followed) note(event uint32) {
	f.hasNews = true
	switch {
	case f.page == nil:
	case event&syscall.IN_CLOSE_NOWRITE != 0 && !(f.wasWritten && f.isOpen): // its open was merged with the writer's
		f.giveUp()
	case event&(syscall.IN_ACCESS|syscall.IN_CLOSE_NOWRITE) != 0:
		f.noteRead()
	case f.wasReplaced: // the name has another file
	case event&syscall.IN_OPEN != 0 && f.isOpen: // the earlier open may be a reader's
		f.noteRead()
	case event&syscall.IN_OPEN != 0:
		f.isOpen = true
	case event&syscall.IN_CLOSE_WRITE != 0 && !f.wasRead:
		f.isOpen = false
		f.wasWritten = true
	case event&(syscall.IN_DELETE|syscall.IN_MOVED_TO) != 0 && !f.isOpen && !f.wasRead:
		f.wasReplaced = true
	case event&events != 0 && !f.isDiscarded: // a write after a read, or a new name, under which writes are not seen
		f.giveUp()
	}
}

func (f *followed) noteRead() {
	f.wasRead = true
	if f.isDiscarded || f.wasReplaced || !f.wasWritten {
		f.release()
	}
}

// lookAtFollowed settles the files that are discarded now, and have not been read yet. The job may then do anything to
// them.
func (w *watcher) lookAtFollowed() {
	for _, f := range w.followed {
		isUndecided := f.page != nil && !f.wasRead && !f.isDiscarded
		if !isUndecided || !f.isOpen && !f.hasNews {
			continue
		}
		f.hasNews = false
		now, isGone := f.look(w.pagemap)
		if !isGone {
			continue
		}

		w.readEvents() // all that has happened before the look
		switch {
		case f.page == nil, f.wasRead:
		case now.Atim == f.accessed:
			f.isDiscarded = true
			if f.wasReplaced {
				f.release() // frees its disk space
			}
		case !f.wasWritten || !f.isOpen: // no later open explains the access, so it was a memory map
			f.giveUp()
		}
	}
}

// look reports whether the old content is gone.
func (f *followed) look(pagemap int) (now syscall.Stat_t, isGone bool) {
	isTruncated := f.isTruncated(pagemap)
	if !isTruncated && !f.wasReplaced {
		return now, false
	}
	err := syscall.Fstat(f.fd, &now)
	return now, err == nil && (isTruncated || now.Nlink == 0)
}

// hasWriter finds a process that has outlived the script. The kernel refuses a read lease then; see fcntl(2).
func (f *followed) hasWriter() bool {
	_, _, errno := syscall.Syscall(syscall.SYS_FCNTL, uintptr(f.fd), syscall.F_SETLEASE, syscall.F_RDLCK)
	_, _, _ = syscall.Syscall(syscall.SYS_FCNTL, uintptr(f.fd), syscall.F_SETLEASE, syscall.F_UNLCK)
	return errno == syscall.EAGAIN
}

// reportFollowed also settles the files that were read too soon for lookAtFollowed. All their writers came before the
// first read, and so did the truncation. The exception is truncate(2), which needs no open, but leaves an empty file.
func (w *watcher) reportFollowed() {
	w.lookAtFollowed()
	for place, f := range w.followed {
		if f.page != nil && f.wasRead {
			now, isGone := f.look(w.pagemap)
			f.isDiscarded = isGone && now.Size > 0 && !f.hasWriter()
		}
		if f.isDiscarded {
			w.uses[place] = byte(Discarded)
		}
	}
}
