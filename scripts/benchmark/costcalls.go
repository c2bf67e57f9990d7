package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// tally counts system calls by name of the program, or by who makes them.
type tally map[string]int

func (t tally) perRow(rows int) float64 {
	sum := 0
	for _, n := range t {
		sum += n
	}
	return float64(sum) / float64(rows)
}

func (t tally) show(rows int) string {
	var parts []string
	for _, name := range slices.Sorted(maps.Keys(t)) {
		parts = append(parts, fmt.Sprintf("%s %.2g", name, float64(t[name])/float64(rows)))
	}
	return strings.Join(parts, ", ")
}

// measureCalls counts the programs and the syncs of the server and its jobs.
func measureCalls(ctx context.Context, b *bench) error {
	rows := choose(b.quick, 20, 50)
	trace, err := b.traceRows(ctx, rows)
	if err != nil {
		return err
	}

	add := func(figure string, counts tally) {
		b.table.addFigure(figure+" for each row", fmt.Sprintf("%.1f", counts.perRow(rows)))
		b.table.addFigure("their parts", counts.show(rows))
	}
	programs, syncs := countCalls(trace)
	add("programs", programs)
	add("syncs", syncs)
	return nil
}

// traceRows returns the successful calls during a sweep of trivial rows.
func (b *bench) traceRows(ctx context.Context, rows int) (_ string, err error) {
	dir, err := b.scratch("trace")
	if err != nil {
		return "", err
	}
	file := filepath.Join(dir, "calls")
	s, err := b.startCostSite(ctx, 2, "strace", "--daemonize", "--follow-forks", "--seccomp-bpf", "--successful-only",
		"--decode-fds=path", "--decode-pids=comm", "--signal=none", "--output="+file,
		"--trace=execve,execveat,fsync,fdatasync,msync,sync,syncfs,sync_file_range")
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, s.stop()) }()

	before, err := os.Stat(file)
	if err != nil {
		return "", err
	}
	if _, err := s.sweep(ctx, "trivial", rows); err != nil {
		return "", err
	}
	trace, err := os.ReadFile(file)
	if err != nil {
		return "", err
	}
	return string(trace[before.Size():]), nil
}

var (
	tracedCall  = regexp.MustCompile(`^\d+<(.*?)> +(\w+)\((.*)`) // name of the process, call, arguments
	firstString = regexp.MustCompile(`"(.*?)"`)
	storeFolder = regexp.MustCompile(`/data/coordinator/([^/>]+)`)
)

func countCalls(trace string) (programs, syncs tally) {
	programs, syncs = tally{}, tally{}
	for line := range strings.Lines(trace) {
		match := tracedCall.FindStringSubmatch(line)
		if match == nil {
			continue
		}

		process, call, arguments := match[1], match[2], match[3]
		onlyStartsWriting := call == "sync_file_range" && !strings.Contains(arguments, "WAIT")
		switch {
		case strings.HasPrefix(call, "execve"):
			path := strings.Trim(firstString.FindString(arguments), `"`)
			programs[filepath.Base(path)]++
		case !onlyStartsWriting:
			syncs[whoSyncs(process, call, arguments)]++
		}
	}
	return programs, syncs
}

// whoSyncs tells coordinator and agent apart by the file, because "consort dev" has both in one process.
func whoSyncs(process, call, arguments string) string {
	if process != "consort" {
		return "wrapper"
	}
	if call == "msync" { // has no file; only Badger writes to memory maps
		return "state"
	}
	if folder := storeFolder.FindStringSubmatch(arguments); folder != nil {
		return folder[1]
	}
	return "agent"
}
