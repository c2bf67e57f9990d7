package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"
	"uuid"

	"golang.org/x/sync/errgroup"

	"consort/agent"
	"consort/coordinator/auth"
	"consort/shared/userapi"
)

// point is a definition whose code returns values, with its name as %s.
const point = `format = 2
name = "%s"
version = "1"
title = "Point"
resources = { cores = 1, memory = "16 MiB" }
parameter = [{ name = "a", type = "double", default = 0, unit = "d" }]
input = [{ name = "earlier", required = false }]
run.command = ["/bin/sh", "-c",
  "printf 'period,period_err,power\\n11.0%%s3457,0.021,0.2713\\n' $0 >fit.csv", "{param.a}"]

[[output]]
name = "fit"
main = true
file = "fit.csv"
values = true
value = [{ name = "period", unit = "d" }]
`

const (
	differentRows = 10 // the other rows reuse their results
	sweepRepeats  = 5
)

// sweepBench measures sweeps of one size, with a coordinator of its own. Its site runs the definitions point and step,
// but not parked.
type sweepBench struct {
	*server
	bench *bench
	codes string
	rows  int

	times sweepFigures[time.Duration] // that may grow with the rows
	bytes sweepFigures[int64]         // of the memory
	pages times
	lists times // UWS lists of the jobs of the rows
}

// sweepFigures are repeated measurements, by the names of their figures.
type sweepFigures[T int64 | time.Duration] struct {
	names  []string
	values map[string][]T
}

func (f *sweepFigures[T]) add(name string, value T) {
	if f.values == nil {
		f.values = map[string][]T{}
	}
	if f.values[name] == nil {
		f.names = append(f.names, name)
	}
	f.values[name] = append(f.values[name], value)
}

func (f *sweepFigures[T]) median(name string) T {
	return slices.Sorted(slices.Values(f.values[name]))[len(f.values[name])/2]
}

// The names of figures that are compared with work without a sweep.
const (
	firstTableFigure = "first table as CSV"
	tableFigure      = "table as CSV"
	submitFigure     = "submit of a sweep"
)

func measureSweeps(ctx context.Context, b *bench) (err error) {
	rows := choose(b.quick, 1_000, 10_000)
	few, many := &sweepBench{bench: b, rows: rows}, &sweepBench{bench: b, rows: 10 * rows}
	for _, s := range []*sweepBench{few, many} {
		if err := s.start(); err != nil {
			return err
		}
		defer func() { err = errors.Join(err, s.stop()) }()
		if err := s.measureWithSite(ctx, s == few); err != nil {
			return err
		}
	}

	// The sizes take turns, so that a change in the speed of the machine affects both.
	type measure func(*sweepBench, context.Context) error
	for _, step := range []measure{(*sweepBench).measureTable, (*sweepBench).measureSubmit} {
		for range choose(b.quick, 1, sweepRepeats) {
			if err := errors.Join(step(few, ctx), step(many, ctx)); err != nil {
				return err
			}
		}
	}
	if err := few.compareWithSingleJobs(ctx); err != nil {
		return err
	}

	sizes := many.compareWith(few)
	addMultiple(&b.table, "page of a sweep"+sizes, many.pages.quantile(0.5), few.pages.quantile(0.5), ms)
	return nil
}

// compareWith adds all figures, and returns the text that names both sizes.
func (s *sweepBench) compareWith(few *sweepBench) string {
	sizes := fmt.Sprintf(", %s rows; against %s", count(s.rows), count(few.rows))
	for _, name := range s.times.names {
		addMultiple(&s.bench.table, name+sizes, s.times.median(name), few.times.median(name), ms)
	}
	for _, name := range s.bytes.names {
		addMultiple(&s.bench.table, name+sizes, s.bytes.median(name), few.bytes.median(name), mib)
	}
	return sizes
}

func (s *sweepBench) start() error {
	dir, err := s.bench.scratch("sweeps")
	if err != nil {
		return err
	}
	s.codes = filepath.Join(dir, "codes")
	for _, name := range []string{"point", "step", "parked"} {
		folder := filepath.Join(s.codes, name)
		err = errors.Join(err, os.MkdirAll(folder, 0o700),
			os.WriteFile(filepath.Join(folder, "definition.toml"), fmt.Appendf(nil, point, name), 0o600))
	}
	if err != nil {
		return err
	}
	return s.startCoordinator(dir)
}

func (s *sweepBench) startCoordinator(dir string) error {
	started, err := s.bench.coordinator(dir, auth.HashToken(operator), "definitions = ['"+s.codes+"']",
		"metrics = '127.0.0.1:0'")
	if err == nil {
		s.server = started
	}
	return err
}

// measureFirst measures the first request after a start: its time, the peak of the resident memory, and the bytes that
// it allocates. The growth of the resident memory would not do: a small request fits into pages that are resident but
// free.
func (s *sweepBench) measureFirst(ctx context.Context, name string, request func() error) error {
	if err := errors.Join(s.stop(), s.startCoordinator(s.dir)); err != nil {
		return err
	}
	process := fmt.Sprintf("/proc/%d/", s.cmd.Process.Pid)
	const resetPeak = "5"
	if err := errors.Join(s.waitUntilIdle(ctx), os.WriteFile(process+"clear_refs", []byte(resetPeak), 0o200)); err != nil {
		return err
	}

	before, err := s.allocated()
	if err != nil {
		return err
	}
	took, requestErr := timed(request)
	after, err := s.allocated()
	peakKiB, _ := strconv.ParseInt(strings.TrimSuffix(field(process+"status", "VmHWM"), " kB"), 10, 64)
	s.times.add(name, took)
	s.bytes.add(name+", peak memory", peakKiB<<10)
	s.bytes.add(name+", allocated", after-before)
	return errors.Join(requestErr, err, s.waitUntilIdle(ctx)) // work that is left would fill the memory of the next start
}

func timed(work func() error) (time.Duration, error) {
	begin := time.Now()
	err := work()
	return time.Since(begin), err
}

// measureWithSite completes the sweep "full", and then measures chains.
func (s *sweepBench) measureWithSite(ctx context.Context, compare bool) error {
	site, err := s.bench.startAgent(ctx, s.server, "point step", agent.Batch{System: "local", Slots: 2})
	if err != nil {
		return err
	}
	err = s.complete(ctx, "first", differentRows)
	if err == nil {
		err = s.complete(ctx, "full", s.rows)
	}
	if err == nil {
		err = s.measureChains(ctx, compare)
	}
	return errors.Join(err, site.stop())
}

// complete submits a sweep of point, and waits for its end.
func (s *sweepBench) complete(ctx context.Context, name string, rows int) error {
	lines := &userapi.RowsTable{Columns: []string{"row", "a"}}
	for i := range rows {
		lines.Rows = append(lines.Rows,
			userapi.TableLine{Cells: []string{fmt.Sprint("star-", i), strconv.Itoa(i % differentRows)}})
	}
	err := s.submitSweep(ctx, userapi.SubmitSweep{Name: name, Definition: "point", Rows: lines, Reuse: true})
	if err != nil {
		return err
	}
	return s.waitSweep(ctx, name, 100*time.Millisecond)
}

func (s *sweepBench) measureTable(ctx context.Context) error {
	readTable := func() error { return s.countIn(ctx, "/api/v1/sweeps/full/table?format=csv", ",COMPLETED,", s.rows) }
	readList := func() error { return s.countIn(ctx, "/rest/point", "<uws:jobref ", s.rows+differentRows) }
	readPage := func() error { return s.countIn(ctx, "/sweeps/full", "</html>", 1) }
	err := s.measureFirst(ctx, firstTableFigure, readTable)
	for i := 0; i < sweepRepeats && err == nil; i++ {
		took, tableErr := timed(readTable)
		s.times.add(tableFigure, took)
		err = errors.Join(tableErr, s.pages.add(readPage))
	}
	return errors.Join(err, s.lists.add(readList))
}

func (t *times) add(work func() error) error {
	took, err := timed(work)
	*t = append(*t, took)
	return err
}

// countIn reads a document, and checks how often it contains a text.
func (s *sweepBench) countIn(ctx context.Context, path, text string, want int) error {
	body, err := s.call(ctx, http.MethodGet, path, nil)
	if got := bytes.Count(body, []byte(text)); err == nil && got != want {
		return fmt.Errorf("%s has %d times %q, want %d", path, got, text, want)
	}
	return err
}

func (s *sweepBench) call(ctx context.Context, method, path string, body []byte) ([]byte, error) {
	request, err := http.NewRequestWithContext(ctx, method, s.url()+path, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	request.Header = http.Header{
		"Authorization": {"Bearer " + s.token}, "Content-Type": {"application/json"}, "Accept-Encoding": {"identity"},
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	answer, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode >= http.StatusMultipleChoices {
		err = fmt.Errorf("%s %s: status %d: %.300s", method, path, response.StatusCode, answer)
	}
	return answer, err
}

func (s *sweepBench) measureSubmit(ctx context.Context) error {
	submit := func(varies, text string) func() error {
		each := []userapi.Each{{Name: varies, Text: text}}
		return func() error {
			return s.submitSweep(ctx, userapi.SubmitSweep{Name: "scan-" + uuid.NewV4().String(), Definition: "parked", Each: each})
		}
	}
	if err := s.measureFirst(ctx, submitFigure, submit("a", fmt.Sprint("1..", s.rows))); err != nil {
		return err
	}
	return s.measureFirst(ctx, submitFigure+" row by row", submit("earlier", "sweep:full/fit"))
}

// compareWithSingleJobs adds the figures that compare a sweep with the same work without one.
func (s *sweepBench) compareWithSingleJobs(ctx context.Context) error {
	against := fmt.Sprintf(", %s rows; against the UWS list", count(s.rows))
	addMultiple(&s.bench.table, tableFigure+against, s.times.median(tableFigure), s.lists.quantile(0.5), ms)
	addMultiple(&s.bench.table, firstTableFigure+against, s.times.median(firstTableFigure), s.lists.quantile(0.5), ms)

	if err := s.waitUntilIdle(ctx); err != nil {
		return err
	}
	single, err := timed(s.createOneByOne)
	if took := s.times.median(submitFigure); err == nil {
		s.bench.table.addWithCeiling(fmt.Sprintf("%s, %s rows; against 16 clients", submitFigure, count(s.rows)),
			ms(took), ms(single), float64(single)/float64(took))
	}
	return err
}

func (s *sweepBench) createOneByOne() error {
	c := newCaller(s.address)
	c.token = s.token
	var clients errgroup.Group
	clients.SetLimit(16)
	for i := range s.rows {
		clients.Go(func() error {
			_, err := c.post(s.url()+"/rest/parked", fmt.Sprint("PHASE=RUN&a=", i))
			return err
		})
	}
	return clients.Wait()
}
