package local

import (
	"os"
	"runtime"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// forkConfined is syscall.ForkExec for a process that can signal only itself and its children, and cannot connect to
// the abstract sockets of others, which no mount hides. Before Linux 6.12 it is the same as ForkExec.
//
// Landlock confines a thread for ever. So the fork is done by a thread that ends afterwards.
func forkConfined(argv0 string, argv []string, attr *syscall.ProcAttr) (pid int, err error) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		runtime.LockOSThread() // without an unlock, the thread ends with the goroutine
		if unix.Gettid() == os.Getpid() {
			// The first thread never ends, and jobs that it starts could signal the agent. So use another one.
			defer runtime.UnlockOSThread()
			pid, err = forkConfined(argv0, argv, attr)
			return
		}
		confine()
		pid, err = syscall.ForkExec(argv0, argv, attr)
	}()
	<-done
	return pid, err
}

// confine confines the calling thread if the kernel supports it.
func confine() {
	rules := unix.LandlockRulesetAttr{Scoped: unix.LANDLOCK_SCOPE_SIGNAL | unix.LANDLOCK_SCOPE_ABSTRACT_UNIX_SOCKET}
	fd, _, errno := unix.Syscall(
		unix.SYS_LANDLOCK_CREATE_RULESET, uintptr(unsafe.Pointer(&rules)), unsafe.Sizeof(rules), 0)
	if errno != 0 {
		return
	}
	defer unix.Close(int(fd))
	if unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) == nil {
		_, _, _ = unix.Syscall(unix.SYS_LANDLOCK_RESTRICT_SELF, fd, 0, 0)
	}
}
