package cli

import (
	"crypto/rand"
	"os"
	"path/filepath"
	"syscall"

	"golang.org/x/sys/windows"
)

// enableEscapes makes a console obey ANSI escape sequences. Consoles before Windows 10 cannot.
func enableEscapes(console *os.File) bool {
	handle := windows.Handle(console.Fd())
	var mode uint32
	return windows.GetConsoleMode(handle, &mode) == nil &&
		windows.SetConsoleMode(handle, mode|windows.ENABLE_VIRTUAL_TERMINAL_PROCESSING) == nil
}

// createSpool creates a temporary file that is deleted when it is closed, also if the program is killed.
func createSpool() (*os.File, error) {
	name := filepath.Join(os.TempDir(), "consort-input-"+rand.Text())
	return os.OpenFile(name, os.O_RDWR|os.O_CREATE|os.O_EXCL|windows.O_FILE_FLAG_DELETE_ON_CLOSE, 0o600)
}

// detachedProcess describes a child that does not end with this process's console.
func detachedProcess() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{CreationFlags: windows.DETACHED_PROCESS | windows.CREATE_NEW_PROCESS_GROUP}
}

// leadsProcessGroup is false, because Windows does not tell a typed command from one of a script.
func leadsProcessGroup() bool { return false }
