package readwatch

import (
	"errors"
	"os"
	"strconv"
	"syscall"
	"time"
	"unsafe"
)

// Command is the first argument of a watcher. The others are the attempt's meta/, and the process id of its wrapper.
const Command = "watch-reads"

// The watcher takes over before the program's other packages are initialised, which would need more memory than the
// watcher itself. So it also works in "consort dev", whose program is the agent's.
func init() {
	if len(os.Args) != 4 || os.Args[1] != Command {
		return
	}
	if err := run(os.Args[2], os.Args[3]); err != nil {
		_, _ = os.Stderr.WriteString(Command + ": " + err.Error() + "\n")
		os.Exit(1)
	}
	os.Exit(0)
}

// run talks to the wrapper as ../batch/readwatch.sh describes.
func run(dir, wrapperID string) error {
	ignoreSignals()
	_, _ = syscall.Setsid() // fails only for a process that has its own group already
	wrapper, err := strconv.Atoi(wrapperID)
	if err != nil {
		return err
	}
	var request, answer [2]int
	if err := errors.Join(os.Chdir(dir), syscall.Pipe(request[:]), syscall.Pipe(answer[:])); err != nil {
		return err
	}

	w := &watcher{}
	w.start()
	if w.problem == "" {
		line := strconv.Itoa(os.Getpid()) + " " + strconv.Itoa(request[1]) + " " + strconv.Itoa(answer[0]) + "\n"
		_, err := os.Stdout.WriteString(line)
		if err := errors.Join(err, os.Stdout.Close()); err != nil {
			return err
		}
		if err := w.await(request[0], wrapper); err != nil {
			return err
		}
	}

	defer syscall.Close(answer[1]) // the wrapper need not wait while the kernel frees the watches
	return os.WriteFile(ReportFile, w.report(), 0o600)
}

// await reads events until the wrapper asks for the report, or the watcher gives up.
func (w *watcher) await(request, wrapper int) error {
	const gathering = 4 * time.Millisecond // waking up for each event would slow the job down
	fds := []pollFD{{fd: int32(request), events: readable}, {fd: int32(w.inotify), events: readable}}

	for w.problem == "" {
		var err error
		hasEvents := w.readEvents()
		w.lookAtFollowed()
		if hasEvents {
			err = poll(fds[:1], gathering)
		} else {
			err = poll(fds, time.Second)
		}

		switch {
		case err != nil, fds[0].result != 0:
			return err
		case errors.Is(syscall.Kill(wrapper, 0), syscall.ESRCH): // the code may live on, so no report would be complete
			return errors.New("the wrapper has ended")
		}
	}
	return nil
}

// pollFD is as in poll(2).
type pollFD struct {
	fd             int32
	events, result int16
}

const readable = 1 // POLLIN

func poll(fds []pollFD, timeout time.Duration) error {
	limit := syscall.NsecToTimespec(int64(timeout))
	var errno syscall.Errno
	if timeout < time.Second { // an ordinary call would wake Go's scheduler too
		_, _, errno = syscall.RawSyscall6(syscall.SYS_PPOLL,
			uintptr(unsafe.Pointer(&fds[0])), uintptr(len(fds)), uintptr(unsafe.Pointer(&limit)), 0, 0, 0)
	} else {
		_, _, errno = syscall.Syscall6(syscall.SYS_PPOLL,
			uintptr(unsafe.Pointer(&fds[0])), uintptr(len(fds)), uintptr(unsafe.Pointer(&limit)), 0, 0, 0)
	}
	if errno != 0 && errno != syscall.EINTR {
		return errno
	}
	return nil
}

// ignoreSignals is for batch systems that signal all processes of a job. Package os/signal would be initialised too late.
func ignoreSignals() {
	const lastSignal, setSize, ignore = 64, 8, 1
	action := [4]uintptr{ignore}
	for signal := uintptr(1); signal <= lastSignal; signal++ {
		// KILL and STOP refuse.
		_, _, _ = syscall.RawSyscall6(syscall.SYS_RT_SIGACTION, signal, uintptr(unsafe.Pointer(&action)), 0, setSize, 0, 0)
	}
}
