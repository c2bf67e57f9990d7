//go:build linux && (amd64 || arm64)

// Package mapfault ends the process with a message, not with a crash, when a file that is mapped into memory cannot be
// written or read. The kernel then sends SIGBUS, for example because the disk is full.
//
// Go turns that signal into a crash, and only the goroutine that has caused it could recover. That is of no use for the
// goroutines of a library. So the handler is replaced by one in assembly, which makes two system calls.
package mapfault

import (
	"sync"
	"syscall"
	"unsafe"
)

// action is the kernel's struct sigaction.
type action struct{ handler, flags, restorer, mask uintptr }

var (
	//lint:ignore U1000 the handler reads it
	message string

	mu        sync.Mutex
	goHandler uintptr // 0 before EndWith
	suspended int
)

// handlerAddress returns the address of code that writes message to standard error, and exits with status 1.
func handlerAddress() uintptr

// EndWith makes SIGBUS end the process with status 1 and a line on standard error. No deferred function runs.
func EndWith(line string) {
	mu.Lock()
	defer mu.Unlock()
	message = line + "\n"
	if goHandler == 0 {
		goHandler = setHandler(handlerAddress())
	}
}

// Suspend gives SIGBUS back to Go until resume is called, for code that recovers from it with debug.SetPanicOnFault.
func Suspend() (resume func()) {
	change := func(by int) {
		mu.Lock()
		defer mu.Unlock()
		switch suspended += by; {
		case goHandler == 0:
		case suspended > 0:
			setHandler(goHandler)
		default:
			setHandler(handlerAddress())
		}
	}
	change(1)
	return func() { change(-1) }
}

// setHandler returns the handler before. It keeps Go's flags, so that the handler runs on the stack for signals.
func setHandler(handler uintptr) (before uintptr) {
	var a action
	sigaction(nil, &a)
	before, a.handler = a.handler, handler
	sigaction(&a, nil)
	return before
}

// sigaction fails only for a wrong signal or address.
func sigaction(set, get *action) {
	_, _, _ = syscall.RawSyscall6(syscall.SYS_RT_SIGACTION, uintptr(syscall.SIGBUS), uintptr(unsafe.Pointer(set)),
		uintptr(unsafe.Pointer(get)), unsafe.Sizeof(action{}.mask), 0, 0)
}
