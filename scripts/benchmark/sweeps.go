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
	"strconv"
	"strings"
	"time"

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

	times  []sweepFigure[time.Duration] // that may grow with the rows
	growth []sweepFigure[int64]         // of the memory
	page   time.Duration
}

type sweepFigure[T any] struct {
	name  string
	value T
}

func measureSweeps(ctx context.Context, b *bench) error {
	rows := choose(b.quick, 1_000, 10_000)
	few, many := &sweepBench{bench: b, rows: rows}, &sweepBench{bench: b, rows: 10 * rows}
	if err := few.measure(ctx, true); err != nil {
		return err
	}
	if err := many.measure(ctx, false); err != nil {
		return err
	}

	sizes := fmt.Sprintf(", %s rows; against %s", count(many.rows), count(few.rows))
	for i, f := range many.times {
		addWithMost(&b.table, f.name+sizes, f.value, few.times[i].value, 12, ms)
	}
	for i, f := range many.growth {
		addWithMost(&b.table, f.name+", memory"+sizes, f.value, few.growth[i].value, 12, mib)
	}
	addWithMost(&b.table, "page of a sweep"+sizes, many.page, few.page, 2, ms)
	return nil
}

// addWithMost adds a result that may be so many times as large as another one; 0: no target.
func addWithMost[T int64 | time.Duration](t *table, figure string, got, other T, most float64, show func(T) string) {
	ratio := float64(got) / float64(other)
	r := row{figure: figure, value: show(got), ceiling: show(other), ratio: fmt.Sprintf("%.2f", ratio)}
	if most > 0 {
		r.target, r.verdict = fmt.Sprintf("≤ %g", most), verdict(ratio <= most)
	}
	t.add(r)
}

// measure measures all figures. With compare, it also measures the same work without a sweep.
func (s *sweepBench) measure(ctx context.Context, compare bool) error {
	if err := s.start(); err != nil {
		return err
	}
	for _, step := range []func(context.Context, bool) error{s.measureWithSite, s.measureTable, s.measureSubmit} {
		if err := step(ctx, compare); err != nil {
			return errors.Join(err, s.stop())
		}
	}
	return s.stop()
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
	started, err := s.bench.coordinator(dir, auth.HashToken(operator), "definitions = ['"+s.codes+"']")
	if err == nil {
		s.server = started
	}
	return err
}

// measureFirst measures the first request after a start: its time, and by how much the resident memory grows.
func (s *sweepBench) measureFirst(ctx context.Context, name string, request func() error) (time.Duration, error) {
	if err := s.stop(); err != nil {
		return 0, err
	}
	if err := s.startCoordinator(s.dir); err != nil {
		return 0, err
	}
	process := fmt.Sprintf("/proc/%d/", s.cmd.Process.Pid)
	const resetPeak = "5"
	if err := errors.Join(s.waitUntilIdle(ctx), os.WriteFile(process+"clear_refs", []byte(resetPeak), 0o200)); err != nil {
		return 0, err
	}

	before := s.memory()
	took, err := timed(request)
	peakKiB, _ := strconv.ParseInt(strings.TrimSuffix(field(process+"status", "VmHWM"), " kB"), 10, 64)
	s.times = append(s.times, sweepFigure[time.Duration]{name, took})
	s.growth = append(s.growth, sweepFigure[int64]{name, peakKiB<<10 - before})
	return took, err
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

func (s *sweepBench) measureTable(ctx context.Context, compare bool) error {
	readTable := func() error { return s.countIn(ctx, "/api/v1/sweeps/full/table?format=csv", ",COMPLETED,", s.rows) }
	readList := func() error { return s.countIn(ctx, "/rest/point", "<uws:jobref ", s.rows+differentRows) }
	readPage := func() error { return s.countIn(ctx, "/sweeps/full", "</html>", 1) }
	first, err := s.measureFirst(ctx, "first table as CSV", readTable)
	if err != nil {
		return err
	}

	var tables, lists, pages times
	for i := 0; i < 5*sweepRepeats && err == nil; i++ {
		err = pages.add(readPage)
		if i < sweepRepeats {
			err = errors.Join(err, tables.add(readTable), lists.add(readList))
		}
	}
	s.page = pages.quantile(0.5)
	s.times = append(s.times, sweepFigure[time.Duration]{"table as CSV", tables.quantile(0.5)})
	if compare && err == nil {
		against := fmt.Sprintf(", %s rows; against the UWS list", count(s.rows))
		addWithMost(&s.bench.table, "table as CSV"+against, tables.quantile(0.5), lists.quantile(0.5), 3, ms)
		addWithMost(&s.bench.table, "first table as CSV"+against, first, lists.quantile(0.5), 0, ms)
	}
	return err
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

func (s *sweepBench) measureSubmit(ctx context.Context, compare bool) error {
	submit := func(name, varies, text string) func() error {
		each := []userapi.Each{{Name: varies, Text: text}}
		return func() error {
			return s.submitSweep(ctx, userapi.SubmitSweep{Name: name, Definition: "parked", Each: each})
		}
	}
	took, err := s.measureFirst(ctx, "submit of a sweep", submit("scan", "a", fmt.Sprint("1..", s.rows)))
	if err != nil {
		return err
	}
	_, err = s.measureFirst(ctx, "submit of a sweep row by row", submit("next", "earlier", "sweep:full/fit"))
	if err != nil || !compare {
		return err
	}

	if err := s.waitUntilIdle(ctx); err != nil {
		return err
	}
	single, err := timed(s.createOneByOne)
	if err == nil {
		s.bench.table.addWithCeiling(fmt.Sprintf("submit of a sweep, %s rows; against 16 clients", count(s.rows)),
			ms(took), ms(single), float64(single)/float64(took), 5)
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
