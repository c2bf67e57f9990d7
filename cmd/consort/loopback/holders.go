//go:build linux

package loopback

import (
	"fmt"
	"os"
	"slices"
	"strconv"
	"sync/atomic"
)

// holders finds the processes that have a socket open. Linux has no index for that, so it searches /proc. It remembers
// where the last search ended; otherwise the time for a client would grow with the square of its connections.
type holders struct {
	last     atomic.Pointer[position]
	listings freshReads[map[string]int]
}

// position is where a socket was found. It is only a hint for the next search.
type position struct {
	pid, fd int
	files   map[string]int // descriptors of pid, by the targets of their links
}

// nearby is how many descriptors on each side of the last one are tried first.
const nearby = 16

// has reports whether a socket is open in another process for which accept returns true.
func (h *holders) has(inode uint32, accept func(pid int) bool) bool {
	target := fmt.Sprintf("socket:[%d]", inode)
	last := h.last.Load()
	if last != nil && (h.isNear(last, target) || h.search(last.pid, target)) && accept(last.pid) {
		return true
	}

	for _, pid := range slices.Backward(numbersIn("/proc")) { // most clients have just started
		if pid != os.Getpid() && h.search(pid, target) && accept(pid) {
			return true
		}
	}
	return false
}

func (h *holders) isNear(last *position, target string) bool {
	start, isKnown := last.files[target]
	if !isKnown {
		start = last.fd
	}

	for distance := range nearby {
		for _, fd := range []int{start + distance, start - distance - 1} {
			if targetOf(last.pid, fd) == target {
				h.last.Store(&position{last.pid, fd, last.files})
				return true
			}
		}
	}
	return false
}

func (h *holders) search(pid int, target string) bool {
	files := h.listings.get(strconv.Itoa(pid), func() map[string]int { return filesOf(pid) })
	fd, found := files[target]
	if found {
		h.last.Store(&position{pid, fd, files})
	}
	return found
}

// filesOf returns the descriptors of a process, by the targets of their links.
func filesOf(pid int) map[string]int {
	files := map[string]int{}
	for _, fd := range numbersIn(procPath(pid, "fd")) {
		files[targetOf(pid, fd)] = fd
	}
	return files
}

// targetOf returns "" if a descriptor is not open.
func targetOf(pid, fd int) string {
	target, _ := os.Readlink(procPath(pid, "fd/"+strconv.Itoa(fd)))
	return target
}

// numbersIn lists the processes or descriptors in a folder. There are none if the folder cannot be read.
func numbersIn(path string) []int {
	dir, err := os.Open(path)
	if err != nil {
		return nil
	}
	defer dir.Close()

	var numbers []int
	names, _ := dir.Readdirnames(-1)
	for _, name := range names {
		if n, err := strconv.Atoi(name); err == nil {
			numbers = append(numbers, n)
		}
	}
	return numbers
}

func procPath(pid int, name string) string { return "/proc/" + strconv.Itoa(pid) + "/" + name }
