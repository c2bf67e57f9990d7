package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"consort/shared/userapi"
	"consort/shared/uws"
)

// stamp is a definition whose code writes its start time.
const stamp = `format = 1
name = "stamp"
version = "1"
title = "Stamp"
description = "For benchmarks: writes the time at which it began."
licence = { code = "Apache-2.0", results = "CC0-1.0" }
people = [{ name = "Consort developers", role = "Author" }]
files = ["stamp.sh"]
resources = { cores = 1, memory = { default = "16 MiB", max = "256 MiB" } }

[run]
script = "stamp.sh"
command = ["/bin/sh", "{script}"]

[[output]]
name = "stamp"
usage = "Main"
main = true
file = "stamp.txt"
content_type = "text/plain"
description = "Nanoseconds since 1970"
`

// measureRuns measures the time from the request that runs a job to the first line of its code, and to the response
// that reports its end. Jobs run one after the other, with pauses, as from one user.
func measureRuns(ctx context.Context, b *bench) error {
	dir, err := b.scratch("run")
	if err != nil {
		return err
	}
	codes, err := writeStamp(dir)
	if err != nil {
		return err
	}
	s, err := b.dev(dir, "--definitions", codes)
	if err != nil {
		return err
	}

	var starts, ends times
	for i := range choose(b.quick, 15, 30) + 2 {
		started, ended, err := runStampJob(ctx, s)
		if err != nil {
			return errors.Join(err, s.stop())
		}
		if i >= 2 { // the first jobs are slower: the agent downloads the definition
			starts, ends = append(starts, started), append(ends, ended)
		}
	}

	b.table.addFigure("RUN → process", starts.show())
	b.table.addFigure("RUN → COMPLETED", ends.show())
	return s.stop()
}

// writeStamp writes the definition stamp to a new folder below dir, and returns that folder.
func writeStamp(dir string) (string, error) { return writeStampScript(dir, "") }

// writeStampScript is like writeStamp, but the code runs more lines at its end.
func writeStampScript(dir, more string) (string, error) {
	folder := filepath.Join(dir, "codes", "stamp")
	err := os.MkdirAll(folder, 0o700)
	for name, text := range map[string]string{"definition.toml": stamp, "stamp.sh": "date +%s%N >stamp.txt\n" + more} {
		err = errors.Join(err, os.WriteFile(filepath.Join(folder, name), []byte(text), 0o600))
	}
	return filepath.Dir(folder), err
}

func runStampJob(ctx context.Context, s *server) (started, ended time.Duration, err error) {
	time.Sleep(400 * time.Millisecond) // until the previous job has been cleaned up
	job, err := s.submit(ctx, "stamp", true)
	if err != nil {
		return 0, 0, err
	}
	begin := time.Now()
	if err := s.client.Run(ctx, job); err != nil {
		return 0, 0, err
	}

	if err := s.waitWithoutPauses(ctx, job); err != nil {
		return 0, 0, err
	}
	ended = time.Since(begin)
	text, err := s.get(fmt.Sprintf("/rest/stamp/%s/results/stamp/stamp.txt", job.ID))
	if err != nil {
		return 0, 0, err
	}
	ns, err := strconv.ParseInt(strings.TrimSpace(text), 10, 64)
	return time.Unix(0, ns).Sub(begin), ended, err
}

// waitWithoutPauses waits until a queued job has completed, and learns it as early as possible.
func (s *server) waitWithoutPauses(ctx context.Context, job userapi.Ref) error {
	phase := uws.Queued
	for !phase.Final() {
		doc, err := s.client.UWSJob(ctx, job, uws.Wait{Seconds: 50, Phase: phase})
		if err != nil {
			return err
		}
		phase = doc.Phase
	}
	if phase != uws.Completed {
		return fmt.Errorf("job %s ended as %s", job.ID, phase)
	}
	return nil
}
