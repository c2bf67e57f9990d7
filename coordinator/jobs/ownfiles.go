package jobs

import (
	"cmp"
	"fmt"
	"path"
	"strings"

	"consort/coordinator/attempts"
	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/state"
	"consort/shared/ids"
	"consort/shared/userapi"
	"consort/shared/uws"
)

// This file is about the files of a job that are no results; see siteapi.AttemptFiles. They can hold logins, so they
// are for the owner alone, like the keys in URLs.

func (s *Service) hasOwnFiles(p auth.Principal, j *Job) bool {
	return uws.Phase(j.Phase) != uws.Archived && s.cfg.Guard.Allow(p, auth.UseKeys, auth.Job(j.Job)) == nil
}

// Home returns what a script has saved in its temporary home directory, or nil.
func (s *Service) Home(p auth.Principal, j *Job) *command.HomeArchive {
	if !s.hasOwnFiles(p, j) {
		return nil
	}
	return cmp.Or(j.Attempt.GetFacts().GetFiles().GetHome(), j.ResultsPart.GetFacts().GetFiles().GetHome())
}

// OpenHome opens Home as a tar file. The caller closes it.
func (s *Service) OpenHome(p auth.Principal, j *Job) (*File, error) {
	home := s.Home(p, j)
	if home == nil {
		return nil, fmt.Errorf("%w: the job saved no files from its temporary home directory, or they have "+
			"expired, or you may not read them", command.ErrNotFound)
	}
	return s.openFile(j, "home-"+j.Id+".tar", home.Sha256, home.Size, userapi.TarType)
}

// KeptIn returns the directory in which a personal site keeps undelivered files of an attempt, or "".
func (s *Service) KeptIn(p auth.Principal, j *Job, a *state.Attempt) string {
	hasRun := a.ClosedUs != 0 && a.State != state.AttemptReturned
	if !hasRun || !ids.IsPersonal(a.Site) || !s.hasOwnFiles(p, j) {
		return ""
	}
	files := a.GetFacts().GetFiles()
	if !attempts.NeedsFolder(j.Job, a.Epoch, files.GetAllSent()) {
		return ""
	}
	return files.GetKeptIn()
}

// Directory returns where the script of an attempt works at a personal site, or "". A copy is removed after the end.
func (s *Service) Directory(p auth.Principal, j *Job, a *state.Attempt) string {
	d := j.Definition
	if d == nil || d.Script == nil || !s.hasOwnFiles(p, j) {
		return ""
	}
	if place := d.OwnSite().InPlace; place != nil {
		return strings.TrimPrefix(place.Directory, a.Site+":")
	}

	copied := a.GetFacts().GetFiles().GetKeptIn()
	if copied == "" || a.ClosedUs != 0 {
		return ""
	}
	return path.Join(copied, d.Script.Directory)
}

// Removed returns the bitmap of what the script of an attempt has removed, or nil.
func (s *Service) Removed(p auth.Principal, j *Job, a *state.Attempt) []byte {
	if !s.hasOwnFiles(p, j) {
		return nil
	}
	return a.GetFacts().GetFiles().GetRemoved()
}

// OwnFileNotes says where these files are, and until when. Unlike Notes, it is no part of the provenance.
func (s *Service) OwnFileNotes(p auth.Principal, j *Job, all []*state.Attempt) (notes []string) {
	until := "until the job is deleted or expires"
	if j.DestructionUs > 0 {
		until += " on " + state.Time(j.DestructionUs).Format("2006-01-02")
	}

	if j.Private != nil && j.opening != nil && !j.opening.allResults {
		notes = append(notes, notPublicNote)
	} else if j.Private != nil {
		notes = append(notes, privateNote)
	}
	if j.opening != nil {
		if refusal := s.cfg.Guard.Allow(p.WithoutPublic(), auth.ReadJob, auth.Job(j.Job)); auth.IsLapsed(refusal) {
			notes = append(notes, "you get only the public files, because "+refusal.Error())
		}
	}
	for _, a := range all {
		if dir := s.KeptIn(p, j, a); dir != "" {
			notes = append(notes, fmt.Sprintf("the undelivered files of attempt %d are kept at %s %s; log in "+
				"there and copy them from %s", a.Epoch, a.Site, until, dir))
		}
	}

	if home := s.Home(p, j); home != nil {
		list := "~/" + strings.ReplaceAll(strings.Join(home.Paths, ", ~/"), "\n", `\n`)
		if more := home.Files - int64(len(home.Paths)); more > 0 {
			list += fmt.Sprintf(" and %d more", more)
		}
		notes = append(notes, fmt.Sprintf("the script has saved files in its temporary home directory (%s), which are "+
			"kept %s; download them with: consort job home %s", list, until, j.Id))
	}
	return notes
}
