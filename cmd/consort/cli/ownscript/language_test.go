package ownscript

import (
	"strings"
	"testing"

	"consort/cmd/consort/cli/ownscript/lists"
	"consort/shared/definition"
	"consort/shared/packages"
)

func TestListForAnotherLanguage(t *testing.T) {
	for _, c := range []struct {
		line, script, list string
		isRepeatable       bool
		want               string
	}{
		{"Rscript plot.R", "plot(1)", "requirements.txt", false, ""},
		{"plot.R", "system.time(plot(1))", "pyproject.toml", false, ""},
		{"Rscript plot.R", "plot(1)", "requirements.txt", true, "../requirements.txt"},
		{"Rscript plot.R", "plot(1)", "environment.yml", false, "../environment.yml"},
		{"Rscript plot.R", "plot(1)", "scripts/requirements.txt", false, "requirements.txt"},
		{"Rscript plot.R", "library(reticulate)", "requirements.txt", false, "../requirements.txt"},
		{"Rscript plot.R", "system2('fitsheader')", "requirements.txt", false, "../requirements.txt"},
		{"make", "", "requirements.txt", false, "../requirements.txt"},
		{"sh plot.R", "fitsheader", "requirements.txt", false, "../requirements.txt"},
	} {
		command := Command{Words: strings.Fields(c.line), IsRepeatable: c.isRepeatable}
		s, _ := readWithLists(t, command, "scripts/plot.R="+c.script, c.list)
		if got := s.dependencies.chosen.File; got != c.want {
			t.Errorf("%+v: got the list %q, want %q", c, got, c.want)
		}
	}
}

func TestStoredSweepKeepsNeedlessList(t *testing.T) {
	s, _ := readWithLists(t, Command{Words: []string{"plot.R"}}, "scripts/plot.R=plot(1)", "requirements.txt")
	stored := &definition.Definition{Packages: &packages.Table{From: "../requirements.txt"}}
	stored.Run.Command = []definition.Element{{List: []string{"Rscript"}}}
	s.Earlier = &definition.Bundle{Definition: stored}

	if kept, _ := s.earlierPlan(); kept.File != stored.Packages.From {
		t.Errorf("got the list %q, want that of the stored sweep, %q", kept.File, stored.Packages.From)
	}
}

// A stored sweep must not depend on which plans a new command would try.
func TestPlanOfStoredSweep(t *testing.T) {
	for _, c := range []struct {
		name, option, stored string
		isKept               bool
	}{
		{"adjacent list", "", "requirements.txt", true},
		{"named list", "requirements.txt", "requirements.txt", true},
		{"a list that the command does not have", "", "other.txt", false},
		{"a list that was added", "", "", false},
		{"a list that was named later", "current", "", false},
		{"a list that was turned off", NoPackages, "requirements.txt", false},
	} {
		s, _ := readWithLists(t, Command{Packages: c.option}, "scripts/requirements.txt")
		s.dependencies.chosen = plan{Source: lists.Plain("new.txt")}
		stored := &definition.Definition{Packages: &packages.Table{From: c.stored}}
		stored.Run.Command = []definition.Element{{List: []string{"python3"}}}
		s.Earlier = &definition.Bundle{Definition: stored}

		got, isKept := s.earlierPlan()
		if isKept != c.isKept || isKept && got.File != c.stored {
			t.Errorf("%s: got the list %q, kept: %t; want %q, kept: %t", c.name, got.File, isKept, c.stored, c.isKept)
		}
	}
}
