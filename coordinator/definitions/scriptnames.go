package definitions

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"consort/coordinator/auth"
	"consort/coordinator/state"
	"consort/shared/definition"
	"consort/shared/filelist"
	"consort/shared/ids"
	"consort/shared/script"
	"consort/shared/study"
	"consort/shared/userapi"
)

// ShownName returns script.ListedName of a version. It is for readers of that version, or of one of its jobs.
func (s *Service) ShownName(name, version string) string {
	return shownName(name, s.command(name, version))
}

// ScriptName is ShownName, but "" for a published code.
func (s *Service) ScriptName(name, version string) string {
	if !ids.IsScript(name) {
		return ""
	}
	return s.ShownName(name, version)
}

func shownName(name, command string) string {
	return script.ListedName(name, study.TitleWithoutKeys(command))
}

// Command returns the command of a script for a reader of one of its jobs, or "" for a published code.
func (s *Service) Command(p auth.Principal, name, version string) string {
	command := s.command(name, version)
	if command == "" || s.guard.MayReadKeysOfScript(p, name) {
		return command
	}
	return study.TitleWithoutKeys(command)
}

func (s *Service) command(name, version string) string {
	if !ids.IsScript(name) || version == "" {
		return ""
	}

	var record *state.Definition
	err := s.state.View(func(v *state.View) (err error) {
		record, err = v.Definition(name, version)
		return err
	})
	if err != nil {
		return "" // the version has expired after its last job
	}
	return s.commandOf(record)
}

// commandOf avoids parsing where the title is the whole command: each job of a list can have its own version and lock.
func (s *Service) commandOf(record *state.Definition) string {
	if !strings.HasSuffix(record.Title, "…") && !strings.HasPrefix(record.Name, script.ReproductionPrefix) {
		return record.Title
	}

	d, err := s.OfJob(record.Name, record.Version)
	if err != nil {
		return record.Title
	}
	return d.CommandLine()
}

func (s *Service) shownNameOf(record *state.Definition) string {
	if name := shownName(record.Name, record.Title); name != ids.ShortName(record.Name) && !strings.HasSuffix(name, "…") {
		return name
	}
	return shownName(record.Name, s.commandOf(record))
}

// eachVersion visits the versions of a script, newest first, while more returns true.
func (s *Service) eachVersion(name string, more func(*state.Definition) bool) error {
	return s.state.View(func(v *state.View) error {
		for record, err := range v.ScriptVersions(name) {
			if err != nil || !more(record) {
				return err
			}
		}
		return nil
	})
}

// FindTyped is Find for a name that a user has typed, which can also be the file of one of p's scripts, as in "fit.py"
// or "fit.py@3". A published code with that name comes first.
func (s *Service) FindTyped(p auth.Principal, ref string) (*Published, error) {
	found, notFound := s.Find(p, ref)
	if !errors.Is(notFound, ErrNotFound) {
		return found, notFound
	}

	file, version, _ := strings.Cut(ref, "@")
	file = path.Base(file)
	for _, name := range script.NamesFor(file) {
		stored := ""
		err := s.eachVersion(ids.ScriptName(p.Owner(), name), func(record *state.Definition) bool {
			isWanted := version == "" || version == record.Version
			if isWanted && script.IsMeant(s.shownNameOf(record), file, version) && s.mayRead(p, record) {
				stored = record.Ref()
			}
			return stored == ""
		})
		if err != nil {
			return nil, err
		}
		if stored != "" {
			return s.Get(stored)
		}
	}
	return nil, notFound
}

// recentVersions limits how many versions of each script are read for a menu or a heading.
const recentVersions = 50

// NameOfAllVersions is ShownName for sums, in which fit.py and fit.sh are one code. Those who may read the sums, but not
// the script, learn no more than the stored name says.
func (s *Service) NameOfAllVersions(p auth.Principal, name string) string {
	if !ids.IsScript(name) || s.guard.Allow(p, auth.ReadDefinition, auth.Definition(name)) != nil {
		return shownName(name, "")
	}
	files, err := s.recentFiles(name)
	if err != nil || files == nil {
		return shownName(name, "")
	}
	return strings.Join(files, ", ")
}

// StoredName returns the stored name if p has typed the file of a script, and otherwise the typed name.
func (s *Service) StoredName(p auth.Principal, typed string) string {
	if found, err := s.FindTyped(p, typed); err == nil && ids.IsScript(found.Record.Name) {
		return found.Record.Name
	}
	return typed
}

func (s *Service) recentFiles(name string) (files []string, err error) {
	err = s.eachVersion(name, func(record *state.Definition) bool {
		files = append(files, s.shownNameOf(record))
		return len(files) < recentVersions
	})
	slices.Sort(files)
	return slices.Compact(files), err
}

// StoredScripts returns the wanted names among the scripts of all owners.
func (s *Service) StoredScripts(wants func(name string) bool) (names []string, err error) {
	err = s.state.View(func(v *state.View) error {
		names, err = v.ScriptNames(wants)
		return err
	})
	return names, err
}

// OwnScripts returns the shown names of p's scripts, sorted.
func (s *Service) OwnScripts(p auth.Principal) (all []string, _ error) {
	names, err := s.StoredScripts(func(name string) bool {
		return ids.IsScriptOf(name, p.Owner()) && s.guard.Allow(p, auth.ReadDefinition, auth.Definition(name)) == nil
	})
	if err != nil {
		return nil, err
	}

	for _, name := range names {
		files, err := s.recentFiles(name)
		if err != nil {
			return nil, err
		}
		all = append(all, files...)
	}
	slices.Sort(all)
	return slices.Compact(all), nil
}

// VersionsOfFile returns the versions of a script that have the same file name as one of them, newest first.
func (s *Service) VersionsOfFile(p auth.Principal, one *state.Definition) (all []userapi.ScriptVersion, err error) {
	file := s.shownNameOf(one)
	err = s.eachVersion(one.Name, func(record *state.Definition) bool {
		if s.shownNameOf(record) == file && s.mayRead(p, record) {
			all = append(all, userapi.ScriptVersion{
				Version: record.Version, Published: state.Time(record.PublishedUs), Title: record.Title, Source: sourceHash(record),
			})
		}
		return true
	})
	return all, err
}

func sourceHash(record *state.Definition) string {
	hashes := map[string]string{}
	for _, f := range record.Files {
		if f.Path != definition.MainFile && f.Path != definition.FolderFile {
			hashes[f.Path] = f.Sha256
		}
	}
	return filelist.Hash(fmt.Appendf(nil, "%q", hashes))
}
