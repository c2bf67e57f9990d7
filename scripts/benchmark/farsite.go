package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sync/errgroup"

	"consort/agent"
	"consort/coordinator/auth"
	"consort/shared/definition"
	"consort/shared/retry"
	"consort/shared/testenv/relay"
	"consort/shared/userapi"
	"consort/shared/uws"
)

const (
	farBandwidth = 50_000_000 // bytes a second
	farCodes     = "scripts/benchmark/testdata"
)

// farSite is a coordinator and an agent with a long line between them.
type farSite struct {
	*server
	agent *process
	line  *relay.Line
}

// cargo is the files of a job.
type cargo struct {
	name             string
	n, size, folders int
}

// withFarSite calls use while a new site runs.
func (b *bench) withFarSite(ctx context.Context, roundTrip time.Duration, use func(*farSite) error) error {
	f := &farSite{line: relay.New(roundTrip, farBandwidth)}
	defer f.line.Close()
	dir, dirErr := b.scratch("far")
	defer os.RemoveAll(dir)
	codes, codesErr := filepath.Abs(farCodes)
	sftp, err := sftpBehind(f.line)
	if err := errors.Join(dirErr, codesErr, err); err != nil {
		return err
	}
	f.server, err = b.coordinator(dir, auth.HashToken(operator), append(sftp, "definitions = ['"+codes+"']")...)
	if err != nil {
		return err
	}
	if err = f.startAgent(ctx, b); err == nil {
		err = errors.Join(use(f), f.agent.stop())
	}
	return errors.Join(err, f.stop())
}

// sftpBehind returns the settings of a coordinator whose SFTP server sites reach through a line.
func sftpBehind(line *relay.Line) ([]string, error) {
	port, err := freePort()
	if err != nil {
		return nil, err
	}
	public, err := line.To("127.0.0.1:" + port)
	return []string{"sftp = '127.0.0.1:" + port + "'", "public_sftp = '" + public + "'"}, err
}

func (f *farSite) startAgent(ctx context.Context, b *bench) (err error) {
	fromAfar := *f.server
	if fromAfar.address, err = f.line.To(f.address); err != nil {
		return err
	}
	file, err := enrolSite(ctx, &fromAfar, "", agent.Batch{Slots: 32, Cores: 32})
	if err != nil {
		return err
	}
	const policy = "format = 1\nstay.max_size = '20 GiB'\nallow = [{ definition = 'far', version = ['*'] }]\n"
	if err := os.WriteFile(filepath.Join(filepath.Dir(file), "policy.toml"), []byte(policy), 0o600); err != nil {
		return err
	}
	f.agent, err = b.start(filepath.Dir(file), nil, "consort-agent", "run", "--config", file)
	return err
}

func (f *farSite) write(ctx context.Context, into string, c cargo) (userapi.Ref, error) {
	return f.submit(ctx, "far", false,
		"into="+into, fmt.Sprint("n=", c.n), fmt.Sprint("size=", c.size), fmt.Sprint("folders=", c.folders))
}

// stage waits for the end of a job, and returns how long a stage of one of its attempts took.
func (f *farSite) stage(ctx context.Context, ref userapi.Ref, attempt int, name string) (time.Duration, error) {
	if err := f.waitCompleted(ctx, ref); err != nil {
		return 0, err
	}
	job, err := f.client.Job(ctx, ref.ID)
	if err != nil {
		return 0, err
	}
	for _, stage := range job.Attempts[attempt].Stages {
		if stage.Name == name {
			return stage.To.Sub(stage.From), nil
		}
	}
	return 0, fmt.Errorf("job %s has no stage %s", ref.ID, name)
}

func (f *farSite) waitUntil(ctx context.Context, ref userapi.Ref, is func(*userapi.Job) bool) error {
	for {
		job, err := f.client.Job(ctx, ref.ID)
		if err != nil || is(job) {
			return err
		}
		if uws.Phase(job.Phase).Settled() {
			return fmt.Errorf("job %s is %s too early: %s", job.ID, job.Phase, job.Reason)
		}
		_ = retry.Sleep(ctx, 200*time.Millisecond) // the next request reports the end of ctx
	}
}

// emptyCache makes the site fetch what it has just sent.
func (f *farSite) emptyCache() error {
	dir := filepath.Join(f.dir, "site", "state", "cache", "sha256")
	return errors.Join(os.RemoveAll(dir), os.Mkdir(dir, 0o700))
}

func (f *farSite) sendResult(ctx context.Context, c cargo) (job userapi.Ref, took time.Duration, err error) {
	if job, err = f.write(ctx, "sent", c); err == nil {
		took, err = f.stage(ctx, job, 0, "upload")
	}
	return job, took, err
}

// resultAndInput sends files as a result, and fetches them as the input of another job.
func (f *farSite) resultAndInput(ctx context.Context, c cargo) (up, down time.Duration, err error) {
	job, up, err := f.sendResult(ctx, c)
	if err := errors.Join(err, f.emptyCache()); err != nil {
		return 0, 0, err
	}
	if job, err = f.submit(ctx, "far", false, "data=consort:"+job.ID+"/sent"); err == nil {
		down, err = f.stage(ctx, job, 0, "staging")
	}
	return up, down, err
}

// checkpoint sends files as a checkpoint, and fetches them for the next part.
func (f *farSite) checkpoint(ctx context.Context, c cargo) (up, down time.Duration, err error) {
	c.n = min(c.n, definition.MaxCheckpointFiles-1) // their folder counts too
	job, err := f.write(ctx, "saved", c)
	if err != nil {
		return 0, 0, err
	}
	err = errors.Join(f.waitExecuting(ctx, job), f.drain(ctx, true),
		f.waitUntil(ctx, job, func(j *userapi.Job) bool { return !j.Attempts[0].Closed.IsZero() }),
		f.emptyCache(), f.drain(ctx, false))
	if err == nil {
		up, err = f.stage(ctx, job, 0, "upload")
	}
	if err == nil {
		down, err = f.stage(ctx, job, 1, "staging")
	}
	return up, down, err
}

func (f *farSite) drain(ctx context.Context, drained bool) error {
	return f.client.SetClosed(ctx, userapi.Closed{Kind: "site", Name: "bench", Closed: drained})
}

// keep runs jobs whose results stay at the site.
func (f *farSite) keep(ctx context.Context, n int, c cargo) ([]userapi.Ref, error) {
	jobs := make([]userapi.Ref, n)
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(64)
	for i := range jobs {
		g.Go(func() (err error) {
			if jobs[i], err = f.write(ctx, "kept", c); err != nil {
				return err
			}
			return f.waitCompleted(ctx, jobs[i])
		})
	}
	return jobs, g.Wait()
}

// gather returns the time until the coordinator has the results of new jobs, which have stayed at the site.
func (f *farSite) gather(ctx context.Context, n int, c cargo) (time.Duration, error) {
	jobs, err := f.keep(ctx, n, c)
	if err != nil {
		return 0, err
	}
	begun := time.Now()
	g, ctx := errgroup.WithContext(ctx)
	for _, job := range jobs {
		g.Go(func() error { return f.fetchKept(ctx, job, c.n > 1) })
	}
	err = g.Wait()
	return time.Since(begun), err
}

// fetchKept returns when the download of a result that has stayed begins.
func (f *farSite) fetchKept(ctx context.Context, job userapi.Ref, isFolder bool) error {
	path := choose(isFolder, "/jobs/"+job.ID+"/results.zip", "/rest/far/"+job.ID+"/results/kept")
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, f.url()+path, nil)
	if err != nil {
		return err
	}
	req.Header.Set("Authorization", "Bearer "+operator)
	for {
		resp, err := http.DefaultClient.Do(req)
		if err != nil {
			return err
		}
		resp.Body.Close()
		if resp.StatusCode == http.StatusOK {
			return nil
		}
		if resp.StatusCode != http.StatusServiceUnavailable {
			return fmt.Errorf("%s: %s", path, resp.Status)
		}
	}
}
