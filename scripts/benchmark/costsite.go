package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// costCode is a definition with a name, its parameter or input, and a line of the shell that writes out.txt.
const costCode = `format = 2
name = %q
version = "1"
title = "For benchmarks"
resources = { cores = 1, memory = "64 MiB", scratch = "2 GiB" }
%s
output = [{ name = "out", main = true, file = "out.txt" }]
run.command = ["/bin/sh", "-c", %q]
`

const (
	trivialLine = "echo x >out.txt"
	secondLine  = "sleep 1; " + trivialLine
	rowNumber   = `parameter = [{ name = "n", type = "int" }]`
)

var costCodes = []struct{ name, takes, line string }{
	{"trivial", rowNumber, trivialLine},
	{"second", rowNumber, secondLine},
	// The output differs from the input, because the coordinator stores equal files once.
	{"large", `input = [{ name = "in", file = "in.txt" }]`, "cat in.txt >out.txt; echo x >>out.txt"},
}

// costSite is "consort dev" with the costCodes.
type costSite struct {
	*server
	program string
	home    string // of the client
	rows    int    // so far; each row has a new number, so that no result is reused
}

// startCostSite starts a server behind the words of a launcher, and runs a few rows that are not measured.
func (b *bench) startCostSite(ctx context.Context, slots int, launcher ...string) (*costSite, error) {
	home, err := b.scratch("cost")
	if err != nil {
		return nil, err
	}
	codes := filepath.Join(home, "codes")
	if err := writeCostCodes(codes); err != nil {
		return nil, err
	}

	s := &costSite{program: filepath.Join(b.bin, "consort"), home: home}
	data := filepath.Join(home, "data")
	args := devArguments(data, "--definitions", codes)
	enrolling, err := startServer(home, s.program, args...)
	if err != nil {
		return nil, err
	}
	if err := enrolling.stop(); err != nil {
		return nil, err
	}
	if err := setSlots(filepath.Join(data, "agent", "agent.toml"), slots); err != nil {
		return nil, err
	}

	argv := slices.Concat(launcher, []string{s.program}, args)
	if s.server, err = startServer(home, argv[0], argv[1:]...); err != nil {
		return nil, err
	}
	if _, err := s.sweep(ctx, "trivial", 4); err != nil {
		return nil, errors.Join(err, s.stop())
	}
	return s, nil
}

func writeCostCodes(dir string) error {
	for _, code := range costCodes {
		folder := filepath.Join(dir, code.name)
		if err := os.MkdirAll(folder, 0o700); err != nil {
			return err
		}
		text := fmt.Appendf(nil, costCode, code.name, code.takes, code.line)
		if err := os.WriteFile(filepath.Join(folder, "definition.toml"), text, 0o600); err != nil {
			return err
		}
	}
	return nil
}

// withCostSite calls measure with a new server.
func (b *bench) withCostSite(ctx context.Context, slots int, measure func(*costSite) error) (err error) {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	site, err := b.startCostSite(ctx, slots, self, reaperCommand)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, site.stop(), os.RemoveAll(site.home)) }()

	return measure(site)
}

// shell runs lines in which $0 is the client. The cost includes the server's clean-up, but the wall time does not.
func (s *costSite) shell(ctx context.Context, lines string, args ...string) (cost, error) {
	serverCPU := func() time.Duration { return usageOfTree(s.cmd.Process.Pid).cpu }
	variables := []string{
		"CONSORT_SERVER=" + s.url(), "HOME=" + s.home, "XDG_CACHE_HOME=", "XDG_CONFIG_HOME=", "XDG_STATE_HOME=",
	}

	before := serverCPU()
	used, err := costOfCommand(ctx, s.home, variables, append([]string{"sh", "-ec", lines, s.program}, args...)...)
	if err != nil {
		return cost{}, err
	}
	if err := waitUntilIdle(ctx, serverCPU); err != nil {
		return cost{}, err
	}
	used.cpu += serverCPU() - before
	return used, nil
}

// sweep runs rows of a code, and checks the results at the client.
func (s *costSite) sweep(ctx context.Context, code string, rows int) (cost, error) {
	const lines = `"$0" sweep submit "$1" --name "$2" --each "n=$3"; "$0" sweep wait "$2"; "$0" sweep results get "$2" -d "$2"`

	name := fmt.Sprint("from", s.rows+1)
	numbers := fmt.Sprintf("%d..%d", s.rows+1, s.rows+rows)
	s.rows += rows
	used, err := s.shell(ctx, lines, code, name, numbers)
	if err != nil {
		return cost{}, err
	}
	return used, checkTrivialResults(ctx, filepath.Join(s.home, name), rows)
}

func checkTrivialResults(ctx context.Context, dir string, rows int) error {
	got, err := commandOutput(ctx, dir, nil, "find", ".", "-name", "out.txt", "-exec", "cat", "{}", "+")
	if err != nil {
		return err
	}
	if got != strings.Repeat("x\n", rows) {
		return fmt.Errorf("the results in %s are %q; expected %d lines with x", dir, got, rows)
	}
	return nil
}

// costOfCommand runs a command. No other child of this program may end meanwhile.
func costOfCommand(ctx context.Context, dir string, variables []string, words ...string) (cost, error) {
	before := childrenCPU()
	begin := time.Now()
	_, err := commandOutput(ctx, dir, variables, words...)
	return cost{wall: time.Since(begin), cpu: childrenCPU() - before}, err
}
