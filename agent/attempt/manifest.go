package attempt

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"path/filepath"
	"slices"

	"golang.org/x/sync/errgroup"

	"consort/agent/attempt/jobdir"
	"consort/agent/journal"
	"consort/shared/failpoint"
	"consort/shared/filelist"
	"consort/shared/siteapi"
)

// distinctFiles returns what must be uploaded for the lines of a manifest. A file in a folder can be in two results.
func distinctFiles(lines []sentFile) []sentFile {
	seen := make(map[string]bool, len(lines))
	return slices.DeleteFunc(slices.Clone(lines), func(f sentFile) bool {
		if f.Stays {
			return true
		}
		skip := seen[f.Path] || filelist.IsFolder(f.Path)
		seen[f.Path] = true
		return skip
	})
}

// withHashes returns the lines of the folders and of the files that are sealed or stay.
func withHashes(lines []sentFile, sealed []siteapi.ManifestFile) []sentFile {
	byPath := make(map[string]*siteapi.ManifestFile, len(sealed))
	for i := range sealed {
		byPath[sealed[i].Path] = &sealed[i]
	}
	complete := make([]sentFile, 0, len(lines))
	for _, line := range lines {
		if f := byPath[line.Path]; f != nil && !line.Stays {
			line.SHA256, line.Size, line.Proof = f.SHA256, f.Size, f.Proof
		} else if !filelist.IsFolder(line.Path) && !line.Stays {
			continue
		}
		complete = append(complete, line)
	}
	return complete
}

// maxEntryManifest is the greatest size in bytes of a manifest that is stored in the journal entry instead of a file.
const maxEntryManifest = 1 << 10

// saveSealed stores the manifest, and moves to the stage Sealed.
func (a *Attempt) saveSealed(files []sentFile, logs []siteapi.Log) error {
	data, err := json.Marshal(files)
	if err != nil {
		return fmt.Errorf("encode the manifest: %w", err)
	}
	inEntry := data
	if len(data) > maxEntryManifest {
		// The file is not synced. If a power cut damages it, the outputs are sent again.
		if err := a.Dir.Write(a.Dir.OwnFile(jobdir.ManifestFile), data); err != nil {
			return fmt.Errorf("write the manifest: %w", err)
		}
		inEntry = nil
	}
	return a.save(journal.Sealed, a.rt.Journal.PutUnsynced,
		func(d *entryData) { d.Facts.Logs, d.Manifest, d.ManifestSize = logs, inEntry, int64(len(data)) })
}

// previousOutputs returns the outputs that were sealed before. If the coordinators do not have them any more, all of
// them must be sent again.
func (a *Attempt) previousOutputs() (outputs []sentFile, ok bool) {
	if a.manifestSize() == 0 {
		return nil, false
	}
	files, err := a.readManifest()
	leadsOut := func(f sentFile) bool { return !filepath.IsLocal(f.localPath()) }
	return files, err == nil && !slices.ContainsFunc(files, leadsOut)
}

func (a *Attempt) manifestSize() int64 {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.data.ManifestSize
}

// readManifest returns the outputs that were sealed before. It reads no more than the agent has written, because a code
// may have replaced the file.
func (a *Attempt) readManifest() (files []sentFile, err error) {
	a.mu.Lock()
	inEntry := a.data.Manifest
	a.mu.Unlock()
	if inEntry != nil {
		err = json.Unmarshal(inEntry, &files)
		return files, err
	}

	f, _, err := a.Dir.Open(a.Dir.OwnFile(jobdir.ManifestFile))
	if err != nil {
		return nil, err
	}
	defer f.Close()
	err = json.NewDecoder(io.LimitReader(f, a.manifestSize())).Decode(&files)
	return files, err
}

// sendManifestThenCommit sends the manifest and prepares the commit. Until the commit, users do not see the outputs.
func (a *Attempt) sendManifestThenCommit(ctx context.Context) error {
	files, err := a.readManifest()
	if err != nil {
		a.Logger.Warn("cannot read the manifest (the list of the job's output files); sending the outputs again", "error", err)
		return a.save(journal.Uploading, a.rt.Journal.PutUnsynced, nil)
	}
	sent, err := a.sendManifest(ctx, files)
	if err != nil {
		return err
	}
	return a.prepareCommit(ctx, sent)
}

// manifest identifies a manifest that was sent, in the last message about the attempt.
type manifest struct {
	parts int
	hash  string
	home  *siteapi.HomeArchive

	isWhole      bool // it has all outputs that were found
	isCheckpoint bool
}

// parallelParts is how many parts of a manifest are sent at a time.
const parallelParts = 8

// sendManifest sends the list of outputs in parts.
func (a *Attempt) sendManifest(ctx context.Context, files []sentFile) (manifest, error) {
	files, home := cutHomeArchive(files)
	all := manifestParts(files)
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(parallelParts)
	for i, part := range all {
		g.Go(func() error {
			answer, err := a.rt.Client.Manifest(ctx, a.Ref(), siteapi.ManifestPart{Part: i, Files: part})
			if err != nil {
				return err
			}
			if answer.Cancel && a.stage() != journal.Cancelling {
				a.Cancel()
				return errEndRequested
			}
			failpoint.Here("agent-between-manifest-parts")
			return nil
		})
	}
	if err := g.Wait(); err != nil {
		return manifest{}, err
	}
	return manifest{parts: len(all), hash: siteapi.ManifestHash(all), home: home, isWhole: true}, nil
}

// manifestParts divides a manifest so that each part fits into a command of the coordinators, also with long paths.
func manifestParts(files []sentFile) (parts [][]siteapi.ManifestFile) {
	const perLine = 90  // bytes for hash, size and encoding
	const perState = 20 // for a siteapi.FileState
	size := 0
	for _, f := range files {
		line := perLine + len(f.Output) + len(f.Path) + len(f.ContentType)
		if f.FileState != (siteapi.FileState{}) {
			line += perState
		}
		if len(parts) == 0 || len(parts[len(parts)-1]) == siteapi.MaxManifestPart || size+line > siteapi.MaxManifestBytes {
			parts, size = append(parts, nil), 0
		}
		parts[len(parts)-1], size = append(parts[len(parts)-1], f.ManifestFile), size+line
	}
	return parts
}
