package studies

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/jobs"
	"consort/coordinator/state"
	"consort/shared/definition"
	"consort/shared/filelist"
	"consort/shared/meter"
	"consort/shared/packages"
	"consort/shared/script"
	"consort/shared/userapi"
	"consort/shared/uws"
)

// wantedFiles are those of one job for which no right is found yet.
type wantedFiles map[filelist.Entry]bool

// take reports whether a file was wanted.
func (w wantedFiles) take(sha string, size int64) bool {
	key := filelist.Entry{SHA256: sha, Size: size}
	defer delete(w, key)
	return w[key]
}

// AllowFiles fails unless p may read all files. It has those sent that stay at their site, as a download does.
func (s *Service) AllowFiles(ctx context.Context, p auth.Principal, files []userapi.StudyFile) error {
	if len(files) > userapi.MaxStudyFiles {
		return fmt.Errorf("%w: ask for at most %d files", command.ErrInvalid, userapi.MaxStudyFiles)
	}
	needsLogin := s.Guard.Allow(p, auth.ListJobs, auth.Cluster) // unless all files are public
	if needsLogin != nil && len(files) == 0 {
		return needsLogin
	}
	if err := s.Log.WaitRead(ctx); err != nil {
		return err
	}
	byJob := map[string]wantedFiles{}
	for _, f := range files {
		if byJob[f.Job] == nil {
			byJob[f.Job] = wantedFiles{}
		}
		byJob[f.Job][filelist.Entry{SHA256: f.SHA256, Size: f.Size}] = true
	}
	var unsent []state.Staying
	for id, wanted := range byJob {
		var j *jobs.Job
		err := s.State.View(func(v *state.View) (err error) {
			if j, err = s.readJob(v, p, id); err == nil {
				unsent, err = s.takeResults(v, p, j, wanted, unsent)
			}
			return err
		})
		if needsLogin != nil && errors.Is(err, command.ErrNotFound) {
			return needsLogin
		}
		if err == nil && len(wanted) > 0 {
			err = s.takeOthers(ctx, p, j, wanted)
		}
		if err := cmp.Or(err, ctx.Err()); err != nil {
			return err
		}
		for f := range wanted {
			return fmt.Errorf("%w: job %s has no file %.64q, or it has expired, or it is not shared with you",
				command.ErrNotFound, id, f.SHA256)
		}
	}
	return s.Jobs.Fetch(ctx, unsent)
}

func (s *Service) takeResults(
	v *state.View, p auth.Principal, j *jobs.Job, wanted wantedFiles, unsent []state.Staying,
) ([]state.Staying, error) {
	if j.Results == nil || uws.Phase(j.Phase) == uws.Archived {
		return unsent, nil
	}
	maySend, isTaken := s.Guard.Allow(p, auth.SendResults, auth.Job(j.Job)) == nil, map[string]bool{}
	for part, err := range v.ManifestParts(j.Id, j.ResultsEpoch, 0) {
		if err != nil {
			return nil, err
		}
		for _, f := range part.Files {
			o := j.Output(f.Output)
			if o != nil && !j.Private.Has(f) && (maySend || !o.Stay.IsUnsent()) && wanted.take(f.Sha256, f.Size) && !isTaken[o.Id] {
				unsent, isTaken[o.Id] = append(unsent, jobs.Unsent(j.Id, o)...), true
			}
		}
	}
	return unsent, nil
}

// takeOthers takes the inputs of a job, and the files of its code.
func (s *Service) takeOthers(ctx context.Context, p auth.Principal, j *jobs.Job, wanted wantedFiles) error {
	hold := meter.NewHold(ctx)
	defer hold.Release()
	need := hold.Peak()
	for _, in := range j.Spec.Inputs {
		if !j.MayOpen(in) {
			continue
		}
		if in.Stayed || in.Source == command.Input_URL || in.IsAwaited() || uws.Phase(j.Phase) == uws.Archived {
			continue
		}
		if wanted.take(in.Sha256, in.Size); len(wanted) == 0 {
			return nil
		}
		if err := need(int(filelist.Memory(in.Folder.GetListSize()))); err != nil {
			return err
		}
		list, err := s.listOf(j, in)
		if err != nil {
			return err
		}
		for _, f := range list {
			wanted.take(f.SHA256, f.Size)
		}
	}
	if len(wanted) == 0 || !s.Definitions.MayReadSource(p, j.Job.Definition, j.DefinitionVersion) {
		return nil
	}
	code, err := s.Definitions.Get(j.Job.Definition + "@" + j.DefinitionVersion)
	if err != nil {
		return err
	}
	files, err := s.filesOfCode(code.Record, code.Definition, need)
	for _, f := range files {
		wanted.take(f.SHA256, f.Size)
	}
	return err
}

// filesOfCode returns all that is stored of a version: its files, its packages, and the folder of a script.
func (s *Service) filesOfCode(
	record *state.Definition, d *definition.Definition, reserve reserveFunc,
) (all []filelist.Entry, _ error) {
	files := s.Definitions.Files(record)
	memory := 2 * int(files[packages.LockFile].Size)
	if d.Script != nil {
		memory += script.FolderMemory(files[definition.FolderFile].Size)
	}
	if err := reserve(memory); err != nil {
		return nil, err
	}

	for _, f := range record.Files {
		all = append(all, filelist.Entry{SHA256: f.Sha256, Size: f.Size})
	}
	if !record.LacksPackages() {
		for _, p := range d.Lock.All() {
			all = append(all, filelist.Entry{SHA256: p.SHA256, Size: p.Size})
		}
	}
	if d.Script == nil || len(record.Folder) == 0 {
		return all, nil
	}
	text, err := files[definition.FolderFile].Bytes()
	if err != nil {
		return nil, err
	}
	folder, err := script.ParseFolder(text)
	return append(all, folder.Contents()...), err
}

// WriteFiles writes files that AllowFiles has accepted, without their first bytes.
func (s *Service) WriteFiles(to io.Writer, files []userapi.StudyFile, skip int64) error {
	buffer := make([]byte, 64<<10)
	for _, f := range files {
		if skip >= f.Size {
			skip -= f.Size
			continue
		}
		stored, err := s.Files.Open(f.SHA256)
		if err != nil {
			return err
		}
		_, err = io.CopyBuffer(to, io.NewSectionReader(stored, skip, f.Size-skip), buffer)
		if stored.Close(); err != nil {
			return err
		}
		skip = 0
	}
	return nil
}
