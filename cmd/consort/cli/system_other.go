//go:build !windows

package cli

import (
	"errors"
	"os"
	"syscall"
)

// enableEscapes reports that a terminal obeys ANSI escape sequences.
func enableEscapes(*os.File) bool { return true }

// createSpool creates a temporary file that is deleted when it is closed, also if the program is killed.
func createSpool() (*os.File, error) {
	spool, err := os.CreateTemp("", "consort-input-")
	if err != nil {
		return nil, err
	}
	if err := os.Remove(spool.Name()); err != nil {
		return nil, errors.Join(err, spool.Close())
	}
	return spool, nil
}

// detachedProcess describes a child that gets no signal of this process's terminal or group.
func detachedProcess() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setsid: true} }

// leadsProcessGroup is true for a command of an interactive shell. The commands of a script stay in the script's group.
func leadsProcessGroup() bool { return syscall.Getpgrp() == os.Getpid() }
