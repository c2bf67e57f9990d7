// Package kept looks after the folders of ended attempts at a personal site whose files were not delivered, for example
// after a node failure or over the quota. They stay where they are until the job is deleted or expires.
//
// An empty file in the folder marks it, so this does not depend on the journal.
package kept

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"consort/agent/client"
	"consort/agent/jobfile"
	"consort/shared/failpoint"
	"consort/shared/siteapi"
	"consort/shared/wake"
)

// askGap is the time between two questions to the coordinators, while there are folders.
const askGap = time.Minute

func marker(dir string, allSent bool) string {
	if allSent { // it stays only until the coordinators have said that they store the files
		return filepath.Join(dir, "own", "sent")
	}
	return filepath.Join(dir, "own", "kept")
}

// Folders are the kept folders of a site.
type Folders struct {
	mu    sync.Mutex
	byDir map[string]siteapi.KeptAttempt
	added chan struct{}
}

// New returns an empty set of folders.
func New() *Folders {
	return &Folders{byDir: map[string]siteapi.KeptAttempt{}, added: make(chan struct{}, 1)}
}

// Keep marks the folder of an attempt.
func (k *Folders) Keep(dir string, ref siteapi.AttemptRef, allSent bool) error {
	f, err := jobfile.Create(dir, marker(dir, allSent), 0o600)
	if err == nil {
		err = f.Close()
	}
	if k.Find(dir, ref) {
		return nil
	}
	return err
}

// Find reports whether the folder of an attempt is marked, and then looks after it.
func (k *Folders) Find(dir string, ref siteapi.AttemptRef) bool {
	for _, allSent := range []bool{false, true} {
		if info, err := os.Lstat(marker(dir, allSent)); err == nil {
			k.add(dir, siteapi.KeptAttempt{AttemptRef: ref, AllSent: allSent, Since: info.ModTime()})
			return true
		}
	}
	return false
}

func (k *Folders) add(dir string, a siteapi.KeptAttempt) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.byDir[dir] = a
	wake.Up(k.added)
}

// Run removes the folders that the coordinators release, until ctx ends.
func (k *Folders) Run(ctx context.Context, c *client.Client, logger *slog.Logger) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-k.added:
		case <-time.After(failpoint.Shorten(askGap)):
		}

		k.mu.Lock()
		dirs := slices.Sorted(maps.Keys(k.byDir))
		k.mu.Unlock()
		for some := range slices.Chunk(dirs, siteapi.MaxKept) {
			if err := k.removeReleased(ctx, c, some); err != nil && ctx.Err() == nil {
				logger.Warn("cannot remove the undelivered files that the site has kept for ended jobs", "error", err)
			}
		}
	}
}

func (k *Folders) removeReleased(ctx context.Context, c *client.Client, dirs []string) error {
	var request siteapi.KeptRequest
	k.mu.Lock()
	for _, dir := range dirs {
		request.Attempts = append(request.Attempts, k.byDir[dir])
	}
	k.mu.Unlock()

	answer, err := c.Kept(ctx, request)
	if err != nil {
		return err
	}

	var errs []error
	for i, a := range request.Attempts {
		if slices.Contains(answer.Remove, a.AttemptRef) {
			errs = append(errs, k.remove(dirs[i]))
		}
	}
	return errors.Join(errs...)
}

func (k *Folders) remove(dir string) error {
	if err := jobfile.RemoveAll(dir, dir); err != nil {
		return err
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	delete(k.byDir, dir)
	return nil
}
