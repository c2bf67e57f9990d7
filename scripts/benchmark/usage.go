package main

import (
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// usage is what some processes have used.
type usage struct {
	cpu           time.Duration
	read, written int64 // bytes in system calls, including sockets and pipes
	stored        int64 // bytes for which the file system had to provide new pages
}

func (u usage) plus(v usage) usage {
	return usage{u.cpu + v.cpu, u.read + v.read, u.written + v.written, u.stored + v.stored}
}

func (u usage) minus(v usage) usage {
	return usage{u.cpu - v.cpu, u.read - v.read, u.written - v.written, u.stored - v.stored}
}

// readIO reads a file in the format of /proc/PID/io.
func readIO(file string) usage {
	number := func(name string) int64 {
		n, _ := strconv.ParseInt(field(file, name), 10, 64)
		return n
	}
	return usage{read: number("rchar"), written: number("wchar"), stored: number("write_bytes")}
}

// usageOfTree returns the usage of a process and its descendants, running or ended. Orphans need runAsReaper.
func usageOfTree(root int) usage {
	children := map[string][]int{}
	dirs, _ := filepath.Glob("/proc/[0-9]*")
	for _, dir := range dirs {
		pid, _ := strconv.Atoi(filepath.Base(dir))
		parent := field(dir+"/status", "PPid")
		children[parent] = append(children[parent], pid)
	}

	var sum usage
	for queue := []int{root}; len(queue) > 0; queue = queue[1:] {
		pid := queue[0]
		own, ended := cpuOf(pid)
		sum = sum.plus(readIO(fmt.Sprintf("/proc/%d/io", pid)))
		sum.cpu += own + ended
		queue = append(queue, children[strconv.Itoa(pid)]...)
	}
	return sum
}

// reaperCommand, as the first argument, makes this program call runAsReaper.
const reaperCommand = "reap"

// runAsReaper runs a program and adopts its orphans, such as sandboxes. Otherwise init would inherit their usage.
func runAsReaper(argv []string) error {
	if err := unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0); err != nil {
		return err
	}
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)

	cmd := exec.Command(argv[0], argv[1:]...)
	cmd.Stdout = os.Stdout
	cmd.Stderr = os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := cmd.Start(); err != nil {
		return err
	}
	go func() { _ = cmd.Process.Signal(<-signals) }()

	var status unix.WaitStatus
	for ended := 0; ended != cmd.Process.Pid; {
		var err error
		if ended, err = unix.Wait4(-1, &status, 0, nil); err != nil {
			return err
		}
	}
	if status != 0 {
		return fmt.Errorf("%s has failed", strings.Join(argv, " "))
	}
	return nil
}
