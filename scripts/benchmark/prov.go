package main

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"math/rand/v2"
	"path/filepath"
	"time"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/jobs"
	"consort/coordinator/provenance"
	"consort/coordinator/state"
	"consort/shared/ids"
)

const (
	chainLength = 31 // jobs; each uses a result of the previous one
	ownResults  = 4  // of each job; with its upload, a job adds five entities
)

// measureProvenance measures lineage queries in a state with two million files: chains of jobs, half of which also used
// one common dataset.
func measureProvenance(ctx context.Context, b *bench) error {
	dir, err := b.scratch("prov")
	if err != nil {
		return err
	}
	jobs := choose(b.quick, 20_000, 400_000) / chainLength * chainLength
	l, err := openStateWriter(filepath.Join(dir, "state"))
	if err != nil {
		return err
	}
	begin := time.Now()
	if err := l.addChains(ctx, jobs); err != nil {
		return errors.Join(err, l.store.Close())
	}
	took := time.Since(begin)
	entities := jobs * (ownResults + 1)
	b.table.addFigure(fmt.Sprintf("loading %s entities of %s jobs", count(entities), count(jobs)),
		fmt.Sprintf("%s entities, %s jobs", rate(float64(entities)/took.Seconds()), rate(float64(jobs)/took.Seconds())))
	if err := l.store.Close(); err != nil {
		return err
	}
	size, err := sizeOf(dir)
	if err != nil {
		return err
	}
	b.table.addFigure("the state on disk, whole, per job", fmt.Sprintf("%s, %d bytes", mib(size), size/int64(jobs)))
	if l.store, err = state.Open(state.Config{Dir: filepath.Join(dir, "state"), Logger: l.log}); err != nil {
		return err
	}
	if err := errors.Join(waitUntilIdle(ctx, ownCPU), l.measureQueries(ctx, b), l.store.Close()); err != nil {
		return err
	}
	return measureRecording(ctx, b, took/time.Duration(jobs))
}

// measureRecording computes the share of provenance in the time of a job. The state needs more than provenance, so the
// result is an upper limit.
func measureRecording(ctx context.Context, b *bench, kept time.Duration) error {
	s, err := b.startManySlots("recording")
	if err != nil {
		return err
	}
	jobs := choose(b.quick, 200, 1000)
	took, err := runJobs(ctx, s, jobs)
	if err == nil {
		share := float64(kept) / float64(took/time.Duration(jobs))
		b.table.add(row{
			figure: "recording provenance, of the time to complete a job, at most",
			value:  fmt.Sprintf("%.1f %% (%s of %s)", 100*share, ms(kept), ms(took/time.Duration(jobs))),
		})
	}
	return errors.Join(err, s.stop())
}

func sizeOf(dir string) (total int64, err error) {
	err = filepath.WalkDir(dir, func(_ string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		info, err := d.Info()
		if err == nil {
			total += info.Size()
		}
		return err
	})
	return total, err
}

// stateWriter applies commands to a state in batches, as Raft does, but without Raft.
type stateWriter struct {
	store  *state.Store
	log    *slog.Logger
	index  uint64
	batch  []state.Entry
	digest string
	common string   // job whose result half of the jobs use
	first  []string // first job of each chain
	last   []string // last job of each chain
}

// WaitRead implements provenance.Config.Log. There is nothing to wait for.
func (l *stateWriter) WaitRead(context.Context) error { return nil }

// Propose implements provenance.Config.Log. The measured queries change nothing.
func (l *stateWriter) Propose(context.Context, *command.Command) (*command.Result, error) {
	return nil, errors.New("the state is read-only")
}

func openStateWriter(dir string) (*stateWriter, error) {
	l := &stateWriter{log: slog.New(slog.DiscardHandler), digest: hashOf("definition")}
	var err error
	if l.store, err = state.Open(state.Config{Dir: dir, Logger: l.log}); err != nil {
		return nil, err
	}

	token, key := sha256.Sum256([]byte("token")), sha256.Sum256([]byte("key"))
	for _, c := range []*command.Command{
		{Body: &command.Command_CreateCluster{CreateCluster: &command.CreateCluster{ClusterId: "bench",
			Authority: "https://bench.consort.invalid"}}},
		{Body: &command.Command_PublishDefinition{PublishDefinition: &command.PublishDefinition{Name: "probe", Version: "1",
			Digest: l.digest,
			Files:  []*command.BundleFile{{Path: "definition.toml", Sha256: l.digest, Size: 1}}}}},
		{Body: &command.Command_AddSite{AddSite: &command.AddSite{Name: "bench", TokenSha256: token[:], LifeSeconds: 3600}}},
		{Body: &command.Command_EnrolSite{EnrolSite: &command.EnrolSite{TokenSha256: token[:], PublicKey: key[:]}}},
	} {
		if err := l.add(c); err != nil {
			return nil, errors.Join(err, l.store.Close())
		}
	}
	return l, nil
}

func hashOf(text string) string {
	sum := sha256.Sum256([]byte(text))
	return hex.EncodeToString(sum[:])
}

// batchSize is the number of commands in one transaction, as in a coordinator under load.
const batchSize = 256

func (l *stateWriter) add(c *command.Command) error {
	l.index++
	c.TimeUs = int64(l.index)
	data, err := command.Encode(c)
	if err != nil {
		return err
	}
	l.batch = append(l.batch, state.Entry{Index: l.index, Term: 1, Data: data})
	if len(l.batch) < batchSize {
		return nil
	}
	return l.flush()
}

func (l *stateWriter) flush() error {
	results, err := l.store.ApplyBatch(l.batch)
	if err != nil {
		return err
	}
	for _, r := range results {
		if r := r.(*command.Result); r.Code != command.Result_OK {
			return fmt.Errorf("%s: %s", r.Code, r.Message)
		}
	}
	l.batch = l.batch[:0]
	return nil
}

// addChains creates the jobs of all chains.
func (l *stateWriter) addChains(ctx context.Context, jobs int) error {
	var err error
	if l.common, err = l.addJob("", false); err != nil {
		return err
	}

	previous := ""
	for i := range jobs {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if i%chainLength == 0 {
			previous = ""
		}
		if previous, err = l.addJob(previous, i%2 == 0); err != nil {
			return err
		}
		switch i % chainLength {
		case 0:
			l.first = append(l.first, previous)
		case chainLength - 1:
			l.last = append(l.last, previous)
		}
	}
	return l.flush()
}

// addJob creates one job and completes it.
func (l *stateWriter) addJob(previous string, useCommon bool) (string, error) {
	id := ids.NewJob(time.Now())
	create := &command.CreateJob{
		Id: id, Owner: fmt.Sprint("user", l.index%50), Run: true, Retry: &command.Retry{},
		Definition: "probe", Version: "1", Digest: l.digest,
		Parameters: []*command.Parameter{{Name: "text", Values: []string{"hello"}},
			{Name: "number", Values: []string{fmt.Sprint(l.index % 1000)}}},
		Inputs: []*command.Input{{Name: "mask", Source: command.Input_UPLOAD, Upload: ids.NewUpload(time.Now()),
			Sha256: hashOf("upload" + id), Size: 1 << 20, FileName: "mask.fits"}},
	}
	use := func(role, job string) {
		create.Inputs = append(create.Inputs,
			&command.Input{Name: role, Source: command.Input_JOB, FromJob: job, FromResult: "result0",
				Sha256: hashOf(job + "0"), Size: 1 << 20, FileName: "result.fits"})
	}
	if previous != "" {
		use("data", previous)
	}
	if useCommon {
		use("reference", l.common)
	}

	commit := &command.Commit{Job: id, Epoch: 1, Site: "bench", Manifest: &command.Manifest{Parts: 1}, Facts: facts(id)}
	var files []*command.File
	for n := range ownResults {
		name := fmt.Sprint("result", n)
		sha := hashOf(id + fmt.Sprint(n))
		files = append(files, &command.File{Output: name, Path: name + ".fits", Sha256: sha, Size: 1 << 20,
			ContentType: "application/fits"})
		commit.Manifest.Outputs = append(commit.Manifest.Outputs,
			&command.Output{Id: name, FileName: name + ".fits", Sha256: sha, Size: 1 << 20, ContentType: "application/fits"})
	}

	commit.Manifest.Hash = command.ManifestHash([][]byte{command.PartHash(files)})

	for _, c := range []*command.Command{
		{Principal: create.Owner, Body: &command.Command_CreateJob{CreateJob: create}},
		{Body: &command.Command_GrantLeases{GrantLeases: &command.GrantLeases{
			Site: "bench", Leases: []*command.Lease{{Job: id, Epoch: 1}},
		}}},
		{Body: &command.Command_StageManifest{StageManifest: &command.StageManifest{Job: id, Epoch: 1, Site: "bench",
			Files: files}}},
		{Body: &command.Command_Commit{Commit: commit}},
	} {
		if err := l.add(c); err != nil {
			return "", err
		}
	}
	return id, nil
}

func facts(id string) *command.Facts {
	code := int32(0)
	return &command.Facts{
		BatchSystem: "slurm", BatchId: id[20:], Node: "node17", AgentVersion: "1.0.0", ExitCode: &code,
		Logs: []*command.LogFile{{Name: "stdout", Sha256: hashOf("stdout" + id), Size: 100, FullSize: 100}},
	}
}

// queryCount is the number of times that each query runs.
const queryCount = 2000

// measureQueries measures lineage queries.
func (l *stateWriter) measureQueries(ctx context.Context, b *bench) error {
	guard := auth.New(auth.Config{}, l.store.Accounts())
	s := provenance.New(provenance.Config{
		Jobs: jobs.New(jobs.Config{Log: l, State: l.store, Guard: guard}),
		Log:  l, State: l.store, Guard: guard, Secret: []byte("bench"),
	})
	p := auth.Principal{Name: "bench", Unrestricted: true}
	chain := func(direction provenance.Direction, from []string) func() error {
		return func() error {
			found, err := s.Lineage(ctx, p,
				provenance.LineageQuery{ID: from[rand.N(len(from))], Direction: direction, Depth: provenance.All})
			if err == nil && len(found.Nodes) < 2*chainLength {
				err = fmt.Errorf("a chain of %d nodes", len(found.Nodes))
			}
			return err
		}
	}

	common, cursor := "ent:"+l.common+".r.result0", ""
	for _, q := range []struct {
		figure string
		run    func() error
	}{
		{"ancestors of a chain of 31 jobs", chain(provenance.Back, l.last)},
		{"descendants of a chain of 31 jobs", chain(provenance.Forth, l.first)},
		{"100 of the users of the dataset", func() error {
			page, err := s.JobsUsing(ctx, p, common, cursor, 100)
			if err == nil {
				cursor = page.Next // read all pages in turn
			}
			return err
		}},
		{"a file by its hash", func() error {
			_, err := s.FilesWithContent(ctx, p, hashOf(l.last[rand.N(len(l.last))]+"0"), "", 10)
			return err
		}},
	} {
		var took times
		for range queryCount {
			begin := time.Now()
			if err := q.run(); err != nil {
				return fmt.Errorf("%s: %w", q.figure, err)
			}
			took = append(took, time.Since(begin))
		}
		b.table.addFigure(q.figure, took.show())
	}
	return nil
}
