package ownscript

import (
	"context"
	"slices"

	"consort/cmd/consort/cli/news"
	"consort/cmd/consort/cli/project"
	"consort/cmd/consort/cli/receive"
	"consort/cmd/consort/cli/selection"
)

// identifyMain sets Origin.Main, which is the same for commands that run one script or program with other arguments.
func (s *Script) identifyMain(context.Context) error {
	main := s.Words[0]
	module := slices.Index(s.Words, "-m") + 1
	switch {
	case s.main != "":
		main = s.main
	case isPython.MatchString(main) && module > 0 && module < len(s.Words):
		main = s.Words[module] + ".py"
	case isInterpreter.MatchString(main):
		main = s.firstScriptInText()
	}

	if main != "" {
		s.Origin.Main = s.local(main)
	}
	return nil
}

func (s *Script) firstScriptInText() string {
	for _, word := range shellWord.FindAllStringSubmatch(s.Line(), -1) {
		if project.Interpreters[project.Ending(word[0])] != "" && s.isFile(word[0]) {
			return s.relative(word[0])
		}
	}
	return ""
}

var givenToVariations = news.Topic{
	Text: "Besides the other files of the project, each job starts with these outputs of earlier jobs; if one of them " +
		"is a checkpoint from which the jobs should not resume, leave it out with --without",
	IsUrgent: true, IsAside: true,
}

// ReportProducts names the outputs of earlier jobs that are added. Call it when the files are final.
func (s *Script) ReportProducts() {
	notes := news.Notes{}
	for _, p := range s.files.Paths(func(_ string, f selection.File) bool { return f.Reason == selection.Produced }) {
		mayBeOfTrial := s.Origin.Products.Files[s.local(p)].Main == "" && s.Origin.Main == ""
		if s.files.IsVariation() && mayBeOfTrial {
			notes.Add(givenToVariations, p)
		} else {
			notes.Add(news.Detail("Also included, because earlier jobs have produced these files"), p)
		}
	}
	s.SayAll(notes)
}

// reportOutdated warns of uploaded code whose newer version was withheld.
func (s *Script) reportOutdated(context.Context) error {
	byJob := map[string][]receive.Withheld{}
	for local, old := range s.Origin.Products.Outdated {
		p := s.Origin.Shown(local)
		if s.files.File(p).SHA256 == old.SHA256 {
			byJob[old.Job] = append(byJob[old.Job], receive.Withheld{Path: old.Path})
		}
	}
	for job, files := range byJob {
		s.Insistf("Warning: this job gets old versions of code that job %s has rebuilt, because the rebuilt files "+
			"were not downloaded. Download the new versions with: consort run --attach %[1]s %s", job, receive.FetchOptions(files))
	}
	return nil
}
