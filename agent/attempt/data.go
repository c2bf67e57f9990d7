package attempt

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/sync/errgroup"

	"consort/agent/attempt/job"
	"consort/agent/jobfile"
	"consort/agent/policy"
	"consort/agent/staging"
	"consort/shared/definition"
	"consort/shared/prov"
	"consort/shared/siteapi"
)

// openData opens an input in a data folder of the site. The file is nil if the input must be fetched.
func (a *Attempt) openData(in *input) (f *os.File, folder string, err error) {
	path, name, found := policy.FindData(in.permission.Data, in.URL)
	if !found {
		return nil, "", nil
	}
	root, err := staging.OpenDataFolder(path, a.rt.Private)
	if err == nil {
		defer root.Close()
		if f, err = staging.OpenData(root, name); err == nil {
			return f, root.Name(), nil
		}
	}

	a.Logger.Warn("cannot use a file in a data directory", "folder", path, "name", name, "error", err)
	if u, err := siteapi.ParseURL(in.URL); err == nil && siteapi.URLAllowed(in.permission.URLs, u) {
		return nil, "", nil
	}
	problem := "cannot use its data directory for"
	if errors.Is(err, staging.ErrNoData) {
		problem = "has no local copy of"
	}
	// Another site may have the file, or may fetch it.
	return nil, "", job.FailInputf(definition.ClassSiteTransient, "input %s: site %s %s %s, and is not allowed to "+
		"download it",
		in.Name, a.rt.Site, problem, prov.PublicURL(in.URL))
}

// placeData gives the job a file of a data folder.
func (a *Attempt) placeData(ctx context.Context, in *input, f *os.File, folder string) error {
	info, err := f.Stat()
	if err != nil {
		return job.PreparationFailure(err)
	}
	if most := int64(in.def.MaxSize); most > 0 && info.Size() > most {
		return job.FailInputf(definition.ClassUser, "input %s: the file has %d bytes; the limit is %d", in.Name, info.Size(), most)
	}

	in.transfer.SHA256, in.transfer.Bytes, err = a.rt.Cache.HashData(ctx, f)
	if err != nil {
		return placeFailure(ctx, in, err)
	}
	in.transfer.Protocol, in.transfer.End = "file", now()

	switch {
	case in.def.Unpack:
		err = a.unpackInput(ctx, in, f)
	case in.def.Writable, !a.rt.Sandboxed && (staging.CanChange(f.Name()) || staging.CanChange(filepath.Dir(f.Name()))):
		// Through a link, a code that updates its input would change the site's file.
		err = a.copyInput(in, func(dst *os.File) error { return staging.CopyVerified(ctx, dst, f, in.transfer.SHA256) })
	default:
		in.dataFolder, in.dataFile = folder, f.Name()
		err = jobfile.Link(string(a.Dir), in.path, f.Name())
	}
	return placeFailure(ctx, in, err)
}

// readOnlyFolders returns the folders that a sandbox protects: the linked ones, and all others of the policy. A path
// of the policy that has links is returned too, so that no job can replace these links.
func (a *Attempt) readOnlyFolders(linked []string, site *job.Permission) []string {
	if !a.rt.Sandboxed {
		return linked
	}
	all := slices.Clone(linked)
	for _, path := range site.ReadOnly {
		if root, err := staging.OpenDataFolder(path, a.rt.Private); err == nil {
			all = append(all, slices.Compact([]string{root.Name(), path})...)
			root.Close()
		}
	}
	return all
}

// maxKeptResults is how many outputs of one attempt are put into the cache.
const maxKeptResults = 1000

// sendAndKeep is sendOutputs with keepResults at the same time, so that the line is not idle during the copy.
func (a *Attempt) sendAndKeep(ctx context.Context, lines []sentFile) ([]sentFile, error) {
	g, ctx := errgroup.WithContext(ctx)
	files := distinctFiles(lines)
	g.Go(func() error {
		a.keepResults(ctx, files)
		return nil
	})
	g.Go(func() (err error) {
		lines, err = a.sendOutputs(ctx, lines)
		return err
	})
	err := g.Wait()
	return lines, err
}

// keepResults copies outputs to the cache, for jobs that have them as inputs. It is called before the commit, because
// such a job can arrive right after it. The attempt does not depend on its success.
func (a *Attempt) keepResults(ctx context.Context, files []sentFile) {
	room := a.rt.Cache.RoomForResults()
	for _, m := range files[:min(len(files), maxKeptResults)] {
		if m.Size > room || isHomeArchive(m) {
			continue
		}
		room -= m.Size
		f, _, err := a.Dir.Open(filepath.Join(a.work(), m.localPath()))
		if err == nil {
			err = errors.Join(a.rt.Cache.Keep(ctx, m.SHA256, m.Size, f), f.Close())
		}
		if err != nil {
			a.Logger.Info("cannot keep the outputs in the cache; a later job that needs them must download them", "error", err)
			return
		}
	}
}
