package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/valyala/fasthttp"
	"golang.org/x/sys/unix"
)

// times has the durations of single operations.
type times []time.Duration

// quantile returns the duration that the given share of operations does not exceed.
func (t times) quantile(share float64) time.Duration {
	if len(t) == 0 {
		return 0
	}
	slices.Sort(t)
	return t[min(len(t)-1, int(share*float64(len(t))))]
}

// show returns the median and the 99th percentile as text.
func (t times) show() string { return quantiles(t.quantile(0.5), t.quantile(0.99)) }

// loadResult is the result of measureLoad.
type loadResult struct {
	perSecond float64
	times     times
}

func (p loadResult) show() string { return rate(p.perSecond) + ", " + p.times.show() }

// measureLoad lets clients call op without pauses for the time d. A short time before that does not count.
func measureLoad(ctx context.Context, clients int, d time.Duration, op func() error) (loadResult, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)

	begin := time.Now().Add(d / 10)
	end := begin.Add(d)
	all := make([]times, clients)
	var wg sync.WaitGroup
	for i := range clients {
		wg.Go(func() {
			for ctx.Err() == nil {
				start := time.Now()
				if start.After(end) {
					return
				}
				if err := op(); err != nil {
					cancel(err)
					return
				}
				if start.After(begin) {
					all[i] = append(all[i], time.Since(start))
				}
			}
		})
	}

	wg.Wait()
	if err := context.Cause(ctx); err != nil {
		return loadResult{}, err
	}

	var p loadResult
	for _, t := range all {
		p.times = append(p.times, t...)
	}
	p.perSecond = float64(len(p.times)) / time.Since(begin).Seconds()
	return p, nil
}

// caller is an HTTP client that uses little CPU, because it runs on the same machine as the server.
type caller struct {
	http  *fasthttp.HostClient
	token string // empty: anonymous
}

func newCaller(address string) *caller {
	return &caller{http: &fasthttp.HostClient{Addr: address, MaxConns: 4096, ReadTimeout: time.Minute,
		NoDefaultUserAgentHeader: true}}
}

// get requests a URL and returns the length of the body.
func (c *caller) get(url string) (int, error) {
	_, n, err := c.do(fasthttp.MethodGet, url, "", fasthttp.StatusOK)
	return n, err
}

// post sends a form and returns the Location of the response.
func (c *caller) post(url, form string) (location string, err error) {
	location, _, err = c.do(fasthttp.MethodPost, url, form, fasthttp.StatusSeeOther)
	return location, err
}

func (c *caller) do(method, url, form string, want int) (location string, size int, err error) {
	request, answer := fasthttp.AcquireRequest(), fasthttp.AcquireResponse()
	defer fasthttp.ReleaseRequest(request)
	defer fasthttp.ReleaseResponse(answer)
	request.Header.SetMethod(method)
	request.SetRequestURI(url)
	if c.token != "" {
		request.Header.Set("Authorization", "Bearer "+c.token)
	}
	if form != "" {
		request.Header.SetContentType("application/x-www-form-urlencoded")
		request.SetBodyString(form)
	}
	if err := c.http.Do(request, answer); err != nil {
		return "", 0, fmt.Errorf("%s %s: %w", method, url, err)
	}
	if answer.StatusCode() != want {
		return "", 0, fmt.Errorf("%s %s: status %d: %.200s", method, url, answer.StatusCode(), answer.Body())
	}
	return string(answer.Header.Peek("Location")), len(answer.Body()), nil
}

// waitUntilIdle waits until background work, such as the compaction of tables, is finished: until almost no CPU is
// used. It waits at most two minutes.
func waitUntilIdle(ctx context.Context, usedCPU func() time.Duration) error {
	const interval, maxWait = 500 * time.Millisecond, 2 * time.Minute
	for end, before := time.Now().Add(maxWait), usedCPU(); time.Now().Before(end); {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(interval):
		}
		now := usedCPU()
		if now-before <= interval/20 {
			return nil
		}
		before = now
	}
	return nil
}

// ownCPU returns the CPU time of this process.
func ownCPU() time.Duration { return cpuUsedBy(unix.RUSAGE_SELF) }

// childrenCPU returns the CPU time of the children of this process that have ended, and of their descendants.
func childrenCPU() time.Duration { return cpuUsedBy(unix.RUSAGE_CHILDREN) }

func cpuUsedBy(who int) time.Duration {
	var r unix.Rusage
	if unix.Getrusage(who, &r) != nil {
		return 0
	}
	return time.Duration(r.Utime.Nano() + r.Stime.Nano())
}

// measureFsync appends blocks of 4 KiB to a file and measures how long it takes to make each one durable.
func measureFsync(dir string, d time.Duration) (times, error) {
	file, err := os.Create(filepath.Join(dir, "fsync"))
	if err != nil {
		return nil, err
	}
	defer os.Remove(file.Name())

	var all times
	block := make([]byte, 4096)
	for begin := time.Now(); time.Since(begin) < d; {
		start := time.Now()
		if _, err := file.Write(block); err != nil {
			return nil, errors.Join(err, file.Close())
		}
		if err := unix.Fdatasync(int(file.Fd())); err != nil {
			return nil, errors.Join(err, file.Close())
		}
		all = append(all, time.Since(start))
	}
	return all, file.Close()
}
