package local

import (
	"context"
	"errors"
	"fmt"
	"os"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"consort/agent/batch"
	"consort/agent/sandbox"
	"consort/shared/retry"
)

// pollInterval is the time between two checks of a process on kernels without pidfd.
const pollInterval = 100 * time.Millisecond

// shell runs the wrapper.
const shell = "/bin/sh"

// process is the wrapper of a running job, or the starter that runs it in the sandbox.
type process struct {
	pid       int
	ticks     uint64   // start of the process in clock ticks since the boot; with pid it identifies the process
	child     bool     // this agent started it and must reap it
	sandboxed bool     // this agent has started it as a starter
	handle    *os.File // a pidfd, readable when the process has ended; nil on old kernels
	memory    memory
}

var errNoSandbox = errors.New("the job must run in the sandbox, and the agent's sandbox is not available")

// spawn starts a job's wrapper in a session of its own. box is nil if there is no sandbox.
func spawn(spec batch.Spec, box *sandbox.Sandbox) (*process, error) {
	// Start the shell, not the script: that can fail with ETXTBSY while another goroutine forks.
	argv := []string{shell, spec.Wrapper}
	if (spec.Isolate || spec.Sandbox == batch.Inside) && box == nil {
		return nil, errNoSandbox
	}
	if spec.Sandbox == batch.Outside {
		box = nil
	}
	if box != nil {
		var err error
		if argv, err = box.Command(spec); err != nil {
			return nil, fmt.Errorf("start the wrapper: %w", err)
		}
	}

	null, err := os.OpenFile(os.DevNull, os.O_RDWR, 0)
	if err != nil {
		return nil, fmt.Errorf("start the wrapper: %w", err)
	}
	defer null.Close()

	pidfd := -1
	fd := null.Fd()
	fork := syscall.ForkExec
	if box != nil {
		fork = forkConfined
	}

	env := append(markers(spec), "PATH=/usr/bin:/bin")

	// If the child entered a folder on a file server that hangs, the fork would stop this whole process.
	pid, err := fork(argv[0], argv, &syscall.ProcAttr{
		Dir: "/", Env: env, Files: []uintptr{fd, fd, fd}, Sys: &syscall.SysProcAttr{Setsid: true, PidFD: &pidfd},
	})
	if err != nil {
		return nil, fmt.Errorf("start the wrapper: %w", err)
	}

	p := &process{pid: pid, child: true, sandboxed: box != nil, handle: pidfdFile(pidfd)}
	p.memory.inherited = peakOf("self")
	if st, err := readStat(pid); err == nil { // it exists until it is reaped
		p.ticks = st.ticks
	}
	return p, nil
}

// openProcess returns the process of a wrapper that an earlier agent started, or nil if it has ended.
func openProcess(pid int, ticks uint64) *process {
	fd, err := unix.PidfdOpen(pid, 0)
	if err != nil {
		fd = -1
	}
	p := &process{pid: pid, ticks: ticks, handle: pidfdFile(fd)}
	if p.hasEnded() { // checked after the pidfd was opened, so that both are of the same process
		p.release()
		return nil
	}
	return p
}

func pidfdFile(fd int) *os.File {
	if fd < 0 {
		return nil
	}
	if err := unix.SetNonblock(fd, true); err != nil { // so that waiting takes no thread
		unix.Close(fd)
		return nil
	}
	return os.NewFile(uintptr(fd), "pidfd")
}

// hasEnded reports whether the process has ended. A zombie has.
func (p *process) hasEnded() bool {
	st, err := readStat(p.pid)
	return err != nil || st.ticks != p.ticks || st.zombie
}

// wait returns nil when the process has ended, or an error when the context ends.
func (p *process) wait(ctx context.Context) error {
	if p.handle != nil && p.waitHandle(ctx) == nil {
		return nil
	}
	for !p.hasEnded() {
		if err := retry.Sleep(ctx, pollInterval); err != nil {
			return err
		}
	}
	return nil
}

// waitHandle waits for the pidfd in Go's poller.
func (p *process) waitHandle(ctx context.Context) error {
	conn, err := p.handle.SyscallConn()
	if err != nil {
		return err
	}
	cancel := context.AfterFunc(ctx, func() { _ = p.handle.SetReadDeadline(time.Now()) })
	defer cancel()
	return conn.Read(func(fd uintptr) bool {
		ready := []unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}
		n, err := unix.Poll(ready, 0)
		return err == nil && n == 1
	})
}

// reap collects an ended child process and returns its resource usage.
func (p *process) reap() (usage *syscall.Rusage, status syscall.WaitStatus) {
	if !p.child {
		return nil, 0
	}
	usage = &syscall.Rusage{}
	for {
		_, err := syscall.Wait4(p.pid, &status, 0, usage)
		if errors.Is(err, syscall.EINTR) {
			continue
		}
		if err != nil {
			return nil, 0
		}
		return usage, status
	}
}

// signal returns the signal that ended the wrapper, or 0. A starter reports it as an exit status.
func (p *process) signal(status syscall.WaitStatus) int {
	switch {
	case status.Signaled():
		return int(status.Signal())
	case p.sandboxed && status.ExitStatus() > 128:
		return status.ExitStatus() - 128
	}
	return 0
}

func (p *process) release() {
	if p.handle != nil {
		p.handle.Close()
	}
}

// startTime returns the wall-clock time of the process's start.
func (p *process) startTime() time.Time { return time.Now().Add(-age(p.ticks)).UTC() }

// age returns how long ago a process started. It does not depend on changes of the clock.
func age(ticks uint64) time.Duration {
	return max(0, sinceBoot()-time.Duration(ticks)*tick)
}
