package streams

import (
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

func nameOf(f *os.File) string {
	path, _ := os.Readlink(fmt.Sprint("/proc/self/fd/", f.Fd())) // then the file has no known name
	return path
}

func waitsOnPipe(f *os.File, pipe fs.FileInfo) Waiting {
	// A writer that ends between these two questions leaves its data.
	hasWriter := isOutputOfProcess(pipe)
	size, err := unix.IoctlGetInt(int(f.Fd()), unix.TIOCINQ)
	hasData := err == nil && size > 0
	switch {
	case !hasData && !hasWriter:
		return Nothing
	case isInputOfShell(pipe), !hasData && isStreamOf(strconv.Itoa(os.Getppid()), "0", pipe):
		return Inherited
	}
	return Data
}

// isOutputOfProcess finds the program before a "|", which may be slow to print. Programs such as sshd, which leave an
// idle pipe to their children, do not have it as their standard output.
func isOutputOfProcess(pipe fs.FileInfo) bool {
	all, _ := os.ReadDir("/proc") // then only waiting data count
	return slices.ContainsFunc(all, func(e fs.DirEntry) bool { return isStreamOf(e.Name(), "1", pipe) })
}

// isStreamOf compares the names first, because to examine another process's file can hang on a network file system.
func isStreamOf(pid, descriptor string, pipe fs.FileInfo) bool {
	name, _ := os.Readlink("/proc/" + pid + "/fd/" + descriptor) // other users' processes do not count
	return name == fmt.Sprintf("pipe:[%d]", pipe.Sys().(*syscall.Stat_t).Ino)
}

// isInputOfShell tells "ls | while read f; do consort run …; done" from "ls | consort run …". Programs such as timeout
// and make can stand between the shell and this process.
func isInputOfShell(pipe fs.FileInfo) bool {
	for pid := strconv.Itoa(os.Getppid()); pid != ""; pid = parentOf(pid) {
		input, err := os.Stat("/proc/" + pid + "/fd/0")
		if err != nil || !os.SameFile(pipe, input) {
			return false
		}
		program, _ := os.Readlink("/proc/" + pid + "/exe") // then it counts as no shell
		if strings.HasSuffix(strings.TrimSuffix(program, " (deleted)"), "sh") {
			return true
		}
	}
	return false
}

// parentOf returns "" for a process that has ended.
func parentOf(pid string) string {
	status, _ := os.ReadFile("/proc/" + pid + "/status")
	_, rest, _ := strings.Cut(string(status), "\nPPid:\t")
	parent, _, _ := strings.Cut(rest, "\n")
	return parent
}
