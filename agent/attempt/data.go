package attempt

import (
	"context"
	"errors"
	"path/filepath"
	"slices"

	"golang.org/x/sync/errgroup"

	"consort/agent/attempt/job"
	"consort/agent/staging"
)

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
