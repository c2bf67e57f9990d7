package ownscript

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"consort/cmd/consort/cli/news"
	"consort/cmd/consort/cli/ownscript/lists"
	"consort/cmd/consort/cli/project"
)

// listError is the reason why the dependencies of a file cannot be provided.
type listError struct {
	file  string
	cause error
}

func (e *listError) Unwrap() error { return e.cause }

func (e *listError) Error() string {
	what := "the packages of " + e.file
	if e.file == lists.Current.File {
		what = "--packages " + e.file
	}
	return fmt.Sprintf("%s: %v\nTo use only the software installed at a site, add --software NAME or --packages %s", what, e.cause, NoPackages)
}

// reportLists says which files a definition has used, and which it has not.
func (s *Script) reportLists(list *lists.List) {
	used := list.Files
	explained := slices.Clone(used)
	for _, dir := range lists.LocalPackages(list.List) {
		for _, name := range project.PackageManifests {
			explained = append(explained, path.Join(s.relative(dir), name))
		}
	}

	d := &s.dependencies
	unused := d.project.All()
	if adjacent := d.project.Adjacent(s.main); adjacent != "" && !slices.Contains(unused, adjacent) {
		unused = slices.Insert(unused, 0, adjacent)
	}
	unused = slices.DeleteFunc(unused, func(file string) bool { return slices.Contains(explained, file) })

	advice := "To choose a list, add --packages FILE."
	switch {
	case s.Image != "":
		s.Say(news.Detail("Dependencies: the image " + s.Image + "."))
		advice = "The image must contain all packages."
	case s.Packages == NoPackages:
		return
	case d.used.Source == lists.Current:
		s.Say(news.Aside("Dependencies: the active environment, " + lists.ActivePrefix() + "."))
	case used != nil:
		s.Say(news.Aside("Dependencies: " + project.Some(used) + "."))
		setup := slices.Index(unused, path.Join(path.Dir(used[0]), "setup.py"))
		if setup >= 0 && path.Ext(used[0]) == ".txt" { // most such projects run from their sources
			unused = slices.Delete(unused, setup, setup+1)
			s.Say(news.Detail(`To install the project itself, with its compiled code, add the line "-e ." to ` + used[0] + "."))
		}
	case s.whyNoList() != "":
		advice = "The reason is that " + s.whyNoList() + ". To install dependencies as well, add --packages FILE."
	case d.needless:
		advice = "The script does not call Python. To install the list anyway, add --packages FILE."
	case d.chosen.File != "": // a note says that the sweep continues without it
	case len(unused) > 0:
		s.Say(news.Aside("No dependency list was chosen, so " + withoutList))
	default:
		s.Say(news.Detail("No dependency list was found, so " + withoutList))
	}

	if len(unused) > 0 {
		topic := news.Aside("Not used: " + project.Some(unused) + ". " + advice)
		topic.IsDetail = slices.Contains(used, s.main) // the script's own header leaves no doubt
		s.Say(topic)
	}
	isNewlyFound := used != nil && s.Packages == "" && d.literal == ""
	if isNewlyFound && s.mayUseLogin() {
		s.Say(news.Aside("To use the login environment of your site instead, add --packages " + NoPackages + "."))
	}
}

const withoutList = "the job uses the site's software. To use your active conda or virtual environment, add " +
	"--packages current."

// AdviseOnList says how to give a job the package or the program that it has lacked.
func (s *Script) AdviseOnList(isProgram bool) {
	file := s.dependencies.used.File
	isList := file != "" && file != lists.Current.File
	takesConda := strings.HasSuffix(file, ".yml") || strings.HasSuffix(file, ".yaml") || strings.Contains(file, "pixi.")
	switch {
	case s.dependencies.used.HasNoPackages():
		s.Insistf("The job ran with the Python of %s, and without packages. List the missing package in "+
			"requirements.txt or environment.yml, or use the site's software with --packages %s.", file, NoPackages)
	case isList && isProgram && !takesConda:
		s.Insistf("The job ran with the dependencies in %s. If the missing program is not on PyPI, list it as a conda "+
			"package in environment.yml, with your other dependencies, and add --packages environment.yml.", file)
	case isList:
		s.Insistf("The job ran with the dependencies in %s. Add the missing package there, or use the site's "+
			"software with --packages %s.", file, NoPackages)
	case file == "" && s.Image == "" && s.whyNoList() == "" && s.dependencies.chosen.File == "":
		s.Insistf("The job ran with the site's software. List the missing package in requirements.txt or " +
			"environment.yml, or give the job your active environment with --packages current.")
	}
}
