package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"time"
)

const (
	// exitGrace is how long processes may take to end by themselves after the command.
	exitGrace = 2 * time.Second
	// killTimeout is how long killed processes may take to end.
	killTimeout = time.Minute
)

// reapChildren waits for all children, also adopted ones. ended gets the exit status of the child with a pid. empty is
// closed when no child is left, and so no descendant.
func reapChildren(pid int) (ended <-chan int, empty <-chan struct{}) {
	statuses, done := make(chan int, 1), make(chan struct{})
	go func() {
		defer close(done)
		for {
			var status syscall.WaitStatus
			child, err := syscall.Wait4(-1, &status, 0, nil)
			switch {
			case errors.Is(err, syscall.ECHILD):
				return
			case child == pid && status.Signaled():
				statuses <- 128 + int(status.Signal())
			case child == pid:
				statuses <- status.ExitStatus()
			default:
				continue
			}
			pid = 0 // a later process may get the same number
		}
	}()
	return statuses, done
}

// reportSurvivors names the processes that tests did not end.
func reportSurvivors(empty <-chan struct{}) {
	select {
	case <-empty:
	case <-time.After(exitGrace):
		for _, pid := range children() {
			command := strings.ReplaceAll(readProc(pid, "cmdline"), "\x00", " ")
			fmt.Fprintf(os.Stderr, "testrun: ending a process that a test has left: %.200s\n", command)
		}
	}
}

// killDescendants kills the children until there are none: the children of each killed process become ours.
func killDescendants(empty <-chan struct{}) error {
	timeout := time.After(killTimeout)
	for {
		for _, pid := range children() {
			_ = syscall.Kill(pid, syscall.SIGKILL) // it may have ended meanwhile
			thaw(pid)
		}
		select {
		case <-empty:
			return nil
		case <-timeout:
			return fmt.Errorf("these processes of the tests cannot be killed: %v", children())
		case <-time.After(20 * time.Millisecond):
		}
	}
}

// children returns the pids of the children of this process.
func children() []int {
	parent := fmt.Sprintf("\nPPid:\t%d\n", os.Getpid())
	entries, _ := os.ReadDir("/proc") // without it, killDescendants times out
	var pids []int
	for _, entry := range entries {
		if pid, err := strconv.Atoi(entry.Name()); err == nil && strings.Contains(readProc(pid, "status"), parent) {
			pids = append(pids, pid)
		}
	}
	return pids
}

var slurmFreezer = regexp.MustCompile(`(?m)^\d+:freezer:(/slurm_.*)$`)

// thaw continues a job that Slurm has suspended. With control groups of version 1, a frozen process survives SIGKILL.
func thaw(pid int) {
	if m := slurmFreezer.FindStringSubmatch(readProc(pid, "cgroup")); m != nil {
		for group := m[1]; group != "/"; group = filepath.Dir(group) {
			_ = os.WriteFile("/sys/fs/cgroup/freezer"+group+"/freezer.state", []byte("THAWED"), 0)
		}
	}
}

// readProc returns a file of a process, or "" if the process has ended.
func readProc(pid int, name string) string {
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/%s", pid, name))
	return string(text)
}
