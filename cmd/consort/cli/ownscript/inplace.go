package ownscript

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"consort/cmd/consort/cli/hashindex"
	"consort/cmd/consort/cli/news"
	"consort/cmd/consort/cli/project"
	"consort/shared/config"
	"consort/shared/definition"
	"consort/shared/filelist"
	"consort/shared/ids"
	"consort/shared/sbatch"
	"consort/shared/siteapi"
)

// This file has the commands that run in a directory of a personal site; see definition.InPlace.

// isAtSite reports whether the command was typed at the site where it runs.
func (s *Script) isAtSite() bool {
	names := s.Account.candidates()
	return len(names) == 1 && slices.Contains(s.Account.Here, names[0])
}

// SiteHere returns the site of this machine, or "" if there is none or the command is for another site.
func (a *Account) SiteHere(options []sbatch.Option) (string, error) {
	for _, o := range options {
		if o.Name != "chdir" {
			continue
		}
		if _, err := a.MustBePath(o.Value); err != nil {
			return "", err
		}
	}

	names := slices.DeleteFunc(a.candidates(), func(name string) bool { return !slices.Contains(a.Here, name) })
	if len(names) > 1 {
		return "", fmt.Errorf("several of your sites share this home directory; choose one with --site: %s", project.Some(names))
	}
	return strings.Join(names, ""), nil
}

// chosenDirectories returns the directory of the site in which the job starts, and the one from which it is submitted.
// Both are empty if the job runs in a copy.
func (s *Script) chosenDirectories() (start, submit string, err error) {
	a := s.Account
	submit, err = a.MustBePath(s.SubmitDir)
	o := s.job.find("chdir")
	if err != nil || o == nil {
		return submit, submit, err
	}

	start, err = a.MustBePath(o.Value)
	if start == "" && err == nil && atSite.MatchString("any:"+o.Value) {
		if err := a.Bind(o.String()); err != nil {
			return "", "", err
		}
		start, err = a.Path(a.Name + ":" + o.Value)
	}
	if err != nil {
		return "", "", err
	}

	staysHere := start == "" && o.Line > 0 && path.Clean(o.Value) == "." // such a line has always meant the copy
	if submit == "" && s.isAtSite() && !staysHere {
		submit = s.Origin.Here
		err = a.Bind(o.String())
	}
	if start == "" && submit != "" {
		start = submit + strings.TrimSuffix("/"+o.Value, "/.")
	}
	return start, cmp.Or(submit, start), err
}

// readSiteScript replaces the script's text if the job runs the site's file. As with sbatch, a job script that exists
// where the command is typed is taken from there.
func (s *Script) readSiteScript() error {
	j := &s.job
	start, submit, err := s.chosenDirectories()
	if start == "" || err != nil || j.isJobScript && j.text != nil {
		return err
	}
	typed := s.Words[0]
	if s.JobName != "" || s.isFile(typed) && s.isNamedByWith(s.relative(typed)) {
		return nil
	}

	p, err := s.Account.Path(typed)
	switch {
	case err != nil:
		return err
	case path.IsAbs(typed):
		p = typed
	case p == "" && s.SubmitDir != "" && s.isAtSite():
		p = submit + "/" + typed
	case p == "":
		p = start + "/" + typed
	}

	question := siteapi.FileQuestion{ID: ids.NewKey(), Script: p}
	answer, err := s.Account.Ask(question)
	if err != nil {
		return err
	}
	j.name = typed
	j.text = answer.Script
	j.isFromSite = true
	s.receipt = &definition.Receipt{Question: question.ID, Path: p, SHA256: filelist.Hash(j.text), Proof: answer.Proof}
	return nil
}

func (s *Script) isNamedByWith(p string) bool {
	return slices.ContainsFunc(s.With, func(typed string) bool {
		found := s.dir().Glob(s.relative(config.ExpandHome(typed)))
		return slices.ContainsFunc(found, func(named string) bool { return named == "." || project.IsWithin(p, named) })
	})
}

// readPlace obeys --chdir.
func (s *Script) readPlace(context.Context) error {
	start, submit, err := s.chosenDirectories()
	o := s.job.take("chdir")
	if err != nil {
		return err
	}
	if start != "" || s.job.isFromSite { // only a job in place has the receipt for such a text
		return s.askForPlace(start, submit)
	}

	if o != nil && o.Line == 0 {
		s.Warnf("Warning: %s is a relative path, so the job runs in a copy of the project. To run in a directory "+
			"on the cluster, write SITE:/path.", o)
	}
	if o != nil && path.Clean(o.Value) != "." {
		s.job.startsIn = o.Value
		s.job.isSpooled = s.job.text != nil
	}
	return nil
}

func (s *Script) askForPlace(start, submit string) error {
	a := s.Account
	switch {
	case s.Results != "" || a.Results != "" || s.Fetch != nil:
		return errors.New("-d and --fetch cannot be used for a job that runs in place, because its files stay " +
			"where it writes them")
	case slices.ContainsFunc(s.Rows.columns, func(c *column) bool { return c.kind == ofFiles || c.kind == ofResults }):
		return fmt.Errorf("in a sweep that runs in place, rows can contain only values and paths at the site, "+
			"such as %s:/path", a.Name)
	case s.Image != "":
		return errors.New("--image cannot be used for a job that runs in place; start the container in the script")
	case s.Rows.template(start) != escape(start):
		return errors.New("--chdir cannot contain {NAME}; pass the directory as an argument, and use cd in the script")
	}

	answer, err := a.Ask(siteapi.FileQuestion{Directory: start})
	if err != nil && strings.HasPrefix(start, config.ExpandHome("~")+"/") && !s.isAtSite() {
		return fmt.Errorf("%w; if your shell has expanded a ~, write %s:~/…", err, ids.ShortSite(a.Name))
	}
	if err != nil {
		return err
	}

	s.inPlace = definition.InPlace{Directory: start, Store: answer.Store, Number: ids.NewKey(), Receipt: s.receipt}
	if submit != start {
		s.inPlace.SubmitDir = submit
	}
	a.InPlace = new(s.inPlace)
	s.Origin.InPlace = ids.ShortSite(a.Name) + ":" + strings.TrimPrefix(start, a.Name+":")
	s.Origin.ProjectLevels = 0
	s.OnlyNamed = true
	s.job.isSpooled = s.job.isJobScript && len(s.job.text) > 0 && hashindex.PlatformOf(s.job.text) == ""
	return nil
}

// keepNumber gives the command the one-time number of its stored sweep, so that completed rows cannot run again.
func (s *Script) keepNumber() {
	own := s.Account.InPlace
	stored := s.Earlier.Definition.OwnSite().InPlace
	if own == nil || stored == nil {
		return
	}

	own.Number = stored.Number
	own.Round = stored.Round
	own.FilesRound = stored.FilesRound
	if s.IsEarlierOwn && own.Receipt.IsForSameText(stored.Receipt) {
		own.Receipt = stored.Receipt
	}
}

// NextVersion is called before a stored sweep gets a new version. The site then starts all its rows again, or only
// those that have failed.
func (s *Script) NextVersion(stored *definition.Bundle, onlyFailed bool) {
	s.Earlier = stored
	s.keepArrayID()
	switch own := s.Account.InPlace; {
	case own == nil:
	case onlyFailed:
		s.keepNumber()
		own.Round++
		own.FilesRound = own.Round
		own.Shell = s.inPlace.Shell
	default:
		*own = s.inPlace
	}
}

// readCommandInPlace makes the command. Its paths are those of the site, so none is rewritten, and no file is added.
func (s *Script) readCommandInPlace(context.Context) error {
	if err := s.beginCommandInPlace(); err != nil {
		return err
	}

	for _, word := range s.Words[1:] {
		before := option.FindString(word)
		value := word[len(before):]
		if isReference(value) {
			s.argv = append(s.argv, escape(before)+s.chain(value))
			continue
		}

		paths, err := s.readSitePath(value, before == "")
		if err != nil {
			return err
		}
		if paths == nil {
			paths = []string{value}
			s.noteUnsent(value)
		}
		for _, p := range paths {
			s.argv = append(s.argv, s.Rows.template(before+p))
		}
	}
	return s.Rows.checkUse(s.Templates(), s.Notef)
}

func (s *Script) noteUnsent(typed string) {
	isSpooled := s.job.isSpooled && typed == s.job.name
	isHere := s.isAtSite() && (s.SubmitDir != "" || s.inPlace.Directory == s.Origin.Here)
	if isHere || isSpooled || filepath.IsAbs(typed) {
		return
	}
	if s.isFile(typed) && !s.isNamedByWith(s.relative(typed)) {
		s.notes.Add(ofCluster, typed)
	}
}

var ofCluster = news.Urgent("Warning: the job uses the cluster's versions of these files; to upload your local versions, " +
	"name them with --with")

func (s *Script) beginCommandInPlace() error {
	j := &s.job
	typed := s.Words[0]
	if j.name == typed && len(j.text) > 0 {
		atSite, err := s.Account.Path(typed)
		if err != nil {
			return err
		}
		s.noteUnsent(typed)
		return s.beginWithText(cmp.Or(atSite, filepath.ToSlash(typed)))
	}

	switch {
	case s.isFile(typed) && !j.isFromSite:
		return fmt.Errorf("the file %s is empty", typed)
	case s.isFile(typed):
		return fmt.Errorf("%s has no file %s; upload your local file with --with %[2]s", s.Origin.InPlace, typed)
	case !programName.MatchString(typed):
		return fmt.Errorf("there is no file %s, either here or in %s", typed, s.Origin.InPlace)
	}
	s.argv = []string{escape(typed)}
	return nil
}

// beginWithText begins a command whose script is not among the job's files.
func (s *Script) beginWithText(file string) error {
	if project.Ending(file) == ".ipynb" {
		return errors.New("a notebook cannot run in place directly; use this command instead: jupyter nbconvert " +
			"--execute --to notebook FILE")
	}
	words, err := s.interpreterOf(file, s.job.text)
	if err != nil {
		return err
	}

	switch {
	case s.job.isSpooled:
		file = s.job.name
	case words == nil && !strings.Contains(file, "/"):
		file = "./" + file
	}
	for _, word := range append(words, file) {
		s.argv = append(s.argv, escape(word))
	}
	return nil
}

// spool makes the script's text a part of the definition, as sbatch makes it a part of the job.
func (s *Script) spool(context.Context) error {
	j := &s.job
	if !j.isSpooled {
		return nil
	}
	if len(j.text) >= MaxSource {
		return fmt.Errorf("the job script %s is larger than %s; move its data to another file", j.name, config.Size(MaxSource).Text())
	}
	if err := s.Account.Bind("this job script"); err != nil {
		return err
	}

	s.Account.Spooled = SourcePath(".job/" + path.Base(filepath.ToSlash(j.name)))
	isScript := func(word string) bool { return word == escape(j.name) || path.Clean(word) == escape(s.main) }
	if i := slices.IndexFunc(s.argv, isScript); i >= 0 {
		s.argv[i] = s.Account.Spooled
	}
	return nil
}

// checkEdits refuses files of --with that would land outside the job's directory.
func (s *Script) checkEdits(context.Context) error {
	for _, p := range s.Origin.Named {
		if project.LevelsUp(p) > 0 {
			return fmt.Errorf("--with %s: the file is uploaded to the same relative path in %s, so it must be "+
				"inside the working directory",
				p, s.Origin.InPlace)
		}
	}
	return nil
}

func (s *Script) notePrivateEdits(context.Context) error {
	isClosed := func(p string) bool { return s.files.Has(p) && s.files.File(p).Info.Mode()&0o077 == 0 }
	for p := range s.files.All() {
		if slices.ContainsFunc(slices.Collect(project.WithFolders(p)), isClosed) {
			s.inPlace.Private = append(s.inPlace.Private, p)
		}
	}
	slices.Sort(s.inPlace.Private)
	s.Account.InPlace.Private = s.inPlace.Private
	return nil
}
