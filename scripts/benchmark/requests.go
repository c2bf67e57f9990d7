package main

import (
	"context"
	"errors"
	"net"
	"strings"
	"sync"
	"time"

	"github.com/valyala/fasthttp"
)

// measureRequests measures how fast jobs are created and read.
func measureRequests(ctx context.Context, b *bench) error {
	d := choose(b.quick, time.Second, 4*time.Second)
	dir, err := b.scratch("requests")
	if err != nil {
		return err
	}
	disk, err := measureFsync(dir, d)
	if err != nil {
		return err
	}
	b.table.addFigure("fsync of 4 KiB", disk.show())
	s, err := b.dev(dir)
	if err != nil {
		return err
	}
	err = measureCreates(ctx, b, s, d)
	if err == nil {
		err = measureReads(ctx, b, s, d)
	}
	b.table.addFigure("server's memory afterwards", mib(s.memory()))
	return errors.Join(err, s.stop())
}

// loads are the numbers of concurrent clients.
var loads = []struct {
	clients int
	name    string
}{{1, "1 client"}, {16, "16 clients"}, {64, "64 clients"}}

// measureInTurns measures a ceiling and an operation of a server in turns, because the speed of a shared machine
// changes. Each turn begins when the background work of the one before it is done.
func measureInTurns(
	ctx context.Context, clients int, d time.Duration, nodes cluster, ceilingOp, op func() error,
) (ceiling, got loadResult, err error) {
	const turns = 4
	measure := func(sum *loadResult, op func() error) error {
		if err := waitUntilIdle(ctx, nodes.cpu); err != nil {
			return err
		}
		turn, err := measureLoad(ctx, clients, d/2, op)
		sum.perSecond, sum.times = sum.perSecond+turn.perSecond/turns, append(sum.times, turn.times...)
		return err
	}
	for i := 0; i < turns && err == nil; i++ {
		err = errors.Join(measure(&ceiling, ceilingOp), measure(&got, op))
	}
	return ceiling, got, err
}

func measureCreates(ctx context.Context, b *bench, s *server, d time.Duration) error {
	dir, err := b.scratch("engine")
	if err != nil {
		return err
	}
	e, err := openEngine(ctx, dir)
	if err != nil {
		return err
	}
	err = compareCreates(ctx, b, "create, ", cluster{s}, e, d)
	if err == nil {
		err = compareBareCreates(ctx, b, cluster{s}, e, d)
	}
	return errors.Join(err, e.close())
}

var probeDigest = strings.Repeat("ab", 32)

// compareBareCreates measures what HTTP and the clients alone leave of the engine's rate. Its handler checks nothing.
func compareBareCreates(ctx context.Context, b *bench, nodes cluster, e *engine, d time.Duration) error {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	create := func() error { return e.propose(ctx, createProbe("1.0.0", probeDigest)) }
	bare := &fasthttp.Server{Handler: func(r *fasthttp.RequestCtx) {
		if create() == nil {
			r.SetStatusCode(fasthttp.StatusSeeOther)
		}
	}}
	go bare.Serve(l) // an error shows in the requests
	c := newCaller(l.Addr().String())
	ceiling, got, err := measureInTurns(ctx, 64, d, nodes, create,
		func() error { _, err := c.post("http://"+l.Addr().String(), "text=hello"); return err })
	if err == nil {
		b.table.addWithCeiling("the same with a handler that checks nothing", got.show(), ceiling.show(),
			got.perSecond/ceiling.perSecond)
	}
	return errors.Join(err, bare.Shutdown())
}

// compareCreates creates jobs at the first node and in an engine.
func compareCreates(ctx context.Context, b *bench, figure string, nodes cluster, e *engine, d time.Duration) error {
	err := e.publish(ctx, "probe", "1.0.0", probeDigest)
	url, c := nodes[0].url()+"/rest/probe", newCaller(nodes[0].address)
	c.token = nodes[0].token

	for _, load := range loads {
		if err != nil {
			break
		}
		var ceiling, got loadResult
		ceiling, got, err = measureInTurns(ctx, load.clients, d, nodes,
			func() error { return e.propose(ctx, createProbe("1.0.0", probeDigest)) },
			func() error { _, err := c.post(url, "text=hello"); return err })
		if err == nil {
			b.table.addWithCeiling(figure+load.name, got.show(), ceiling.show(), got.perSecond/ceiling.perSecond)
		}
	}
	return err
}

func measureReads(ctx context.Context, b *bench, s *server, d time.Duration) error {
	completed, err := s.submit(ctx, "probe", false)
	if err == nil {
		err = s.waitCompleted(ctx, completed)
	}
	if err != nil {
		return err
	}
	running, err := s.submit(ctx, "probe", false, "seconds=3600")
	if err == nil {
		err = s.waitExecuting(ctx, running)
	}
	if err != nil {
		return err
	}

	job := s.url() + "/rest/probe/" + running.ID
	err = withPlain(b, job, func(plain *server) error {
		for _, load := range loads {
			figure := "read a running job, " + load.name
			if err := compareReads(ctx, b, figure, s, plain, job, load.clients, d); err != nil {
				return err
			}
		}
		return measureReadsDuringCreates(ctx, b, s, d, job, plain.address)
	})
	if err := errors.Join(err, s.client.Abort(ctx, running)); err != nil {
		return err
	}

	job = s.url() + "/rest/probe/" + completed.ID
	return withPlain(b, job, func(plain *server) error {
		return compareReads(ctx, b, "read a completed job, 64 clients", s, plain, job, 64, d)
	})
}

// withPlain calls measure with a plain server that sends the document of a job.
func withPlain(b *bench, job string, measure func(plain *server) error) error {
	_, body, err := fasthttp.Get(nil, job)
	if err != nil {
		return err
	}
	plain, err := b.startPlain(body)
	if err != nil {
		return err
	}
	defer plain.stop()
	return measure(plain)
}

// compareReads reads a job from the server and from a plain one.
func compareReads(
	ctx context.Context, b *bench, figure string, s, plain *server, job string, clients int, d time.Duration,
) error {
	c, fast, plainJob := newCaller(s.address), newCaller(plain.address), plain.url()+"/rest/probe/job"
	ceiling, got, err := measureInTurns(ctx, clients, d, cluster{s},
		func() error { _, err := fast.get(plainJob); return err },
		func() error { _, err := c.get(job); return err })
	if err == nil {
		b.table.addWithCeiling(figure, got.show(), ceiling.show(), got.perSecond/ceiling.perSecond)
	}
	return err
}

// measureReadsDuringCreates measures how long a client waits for a job while 64 others create jobs. Another client
// reads from the plain server at the same time, which shows how long both wait for a core.
func measureReadsDuringCreates(ctx context.Context, b *bench, s *server, d time.Duration, job, plain string) error {
	c := newCaller(s.address)
	read := func(c *caller, url string) func() error {
		return func() error { _, err := c.get(url); return err }
	}
	var got, ceiling loadResult
	var errs [3]error
	var wg sync.WaitGroup
	wg.Go(func() { got, errs[0] = measureLoad(ctx, 1, d, read(newCaller(s.address), job)) })
	wg.Go(func() {
		ceiling, errs[1] = measureLoad(ctx, 1, d, read(newCaller(plain), "http://"+plain+"/rest/probe/job"))
	})
	_, errs[2] = measureLoad(ctx, 64, d, func() error {
		_, err := c.post(s.url()+"/rest/probe", "text=hello")
		return err
	})
	wg.Wait()
	b.table.add(row{figure: "read a running job while 64 clients create jobs", value: got.times.show(),
		ceiling: ceiling.times.show()})
	return errors.Join(errs[:]...)
}
