//go:build linux

package loopback

import (
	"fmt"
	"os"
	"slices"
	"strconv"
	"sync"
)

// holders finds the processes that have a socket open. Linux has no index for that, so it searches /proc. It remembers
// where the last search ended; otherwise the time for a client would grow with the square of its connections.
type holders struct {
	mu      sync.Mutex
	pid, fd int
	files   map[string]int // descriptors of pid, by the targets of their links
}

// nearby is how many descriptors on each side of the last one are tried first.
const nearby = 16

// has reports whether a socket is open in another process for which accept returns true.
func (h *holders) has(inode uint32, accept func(pid int) bool) bool {
	h.mu.Lock()
	defer h.mu.Unlock()

	target := fmt.Sprintf("socket:[%d]", inode)
	if (h.isNearLast(target) || h.search(h.pid, target)) && accept(h.pid) {
		return true
	}

	for _, pid := range slices.Backward(numbersIn("/proc")) { // most clients have just started
		if pid != os.Getpid() && h.search(pid, target) && accept(pid) {
			return true
		}
	}
	return false
}

func (h *holders) isNearLast(target string) bool {
	if fd, isKnown := h.files[target]; isKnown {
		h.fd = fd
	}

	for distance := range nearby {
		for _, fd := range []int{h.fd + distance, h.fd - distance - 1} {
			if targetOf(h.pid, fd) == target {
				h.fd = fd
				return true
			}
		}
	}
	return false
}

func (h *holders) search(pid int, target string) bool {
	files := map[string]int{}
	for _, fd := range numbersIn(procPath(pid, "fd")) {
		files[targetOf(pid, fd)] = fd
	}

	fd, found := files[target]
	if found {
		h.pid, h.fd, h.files = pid, fd, files
	}
	return found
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
