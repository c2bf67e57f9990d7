package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/crypto/ssh"
	"golang.org/x/sync/errgroup"

	"consort/agent/staging"
	"consort/coordinator/auth"
	"consort/shared/retry"
	"consort/shared/siteapi"
)

const fewSites, crowdSites = 20, 2000

// crowd is a coordinator with simulated sites. Each waits for one job of the code "many", and pushes a file for it.
type crowd struct {
	*server
	file   staging.File
	agents int
	work   *errgroup.Group
}

func measureCrowd(ctx context.Context, b *bench) error {
	dir, err := b.scratch("crowd")
	if err != nil {
		return err
	}
	c := &crowd{file: staging.File{Local: filepath.Join(dir, "plot"), Remote: "plot", Size: 1 << 20}}
	data := make([]byte, c.file.Size)
	_, _ = rand.Read(data)
	if err := os.WriteFile(c.file.Local, data, 0o600); err != nil {
		return err
	}
	if c.server, err = b.coordinator(dir, auth.HashToken(operator)); err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	c.work = new(errgroup.Group)
	for _, step := range []func(context.Context, *bench) error{c.measureReads, c.measureQuiet, c.measurePushes} {
		if err == nil {
			err = step(ctx, b)
		}
	}
	return errors.Join(err, c.stop())
}

func (c *crowd) grow(ctx context.Context, sites int) error {
	for ; c.agents < sites; c.agents++ {
		a, err := c.addAgent(ctx, fmt.Sprint("site-", c.agents))
		if err != nil {
			return err
		}
		a.only = "many"
		c.work.Go(func() error { return a.pushOnce(ctx, c.file) })
	}
	return retry.Sleep(ctx, 6*time.Second) // until reasons know of all sites
}

// measureReads reads jobs that no site accepts, so that the answer of each site counts.
func (c *crowd) measureReads(ctx context.Context, b *bench) error {
	job, err := c.submit(ctx, "probe", false)
	if err := errors.Join(err, c.fillQueue(ctx, 49)); err != nil {
		return err
	}
	reader := newCaller(c.address)
	reader.token = operator
	paths := []string{"/api/v1/jobs", "/jobs", "/api/v1/jobs/ID", "/rest/probe/ID", "/jobs/ID"}
	few := map[string]time.Duration{}
	for _, sites := range []int{fewSites, crowdSites} {
		if err := c.grow(ctx, sites); err != nil {
			return err
		}
		for _, path := range paths {
			load, err := measureLoad(ctx, 1, choose(b.quick, 2*time.Second, 6*time.Second), func() error {
				_, err := reader.get(c.url() + strings.Replace(path, "ID", job.ID, 1))
				return err
			})
			if err != nil {
				return err
			}
			if mean := time.Duration(float64(time.Second) / load.perSecond); sites == fewSites {
				few[path] = mean
			} else {
				addMultiple(&b.table, "waiting jobs, 2,000 sites online; against 20: "+path, mean, few[path], ms)
			}
		}
	}
	return nil
}

func (c *crowd) measureQuiet(ctx context.Context, b *bench) error {
	const quiet = 25 * time.Second // longer than a poll
	before, err := c.client.Cluster(ctx)
	if err := errors.Join(err, retry.Sleep(ctx, quiet)); err != nil {
		return err
	}
	after, err := c.client.Cluster(ctx)
	if err == nil {
		b.table.addFigure("entries in the log, 2,000 idle sites for "+ms(quiet),
			fmt.Sprint(after.Nodes[0].Applied-before.Nodes[0].Applied))
	}
	return err
}

func (c *crowd) measurePushes(ctx context.Context, b *bench) error {
	begun := time.Now()
	for range crowdSites {
		c.work.Go(func() error {
			_, err := c.submit(ctx, "many", false)
			return err
		})
	}
	if err := c.work.Wait(); err != nil {
		return err
	}
	b.table.addFigure("2,000 sites push 1 MiB at once, until all have sealed it", ms(time.Since(begun)))
	b.table.addFigure("its coordinator's peak memory", field(fmt.Sprintf("/proc/%d/status", c.cmd.Process.Pid), "VmHWM"))
	return nil
}

// pushOnce takes a job and sends a file with the agent's uploader, which keeps its connection until ctx ends.
func (a *simulatedAgent) pushOnce(ctx context.Context, file staging.File) error {
	hostKey, _, _, _, keyErr := ssh.ParseAuthorizedKey([]byte(a.site.SFTP[0].HostKey))
	signer, err := ssh.NewSignerFromKey(a.key)
	if err := errors.Join(keyErr, err, a.takeJobs(ctx, 1)); err != nil {
		return err
	}
	uploader, err := staging.NewUploader(staging.Config{
		Addr: a.site.SFTP[0].Address, Site: a.site.Site, Signer: signer, HostKey: hostKey, Logger: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		return err
	}
	context.AfterFunc(ctx, uploader.Close)

	ref := siteapi.AttemptRef{Job: a.journal[0].Job, Epoch: a.journal[0].Epoch}
	sent, err := uploader.Push(ctx, staging.Upload{Job: ref.Job, Epoch: ref.Epoch, Files: []staging.File{file}})
	if err != nil {
		return err
	}
	answer, err := a.client.Seal(ctx, ref, "", []siteapi.File{{Path: file.Remote, SHA256: sent[0].SHA256, Size: file.Size}})
	if len(answer.Bad) > 0 {
		return fmt.Errorf("site %s: %+v", a.site.Site, answer.Bad)
	}
	return err
}
