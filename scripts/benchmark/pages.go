package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"sync/atomic"
	"time"

	"github.com/valyala/fasthttp"
	"golang.org/x/sync/errgroup"
)

// openPages is the number of pages that follow one list.
const openPages = 200

// measureListPages measures the web page with a list of jobs.
func measureListPages(b *bench, s *server, at string) error {
	for _, m := range []struct{ what, query string }{
		{"page of 50 jobs", ""}, {"with a label", "?search=night+7"}, {"with label and owner", "?search=night+7&owner=user7"},
		{"with label and phase", "?search=night+7&phase=aborted"},
	} {
		var all times
		for range 100 {
			start := time.Now()
			if _, err := s.get("/jobs" + m.query); err != nil {
				return err
			}
			all = append(all, time.Since(start))
		}
		b.table.addFigure(m.what+at+", median", ms(all.quantile(0.5)))
	}
	return nil
}

// measurePages measures what a browser loads first, and what open pages cost.
func measurePages(ctx context.Context, b *bench) error {
	dir, err := b.scratch("pages")
	if err != nil {
		return err
	}
	s, err := b.dev(dir)
	if err != nil {
		return err
	}
	size, err := s.firstView()
	if err == nil {
		b.table.addFigure("first page with scripts and styles, compressed", fmt.Sprintf("%.1f kB", float64(size)/1000))
		err = measureOpenPages(ctx, b, s)
	}
	return errors.Join(err, s.stop())
}

var assetAddress = regexp.MustCompile(`"(/static/[^"]+)"`)

// firstView returns the compressed size of the first page with everything that it loads.
func (s *server) firstView() (int64, error) {
	page, err := s.get("/")
	if err != nil {
		return 0, err
	}
	addresses := []string{"/"}
	for _, m := range assetAddress.FindAllStringSubmatch(page, -1) {
		addresses = append(addresses, m[1])
	}

	var total int64
	for _, address := range addresses {
		request, response := fasthttp.AcquireRequest(), fasthttp.AcquireResponse()
		request.SetRequestURI(s.url() + address)
		request.Header.Set("Accept-Encoding", "gzip")
		if err := fasthttp.Do(request, response); err != nil {
			return 0, err
		}
		total += int64(len(response.Body()))
	}
	return total, nil
}

// measureOpenPages compares the CPU time of a server that gets new jobs all the time, without and with open pages.
func measureOpenPages(ctx context.Context, b *bench, s *server) error {
	span := time.Duration(choose(b.quick, 10, 30)) * time.Second
	alone, err := s.busyCPU(ctx, span)
	if err != nil {
		return err
	}

	ctx, stop := context.WithCancel(ctx)
	defer stop()
	pages, _ := errgroup.WithContext(ctx)
	var updates atomic.Int64
	for range openPages {
		pages.Go(func() error { return s.follow(ctx, &updates) })
	}
	followed, err := s.busyCPU(ctx, span)
	stop()
	if err := errors.Join(err, pages.Wait()); err != nil {
		return err
	}

	perSecond := (followed - alone) / (span / time.Second)
	b.table.addFigure(fmt.Sprintf("%d pages that follow a busy list, share of a core", openPages),
		fmt.Sprintf("%.1f %%", 100*perSecond.Seconds()))
	b.table.addFigure("updates of each page", rate(float64(updates.Load())/openPages/span.Seconds()))
	return nil
}

// busyCPU creates ten jobs a second for some time, and returns the CPU time that the server used.
func (s *server) busyCPU(ctx context.Context, span time.Duration) (time.Duration, error) {
	before, _ := s.cpu()
	tick := time.NewTicker(100 * time.Millisecond)
	defer tick.Stop()
	for end := time.Now().Add(span); time.Now().Before(end); <-tick.C {
		if _, err := s.submit(ctx, "probe", true); err != nil {
			return 0, err
		}
	}
	after, _ := s.cpu()
	return after - before, nil
}

// follow reads the updates of the list until ctx ends.
func (s *server) follow(ctx context.Context, updates *atomic.Int64) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, s.url()+"/jobs/live", nil)
	if err != nil {
		return err
	}
	answer, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	defer answer.Body.Close()
	if answer.StatusCode != http.StatusOK {
		return fmt.Errorf("follow the list: %s", answer.Status)
	}
	lines := bufio.NewReaderSize(answer.Body, 64<<10)
	for {
		line, _, err := lines.ReadLine()
		if ctx.Err() != nil {
			return nil
		}
		if err != nil {
			return err
		}
		if len(line) > 5 && string(line[:5]) == "data:" {
			updates.Add(1)
		}
	}
}
