package rest

import (
	"context"
	"encoding/binary"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

// WatchFiles calls changed after a process on this machine has written, replaced or removed a file, until ctx ends. The
// last part of each path is a pattern of filepath.Match, and its directory must exist.
//
// The kernel does not see what other machines do on a shared file system. So callers also look at the files from time
// to time, and an error only makes them notice changes later.
func WatchFiles(ctx context.Context, changed func(), paths ...string) error {
	fd, err := unix.InotifyInit1(unix.IN_CLOEXEC | unix.IN_NONBLOCK)
	if err != nil {
		return fmt.Errorf("use inotify: %w", err)
	}
	events := os.NewFile(uintptr(fd), "inotify")
	defer events.Close()

	patterns := map[int][]string{} // by watch
	for _, path := range paths {
		const kinds = unix.IN_CLOSE_WRITE | unix.IN_MOVE | unix.IN_DELETE
		watch, err := unix.InotifyAddWatch(fd, filepath.Dir(path), kinds)
		if err != nil {
			return fmt.Errorf("watch %s: %w", filepath.Dir(path), err)
		}
		patterns[watch] = append(patterns[watch], filepath.Base(path))
	}
	defer context.AfterFunc(ctx, func() { events.Close() })()

	buffer := make([]byte, 4096)
	for {
		n, err := events.Read(buffer)
		if ctx.Err() != nil {
			return nil
		}
		if err != nil {
			return fmt.Errorf("read from inotify: %w", err)
		}
		if hasMatch(buffer[:n], patterns) {
			changed()
		}
	}
}

// hasMatch reports whether one of some events is about a watched file. See inotify(7) for their layout.
func hasMatch(events []byte, patterns map[int][]string) bool {
	for len(events) > 0 {
		watch := int(binary.NativeEndian.Uint32(events))
		end := unix.SizeofInotifyEvent + binary.NativeEndian.Uint32(events[12:])
		name := strings.TrimRight(string(events[unix.SizeofInotifyEvent:end]), "\x00")
		events = events[end:]

		matches := func(pattern string) bool {
			isMatch, _ := filepath.Match(pattern, name) // a name with an open bracket matches nothing
			return isMatch
		}
		if slices.ContainsFunc(patterns[watch], matches) {
			return true
		}
	}
	return false
}
