package cli

import (
	"maps"
	"path"
	"slices"
	"strings"

	"consort/cmd/consort/cli/history"
	"consort/cmd/consort/cli/joblog"
	"consort/cmd/consort/cli/news"
	"consort/cmd/consort/cli/project"
	"consort/cmd/consort/cli/receive"
	"consort/shared/definition"
	"consort/shared/delivery"
	"consort/shared/filelist"
	"consort/shared/shellword"
	"consort/shared/userapi"
	"consort/shared/uws"
)

// This file has what "consort run" says about a project, and about the cause of a failure.

func (r *scriptRun) openNews() {
	r.news = news.New(func(line string) { r.printMessage(safeText(line)) })
	r.news.IsQuiet = r.quiet
	r.news.IsDryRun = r.flags.dryRun
	r.asked.Reporter = r.news

	r.news.Remember(r.stateDir(), project.Around(realPath(".")), scriptAmong(r.asked.Words))
}

// scriptAmong returns the word that stays when a command gets other arguments.
func scriptAmong(words []string) string {
	i := slices.IndexFunc(words, func(word string) bool { return project.IsCode(word, false) })
	if len(words) == 0 {
		return ""
	}
	return words[max(0, i)]
}

func (r *scriptRun) warnOfLacking(in *history.Inputs) {
	paths := in.Additions()
	if len(paths) == 0 {
		return
	}
	r.insist(`Warning: the job does not get these files, which an earlier run has read: %s. If they are no longer `+
		`needed, run "consort status --ignore %s" afterwards. Otherwise add %s%s`,
		project.Some(slices.Sorted(maps.Keys(in.Lacking))), shellword.Quote(paths[0]), withOptions(paths), orInFile(paths))
}

// warnOfMissingGit is for the builds that ask git for their version, and succeed without an answer.
func (r *scriptRun) warnOfMissingGit(job *userapi.Job, origin *receive.Origin) {
	if job.Phase != string(uws.Completed) || origin.InPlace != "" || !joblog.HasGitError(r.logTail.String()) {
		return
	}
	if git, isLeftOut := gitOf(origin); isLeftOut {
		r.news.Warnf("Warning: the job has called git, but did not get the repository. If its outputs should name the "+
			"version, add %s, which uploads the whole history.", withOptions([]string{git}))
	}
}

// gitOf returns the path of the project's repository, and whether it exists but was not uploaded.
func gitOf(origin *receive.Origin) (git string, isLeftOut bool) {
	git = path.Join(origin.Top(), ".git")
	_, isSent := origin.Sent[git]
	return git, !isSent && origin.Dir().Exists(git)
}

// ifFailed returns a job if its script has failed, and otherwise nil.
func ifFailed(job *userapi.Job) *userapi.Job {
	if job.Phase == string(uws.Error) && job.Error != nil && job.Error.Class == string(definition.ClassUser) {
		return job
	}
	return nil
}

// explainFailure says what a job has lacked, and how to add it. job may be nil.
func (r *scriptRun) explainFailure(job *userapi.Job, origin *receive.Origin) {
	if job == nil {
		return
	}
	r.news.AfterFailure()
	if origin.InPlace != "" {
		return
	}

	dir := origin.Dir()
	log := string(pathsOfJob(origin).Replace([]byte(r.logTail.String() + "\n" + job.Error.Message)))
	git, isGitLeftOut := gitOf(origin)

	lacking := joblog.Lacking(log, dir, origin.Sent, origin.HasDelivered)
	deleted := slices.DeleteFunc(joblog.Complaints(log, dir), func(p string) bool { return !origin.IsDeletedOutput(p) })
	switch {
	case len(deleted) > 0:
		made, _ := origin.Record.At(delivery.WithoutLinks(origin.Local(deleted[0])))
		r.insist("The job did not get %s, which an earlier job wrote and which was deleted since. That job ran: %s",
			deleted[0], made.Step.Line())
	case lacking != nil:
		r.insist("The job did not get %s. Add %s%s", project.Some(lacking), withOptions(lacking), orInFile(lacking))
	case isGitLeftOut && joblog.LacksGit(log):
		r.insist("The job did not get the git repository. Add %s, which uploads its whole history.", withOptions([]string{git}))
	case r.script == nil, slices.ContainsFunc(job.Warnings(), isAdviceOnModule):
	case joblog.LacksSoftware(log):
		r.script.AdviseOnList(joblog.LacksProgram(log))
	}
}

// isAdviceOnModule reports whether a note is the agent's advice after a ModuleNotFoundError. Agents give it no code.
func isAdviceOnModule(note string) bool { return strings.Contains(note, "--packages current") }

func orInFile(paths []string) string {
	if slices.ContainsFunc(paths, filelist.IsHidden) {
		return ""
	}
	return ", or list such paths once under \"with\" in the table [run] of " + project.OptionsFile + "."
}

func pathsOfJob(origin *receive.Origin) *joblog.Paths {
	return joblog.NewPaths(origin.Dir(), origin.UploadedLevels())
}

func withOptions(paths []string) string {
	const most = 8
	var words []string
	for _, p := range paths[:min(len(paths), most)] {
		words = append(words, "--with", p)
	}
	return shellword.Join(words)
}
