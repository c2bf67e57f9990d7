package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"time"

	"github.com/valyala/fasthttp"

	"consort/coordinator/command"
)

// measureLists measures job lists and the start of a coordinator, with more and more jobs. Half of the jobs have ended.
func measureLists(ctx context.Context, b *bench) error {
	f, err := b.newFolder(ctx, "list")
	if err != nil {
		return err
	}
	for _, n := range choose(b.quick, []int{1_000, 100_000}, []int{1_000, 100_000, 1_000_000}) {
		if err := f.fill(ctx, n, labelAndOwner); err != nil {
			return err
		}
		if err := measureListsOf(ctx, b, f.dir, n); err != nil {
			return err
		}
	}
	return measureStartAfterKill(ctx, b, f)
}

// measureStartAfterKill kills a coordinator while 64 clients create jobs, and starts it again.
func measureStartAfterKill(ctx context.Context, b *bench, f *folder) error {
	s, err := b.dev(f.dir)
	if err != nil {
		return err
	}
	c, d := newCaller(s.address), choose(b.quick, 3*time.Second, 30*time.Second)
	kill := time.AfterFunc(d, func() { _ = s.cmd.Process.Kill() })
	_, err = measureLoad(ctx, 64, 2*d, func() error {
		_, err := c.post(s.url()+"/rest/probe", "text=hello")
		return err
	})
	failedEarly := kill.Stop()
	_ = s.stop() // reports the kill
	if failedEarly {
		return err
	}

	begin := time.Now()
	if s, err = b.dev(f.dir); err != nil {
		return err
	}
	b.table.addFigure("start after kill -9 under load, over "+count(f.jobs)+" jobs",
		ms(time.Since(begin)))
	return s.stop()
}

// measureOneOwner measures the list of an owner who has very many jobs.
func measureOneOwner(ctx context.Context, b *bench) (err error) {
	f, err := b.newFolder(ctx, "owner")
	if err != nil {
		return err
	}
	if err := f.fill(ctx, choose(b.quick, 100_000, 10_000_000), ofPlainUser); err != nil {
		return err
	}
	s, err := f.startCoordinator(ctx)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.stop()) }()

	got, err := measureNewest(ctx, s)
	if err != nil {
		return err
	}
	name := "LAST=100 of " + count(f.jobs) + " jobs of one owner"
	b.table.addFigure(name, got.show())
	return nil
}

// measureNewest measures how long plainUser waits for the list of its 100 newest jobs.
func measureNewest(ctx context.Context, s *server) (times, error) {
	c, url := newCaller(s.address), s.url()+"/rest/probe?LAST=100"
	c.token = plainUser
	request, answer := new(fasthttp.Request), new(fasthttp.Response)
	request.SetRequestURI(url)
	request.Header.Set("Authorization", "Bearer "+c.token)
	err := c.http.Do(request, answer)
	if n := bytes.Count(answer.Body(), []byte("<uws:jobref ")); n != 100 {
		return nil, errors.Join(fmt.Errorf("the list has %d jobs, want 100", n), err)
	}
	got, err := measureLoad(ctx, 1, 2*time.Second, func() error { _, err := c.get(url); return err })
	return got.times, err
}

// count formats a number with thousands separators.
func count(n int) string {
	if n < 1000 {
		return strconv.Itoa(n)
	}
	return fmt.Sprintf("%s,%03d", count(n/1000), n%1000)
}

// nights and owners are how many labels and owners the jobs have.
const (
	nights = 1000
	owners = 10
)

func labelAndOwner(i int, c *command.CreateJob) {
	c.Label, c.Owner = fmt.Sprintf("Night %d, field %d", i%nights, i/nights), fmt.Sprintf("user%d", i%owners)
}

func measureListsOf(ctx context.Context, b *bench, dir string, jobs int) error {
	begin := time.Now()
	s, err := b.dev(dir)
	if err != nil {
		return err
	}
	at := " at " + count(jobs) + " jobs"
	b.table.addFigure("start"+at, ms(time.Since(begin)))
	b.table.addFigure("memory after the start"+at, mib(s.memory()))

	if err := s.waitUntilIdle(ctx); err != nil {
		return errors.Join(err, s.stop())
	}
	c, url := newCaller(s.address), s.url()+"/rest/probe"
	var last, ended, first times
	for range 200 {
		start := time.Now()
		if _, err := c.get(url + "?LAST=100"); err != nil {
			return errors.Join(err, s.stop())
		}
		last = append(last, time.Since(start))
		start = time.Now()
		if _, err := c.get(url + "?LAST=100&PHASE=ABORTED&PHASE=PENDING"); err != nil {
			return errors.Join(err, s.stop())
		}
		ended = append(ended, time.Since(start))
	}

	if err := measureListPages(b, s, at); err != nil {
		return errors.Join(err, s.stop())
	}

	for range 20 {
		took, err := timeToFirstByte(ctx, url)
		if err != nil {
			return errors.Join(err, s.stop())
		}
		first = append(first, took)
	}

	b.table.addFigure("LAST=100"+at, last.show())
	b.table.addFigure("LAST=100 of two phases"+at, ended.show())
	b.table.addFigure("first byte of the whole list"+at, first.show())
	return s.stop()
}

// timeToFirstByte returns the time until the first byte of a response body. It does not read the rest.
func timeToFirstByte(ctx context.Context, url string) (time.Duration, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return 0, err
	}
	start := time.Now()
	answer, err := http.DefaultClient.Do(request)
	if err != nil {
		return 0, err
	}
	defer answer.Body.Close()
	if _, err := answer.Body.Read(make([]byte, 1)); err != nil {
		return 0, err
	}
	return time.Since(start), nil
}
