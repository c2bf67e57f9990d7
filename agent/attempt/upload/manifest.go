package upload

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"path/filepath"
	"slices"

	"golang.org/x/sync/errgroup"

	"consort/agent/attempt/job"
	"consort/agent/attempt/jobdir"
	"consort/shared/failpoint"
	"consort/shared/siteapi"
)

// maxEntryManifest is the greatest size in bytes of a manifest that is stored in the journal entry instead of a file.
const maxEntryManifest = 1 << 10

// Sealed says where the list of the sealed outputs is stored. It is part of the attempt's record.
type Sealed struct {
	Manifest     json.RawMessage `json:"manifest,omitempty"`     // instead of jobdir.ManifestFile, if it is small
	ManifestSize int64           `json:"manifestSize,omitempty"` // in bytes; 0: it was not written yet
}

func Store(dir jobdir.Dir, files []job.Output) (Sealed, error) {
	data, err := json.Marshal(files)
	if err != nil {
		return Sealed{}, fmt.Errorf("encode the manifest: %w", err)
	}
	if len(data) <= maxEntryManifest {
		return Sealed{Manifest: data, ManifestSize: int64(len(data))}, nil
	}

	// The file is not synced. If a power cut damages it, the outputs are sent again.
	if err := dir.Write(dir.OwnFile(jobdir.ManifestFile), data); err != nil {
		return Sealed{}, fmt.Errorf("write the manifest: %w", err)
	}
	return Sealed{ManifestSize: int64(len(data))}, nil
}

// Read is the reverse of Store. It reads no more than the agent has written, because a code may have replaced the file.
func (s Sealed) Read(dir jobdir.Dir) (files []job.Output, err error) {
	if s.Manifest != nil {
		err = json.Unmarshal(s.Manifest, &files)
		return files, err
	}

	f, _, err := dir.Open(dir.OwnFile(jobdir.ManifestFile))
	if err != nil {
		return nil, err
	}
	defer f.Close()
	err = json.NewDecoder(io.LimitReader(f, s.ManifestSize)).Decode(&files)
	return files, err
}

// Previous returns the outputs that were sealed before. If the coordinators do not have them any more, all of them must
// be sent again.
func (s Sealed) Previous(dir jobdir.Dir) (files []job.Output, ok bool) {
	if s.ManifestSize == 0 {
		return nil, false
	}
	files, err := s.Read(dir)
	leadsOut := func(f job.Output) bool { return !filepath.IsLocal(f.LocalPath()) }
	return files, err == nil && !slices.ContainsFunc(files, leadsOut)
}

// Manifest identifies a manifest that was sent, in the last message about the attempt.
type Manifest struct {
	Parts int
	Hash  string
	Home  *siteapi.HomeArchive

	IsWhole      bool // it has all outputs that were found
	IsCheckpoint bool

	search *search // which SearchSecrets continues
	marked int     // lines that have a secret
}

// parallelParts is how many parts of a manifest are sent at a time.
const parallelParts = 8

// SendManifest marks the outputs that contain a secret, and sends their list in parts. onCancel is called if the user has
// ended the job; its error ends the call.
func (u *Uploader) SendManifest(
	ctx context.Context, work string, files []job.Output, onCancel func() error,
) (Manifest, error) {
	files, home := job.CutHomeArchive(files)
	search := u.newSearch(ctx)
	files, marked := search.markSecrets(ctx, work, files)

	all := manifestParts(files)
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(parallelParts)
	for i, part := range all {
		g.Go(func() error {
			answer, err := u.Client.Manifest(ctx, u.Ref(), siteapi.ManifestPart{Part: i, Files: part})
			if err != nil {
				return err
			}
			if answer.Cancel {
				return onCancel()
			}
			failpoint.Here("agent-between-manifest-parts")
			return nil
		})
	}
	if err := g.Wait(); err != nil {
		return Manifest{}, err
	}
	return Manifest{
		Parts: len(all), Hash: siteapi.ManifestHash(all), Home: home, IsWhole: true, search: search, marked: marked,
	}, nil
}

// manifestParts divides a manifest so that each part fits into a command of the coordinators, also with long paths.
func manifestParts(files []job.Output) (parts [][]siteapi.ManifestFile) {
	const perLine = 90  // bytes for hash, size and encoding
	const perState = 20 // for a siteapi.FileState
	size := 0
	for _, f := range files {
		line := perLine + len(f.Output) + len(f.Path) + len(f.ContentType) + len(f.Secret)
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
