package streams

import (
	"fmt"
	"io/fs"
	"os"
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

// isInputOfShell tells "ls | while read f; do consort run …; done" from "ls | consort run …".
func isInputOfShell(pipe fs.FileInfo) bool {
	parent := fmt.Sprint("/proc/", os.Getppid())
	program, _ := os.Readlink(parent + "/exe") // then it counts as no shell
	input, err := os.Stat(parent + "/fd/0")
	return err == nil && strings.HasSuffix(program, "sh") && os.SameFile(pipe, input)
}
