package ownscript

import (
	"cmp"
	"fmt"
	"strings"

	"consort/cmd/consort/cli/news"
	"consort/shared/definition"
	"consort/shared/ids"
	"consort/shared/sbatch"
)

// This file decides whether a job script gets the environment of this shell; see definition.InPlace. The site's sbatch
// then runs with that environment, and obeys --export itself.

// Shell is the way by which the environment of this shell reaches an agent of the same account.
type Shell interface {
	// IsTakenBy reports whether the agent of a site, with that store of one-time numbers, can get the environment.
	IsTakenBy(site, store string) bool
	// Seal returns a hash of a text that only the holder of the user's key can compute.
	Seal(text string) string
}

func (s *Script) canPassShell() bool {
	a := s.Account
	if s.Shell == nil || a.InPlace == nil || !s.isAtSite() {
		return false
	}
	return a.hasSlurm(a.Name) && s.Shell.IsTakenBy(a.Name, a.InPlace.Store)
}

func (s *Script) passShell() {
	s.inPlace.Shell = s.shellID(ids.NewKey())
	s.Account.InPlace.Shell = s.inPlace.Shell

	for _, name := range s.exportedNames() {
		if strings.HasPrefix(name, "CONSORT_") {
			s.note("Warning: variables that begin with CONSORT_ are not passed to the job", name)
		}
	}
}

// exportedNames returns the variables that --export names without a value.
func (s *Script) exportedNames() (names []string) {
	o := s.job.find("export")
	if o == nil {
		return nil
	}
	for _, item := range sbatch.ExportItems(o.Value) {
		if !strings.Contains(item, "=") && !exportMode.MatchString(item) {
			names = append(names, item)
		}
	}
	return names
}

// shellID adds a seal of the variables that --export names to a random text. These variables are parameters of the job,
// so a repeated command must notice a new value.
func (s *Script) shellID(random string) string {
	text := "shell " + random
	for _, name := range s.exportedNames() {
		value, isSet := s.lookupEnv(name)
		text += fmt.Sprintf(" %q %t %q", name, isSet, value)
	}
	return random + "." + s.Shell.Seal(text)[:32]
}

// useLogin gives the job the environment of a login after all. It does nothing if the job has that already.
func (s *Script) useLogin() {
	if !s.Account.HasShell() {
		return
	}
	s.inPlace.Shell = ""
	s.Account.InPlace.Shell = ""

	s.notes = news.Notes{} // the others were reported
	s.exportOverLogin()
	s.SayAll(s.notes)
}

// keepShell gives the command the environment of its stored sweep, so that another shell is no edit. A server must not
// choose the file, so the sweep has to be from this machine.
func (s *Script) keepShell() {
	stored := s.Earlier.Definition.OwnSite()
	if !stored.HasShell() {
		s.useLogin()
		return
	}

	random, _, _ := strings.Cut(stored.InPlace.Shell, ".")
	if s.IsEarlierOwn && s.Account.HasShell() {
		s.Account.InPlace.Shell = s.shellID(random)
	}
}

func shellOf(d *definition.Definition) string {
	return cmp.Or(d.OwnSite().InPlace, new(definition.InPlace)).Shell
}

// SiteBesideShell returns the site's table without the part that ChangedVariables compares.
func SiteBesideShell(d *definition.Definition) definition.ScriptSite {
	site := *d.OwnSite()
	if site.InPlace != nil {
		site.InPlace = new(*site.InPlace)
		site.InPlace.Shell = ""
	}
	return site
}
