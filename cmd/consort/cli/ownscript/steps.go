package ownscript

import (
	"context"
	"slices"

	"consort/cmd/consort/cli/history"
	"consort/cmd/consort/cli/project"
	"consort/cmd/consort/cli/receive"
)

// This file decides which outputs of earlier jobs are no inputs of this one. A checkpoint cannot be told from an input
// for certain, so the user sees each such decision, even with --quiet.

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

// isVariation reports whether the command is one of several independent runs, each with its own directory for results.
func (s *Script) isVariation() bool { return s.Sweep != "" || s.Origin.Results != s.Origin.Here }

// isKeptBack reports whether an output would make a variation resume from a trial run, or would keep a repeated command
// from finding its job.
func (w *search) isKeptBack(made history.ProducedFile) bool {
	if w.isVariation() && made.Main != "" && made.Main == w.Origin.Main {
		return true
	}
	if !w.IsRepeatable {
		return false
	}

	first := w.Origin.Products.FirstRuns[w.Origin.CommandID]
	hasRun := !first.IsZero()
	isOfLaterStep := hasRun && made.Since.After(first) && !w.suppliers[made.Main]
	return isOfLaterStep || made.Command == w.Origin.CommandID
}

// trialOutputs returns the unchanged files that other jobs of this script have produced, and the directories that have
// no other files. The script mentions them because it writes them, so their arrival is no edit of a sweep.
func (s *Script) trialOutputs() map[string]bool {
	isOutput := map[string]bool{}
	for p, f := range s.files {
		if f.info.IsDir() {
			continue
		}
		made := s.Origin.Products.Files[s.local(p)]
		isOwn := made.Main != "" && made.Main == s.Origin.Main && made.SHA256 == f.SHA256
		for part := range project.WithFolders(p) {
			soFar, isSeen := isOutput[part]
			isOutput[part] = isOwn && (soFar || !isSeen)
		}
	}
	for p := range s.files {
		if _, hasFiles := isOutput[p]; !hasFiles { // settleCheckpoints may have emptied this directory
			isOutput[p] = s.Origin.IsCheckpoint(p)
		}
	}
	return isOutput
}

// findSuppliers returns the other scripts that had outputs before a repeatable command first ran. They are earlier steps.
func (s *Script) findSuppliers() map[string]bool {
	suppliers := map[string]bool{}
	for _, made := range s.Origin.Products.Files {
		isOther := made.Main != "" && made.Main != s.Origin.Main
		if isOther && made.Since.Before(s.Origin.Products.FirstRuns[s.Origin.CommandID]) {
			suppliers[made.Main] = true
		}
	}
	return suppliers
}

// ReportProducts names the outputs of earlier jobs that are added or kept back. Call it when the files are final.
func (s *Script) ReportProducts() {
	var added []string
	for p, f := range s.files {
		if f.isProduct {
			added = append(added, p)
		}
	}
	slices.Sort(added)

	switch {
	case added == nil:
	case s.isVariation():
		s.warnf("Besides the other files of the project, each job starts with these outputs of earlier jobs; if "+
			"one of them is a checkpoint from which the jobs should not resume, leave it out with --without: %s", project.Some(added))
	default:
		s.Notef("Also included, because earlier jobs have produced these files: %s", project.Some(added))
	}
	if s.keptBack != nil {
		s.warnf("Warning: these files are left out, because this script or a later step produced them; add them "+
			"with --with if the job needs them: %s",
			project.Some(s.keptBack))
	}
}

// reportOutdated warns of uploaded code whose newer version was withheld.
func (s *Script) reportOutdated(context.Context) error {
	byJob := map[string][]receive.Withheld{}
	for local, old := range s.Origin.Products.Outdated {
		p := s.Origin.Shown(local)
		if f := s.files[p]; f != nil && f.SHA256 == old.SHA256 {
			byJob[old.Job] = append(byJob[old.Job], receive.Withheld{Path: old.Path})
		}
	}
	for job, files := range byJob {
		s.warnf("Warning: this job gets old versions of code that job %s has rebuilt, because the rebuilt files "+
			"were not downloaded. Download the new versions with: consort run --attach %[1]s %s", job, receive.FetchOptions(files))
	}
	return nil
}
