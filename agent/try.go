package agent

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"time"

	"consort/agent/attempt/job"
	"consort/agent/attempt/trial"
	"consort/agent/attempt/workspace"
	"consort/agent/disk"
	"consort/agent/policy"
	"consort/agent/staging"
	"consort/shared/definition"
	"consort/shared/filelist"
	"consort/shared/ids"
	"consort/shared/packages"
	"consort/shared/prov"
	"consort/shared/siteapi"
)

// tryAuthority begins the IRI of a job that has no provenance, so that its code finds the variable all the same.
const tryAuthority = "https://try.consort.invalid"

// TryJob is a job that an author runs on this machine, without coordinators.
type TryJob struct {
	Dir    string // absolute path of an empty folder, in which the files of the job stay
	Bundle *definition.Bundle
	Values map[string][]string // parameters, resources, and URLs of inputs, as users send them
	Files  []TryFile
	Policy *policy.Policy // gives environment, software and allowed URLs; its rules are not used
	Log    io.Writer      // gets what the code prints

	RunLimit time.Duration // 0: the default of the definition

	// OpenPackage is called for each package, at the same time, unless the folder of Policy.Packages has the environment.
	OpenPackage func(packages.Package) (*os.File, error)
}

// TryFile is a file for an input.
type TryFile struct {
	Input, Name string
	Content     *io.SectionReader
	Folder      bool // Content is a tar file with the content of a folder
}

// Try runs a job as a site with the batch system local does, but without a sandbox: the code is the caller's own. See
// trial.Try for the results.
func Try(ctx context.Context, try TryJob) (_ *trial.Tried, err error) {
	state := filepath.Join(try.Dir, "state")
	opened := closers{func() error { return os.RemoveAll(state) }}
	defer func() { err = errors.Join(err, opened.closeAll()) }()

	cfg := Config{Site: "local", State: state, Work: try.Dir, Batch: Batch{System: systemLocal, Sandbox: SandboxNone}}
	a := &Agent{cfg: cfg.withDefaults()}
	a.logger = a.cfg.Logger

	// A small machine can try a code that asks for a large node.
	resources, _ := try.Bundle.Definition.Resources(try.Values) // try.lease reports wrong ones
	asked := siteapi.Resources(resources)
	a.cfg.Batch.Cores, a.cfg.Batch.MemoryBytes = asked.TotalCores(), max(asked.MemoryBytes, workspace.InstallMemory)
	a.cfg.Batch.MPI = []string{"mpirun", "-n", strconv.Itoa(asked.TotalTasks())}
	if err := a.openAlone(ctx, state, try.Dir, &opened); err != nil {
		return nil, err
	}
	a.rt.Allow = func(d *definition.Definition, _ *siteapi.Lease) (job.Permission, error) {
		permission, err := permissionOf(try.Policy, d)
		permission.Access = try.Policy.AccessOf(d.Name)
		return permission, err
	}

	lease, err := try.lease(a.rt.Cache)
	if err != nil {
		return nil, err
	}
	unlock, err := a.lockEnvironments(ctx, &try)
	if err != nil {
		return nil, err
	}
	defer unlock()
	a.rt.OpenPackage = try.OpenPackage
	return trial.Try(ctx, &a.rt.Services, *lease, try.Log, unlock)
}

// openAlone opens what an attempt needs that has no coordinators and no journal: a cache and the batch system. The
// tracker runs until it is closed, because it must still end the code after ctx.
func (a *Agent) openAlone(ctx context.Context, state, work string, opened *closers) (err error) {
	a.rt = a.newRuntime()
	a.rt.WorkFolder = work
	a.cfg.Batch.Pack = false // a runner would outlive the folder
	a.rt.Cache, err = staging.OpenCache(staging.CacheConfig{
		Dir: filepath.Join(state, "cache"), MaxBytes: math.MaxInt64, KeepsAll: true, Logger: a.logger,
	})
	if err != nil {
		return err
	}
	a.rt.Disk = disk.Unlimited() // no other job needs the room
	if err := a.openBatch(filepath.Join(state, "batch"), opened); err != nil {
		return err
	}
	a.rt.Batch, a.rt.Environments.Batch = a.batch, a.batch

	var tracker sync.WaitGroup
	tracking, stop := context.WithCancel(context.WithoutCancel(ctx))
	tracker.Go(func() { a.batch.Run(tracking) })
	*opened = append(*opened, func() error {
		stop()
		tracker.Wait()
		return nil
	})
	return nil
}

// lease checks the job as the coordinators do, and puts its files into the cache.
func (job *TryJob) lease(cache *staging.Cache) (*siteapi.Lease, error) {
	d := job.Bundle.Definition
	values, wrongValues := d.Check(job.Values, true)
	inputs, wrongInputs := d.CheckInputs(job.references(), true)
	resources, wrongResources := d.Resources(job.Values)
	var problems []error
	for _, p := range slices.Concat(wrongValues, wrongInputs, wrongResources) {
		problems = append(problems, p)
	}
	if len(problems) > 0 {
		return nil, errors.Join(problems...)
	}

	l := &siteapi.Lease{
		Job: ids.NewJob(time.Now()), Epoch: 1, Created: time.Now(), Resources: siteapi.Resources(resources),
		Definition:      siteapi.Definition{Name: d.Name, Version: d.Version, Digest: job.Bundle.Digest},
		RunLimitSeconds: int64(cmp.Or(job.RunLimit, d.Duration.Default.Std()).Seconds()),
	}
	l.IRI = prov.JobIRI(tryAuthority, l.Job)
	for v := range values.All() {
		if !v.Default {
			l.Parameters = append(l.Parameters, siteapi.Parameter{Name: v.Name, Values: v.Values})
		}
	}
	for _, f := range job.Bundle.Files {
		if _, _, err := cache.Add(f.CopyTo); err != nil {
			return nil, err
		}
		l.Definition.Files = append(l.Definition.Files, siteapi.File{Path: f.Path, SHA256: f.SHA256, Size: f.Size})
	}
	for _, in := range inputs {
		for _, ref := range in.References {
			if ref.Kind == definition.FromID {
				ref = definition.Reference{Kind: definition.FromURL, Ref: d.Input(in.Name).URLOf(ref.Ref)}
			}
			ref.Ref = siteapi.FetchURL(ref.Ref, "", "")
			file, err := job.input(cache, in.Name, ref)
			if err != nil {
				return nil, fmt.Errorf("input %s: %w", in.Name, err)
			}
			l.Inputs = append(l.Inputs, file)
		}
	}
	return l, nil
}

// references returns what the job names as files of each input. A file of this machine is named by its index.
func (job *TryJob) references() map[string][]definition.Reference {
	all := map[string][]definition.Reference{}
	for _, name := range slices.Sorted(maps.Keys(job.Values)) {
		if job.Bundle.Definition.Input(name) == nil {
			continue
		}
		for _, text := range job.Values[name] {
			all[name] = append(all[name], job.Bundle.Definition.Input(name).ParseReference(text))
		}
	}
	for i, f := range job.Files {
		ref := definition.Reference{Kind: definition.FromUpload, Ref: strconv.Itoa(i), Size: f.Content.Size()}
		all[f.Input] = append(all[f.Input], ref)
	}
	return all
}

func (job *TryJob) input(cache *staging.Cache, name string, ref definition.Reference) (in siteapi.Input, err error) {
	in.Name = name
	switch ref.Kind {
	case definition.FromURL:
		in.URL, in.FileName = ref.Ref, filepath.Base(ref.Ref)
	case definition.FromUpload:
		i, _ := strconv.Atoi(ref.Ref) // made by references
		in.FileName = job.Files[i].Name
		if job.Files[i].Folder {
			return job.addFolder(cache, in, job.Files[i].Content)
		}
		in.SHA256, in.Size, err = addToCache(cache, job.Files[i].Content)
	default:
		err = fmt.Errorf("%.100q needs a server to look it up; give a file or a URL instead", ref.Ref)
	}
	return in, err
}

// addFolder puts the files of a folder and their list into the cache, and completes the input.
func (job *TryJob) addFolder(cache *staging.Cache, in siteapi.Input, archive io.Reader) (siteapi.Input, error) {
	d := job.Bundle.Definition
	if problem := d.FolderProblem(d.Input(in.Name)); problem != "" {
		return in, fmt.Errorf("%s is a folder, and %s", in.FileName, problem)
	}
	store := func(e *filelist.Entry, r io.Reader) (err error) {
		e.SHA256, _, err = addToCache(cache, r)
		return err
	}
	list, err := filelist.ReadTar(context.Background(), archive, in.FileName, store, func() error { return nil })
	if err == nil {
		in.Size = list.Size()
		in.SHA256, in.ListSize, err = addToCache(cache, bytes.NewReader(list.Text()))
	}
	return in, err
}

func addToCache(cache *staging.Cache, r io.Reader) (sha string, size int64, err error) {
	return cache.Add(func(w io.Writer) error {
		_, err := io.Copy(w, r)
		return err
	})
}
