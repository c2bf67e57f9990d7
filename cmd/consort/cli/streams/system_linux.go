package streams

import (
	"fmt"
	"io/fs"
	"os"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

func nameOf(f *os.File) string {
	path, _ := os.Readlink(fmt.Sprint("/proc/self/fd/", f.Fd())) // then the file has no known name
	return path
}

func hasPipedInput(f *os.File, info fs.FileInfo) bool {
	waiting, err := unix.IoctlGetInt(int(f.Fd()), unix.TIOCINQ)
	return err == nil && waiting > 0 && !isInputOfShell(info)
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
