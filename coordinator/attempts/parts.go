package attempts

import (
	"context"
	"errors"
	"fmt"
	"time"

	"google.golang.org/protobuf/proto"

	"consort/coordinator/command"
	"consort/coordinator/state"
	"consort/shared/definition"
	"consort/shared/filelist"
	"consort/shared/siteapi"
	"consort/shared/usertext"
)

// stop ends an attempt that was a part of a job with checkpoints. The manifest of the request is its checkpoint.
func (s *Service) stop(ctx context.Context, a Attempt, r siteapi.FailRequest) (siteapi.Answer, error) {
	stop, err := s.readStop(ctx, a, r)
	if err != nil { // if files are missing, the agent sends them again
		return siteapi.Answer{}, err
	}
	return s.end(ctx, a, ending{facts: r.Facts, fragment: r.Fragment},
		func(f *command.Facts, signed *command.Fragment, _ *command.Manifest) proto.Message {
			return &command.FailAttempt{
				Job: a.Job, Epoch: a.Epoch, Site: a.Site, Code: r.Code, Message: usertext.Clip(r.Message, maxMessage),
				Facts: f, Fragment: signed, Stop: stop,
			}
		})
}

func (s *Service) readStop(ctx context.Context, a Attempt, r siteapi.FailRequest) (*command.Stop, error) {
	d, err := s.definitionOf(ctx, a)
	switch {
	case errors.Is(err, command.ErrStale): // apply answers a repeated request, and refuses any other
		return new(command.Stop), nil
	case err != nil:
		return nil, err
	case d.Checkpoint == nil:
		return nil, fmt.Errorf("%w: the definition has no checkpoints", command.ErrInvalid)
	case d.Script != nil:
		return s.readScriptStop(ctx, a, r, d.Checkpoint.Parts)
	case r.Parts == 0:
		return new(command.Stop), nil
	}

	var entries []filelist.Entry
	var paths []string
	manifest, err := s.readParts(ctx, a, r.Parts, r.Hash, func(files []*command.File) error {
		for _, f := range files {
			if f.Output != definition.CheckpointOutput || f.Stayed || len(entries) == definition.MaxCheckpointFiles {
				return fmt.Errorf("%w: the file %.256q cannot be in the checkpoint", command.ErrInvalid, f.Path)
			}
			entries, paths = append(entries, filelist.Entry{Path: f.Path, SHA256: f.Sha256, Size: f.Size}), append(paths, f.Path)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	list, err := filelist.New(entries)
	if err := errors.Join(err, d.CheckCheckpointPaths(paths, nil)); err != nil {
		return nil, fmt.Errorf("%w: %w", command.ErrInvalid, err)
	}
	return &command.Stop{Manifest: manifest, Checkpoint: &command.Checkpoint{
		Epoch: a.Epoch, Sha256: list.Hash(), Size: list.Size(), Files: int64(list.Files()),
	}}, nil
}

// readScriptStop is readStop for a script, whose checkpoint has all its outputs so far.
func (s *Service) readScriptStop(ctx context.Context, a Attempt, r siteapi.FailRequest, mostParts int) (*command.Stop, error) {
	j, _, err := s.openAttempt(ctx, a)
	if err != nil {
		return nil, err
	}
	if int(j.StoppedParts)+1 >= mostParts {
		return nil, fmt.Errorf("%w: the script may run in at most %d parts (attempts that continue from a checkpoint)",
			command.ErrInvalid, mostParts)
	}

	manifest, err := s.incompleteOutputs(ctx, a, r.Parts, r.Hash)
	if err != nil {
		return nil, err
	}
	if len(manifest.GetOutputs()) == 0 {
		return nil, fmt.Errorf("%w: the checkpoint of the script is empty", command.ErrInvalid)
	}

	saved := &command.Checkpoint{Epoch: a.Epoch, Sha256: manifest.Outputs[0].Sha256, Site: a.Site, Results: manifest}
	for _, o := range manifest.Outputs {
		saved.Size += o.Size
		saved.Files += max(1, int64(o.Files))
	}
	return &command.Stop{Manifest: manifest, Checkpoint: saved}, nil
}

// savedContents returns the files that a job needs to continue, with the archive of a script's home directory.
func savedContents(v *state.View, j *state.Job) ([]*command.File, error) {
	files, err := v.CheckpointFiles(j)
	if err != nil || j.Checkpoint.GetSite() == "" {
		return files, err
	}

	a, err := v.Attempt(j.Id, j.Checkpoint.Epoch)
	if home := a.GetFacts().GetFiles().GetHome(); home != nil {
		files = append(files, &command.File{Path: siteapi.HomePath, Sha256: home.Sha256, Size: home.Size})
	}
	return files, err
}

// addCheckpoint adds to a lease what the earlier parts of its job have left.
func addCheckpoint(v *state.View, j *state.Job, l *siteapi.Lease) error {
	l.RunLimitSeconds = j.RunLimitLeft()
	l.EarlierSeconds = j.RunLimitSeconds - l.RunLimitSeconds
	if j.Checkpoint.GetSite() != "" {
		l.Continues = j.Checkpoint.Epoch
		return nil
	}

	files, err := v.CheckpointFiles(j)
	for _, f := range files {
		l.Checkpoint = append(l.Checkpoint, siteapi.SavedFile{
			File:      siteapi.File{Path: f.Path, SHA256: f.Sha256, Size: f.Size},
			FileState: siteapi.FileState{Mode: f.Mode, ModifiedNs: f.ModifiedNs},
		})
	}
	return err
}

// maxListBytes is the size of the lists of checkpoints after which the answer to a poll gets no more leases. The answer
// must fit into a message between nodes.
const maxListBytes = 1 << 20

// checkpointListBytes estimates the size of a lease's list of checkpoint files.
func checkpointListBytes(l *siteapi.Lease) (bytes int) {
	const perFile = 170 // for hash, size, mode, time and keys
	for _, f := range l.Checkpoint {
		bytes += len(f.Path) + perFile
	}
	return bytes
}

// nextDowntime returns when the current or next planned downtime of a site begins, or zero.
func (s *Service) nextDowntime(name string) (start time.Time, err error) {
	err = s.cfg.State.View(func(v *state.View) error {
		site, err := v.Site(name)
		if err != nil {
			return err
		}
		if all := site.DowntimesFrom(s.cfg.Now().UnixMicro()); len(all) > 0 {
			start = time.UnixMicro(all[0].StartUs).UTC()
		}
		return nil
	})
	return start, err
}
