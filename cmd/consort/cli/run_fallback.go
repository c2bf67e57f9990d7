package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"consort/cmd/consort/cli/news"
	"consort/cmd/consort/cli/selection"
	"consort/shared/definition"
	"consort/shared/filelist"
	"consort/shared/userapi"
)

// What "consort run" adds by default must not stop a command that works without it. Each function here gives up such a
// default, says so, and returns errScriptChanged. A stored sweep gives up nothing, because that would be an edit.

// errScriptChanged means that the command begins again with what is left of the script.
var errScriptChanged = errors.New("the script has changed")

func (r *scriptRun) beginAgain(warning string, leftOut []string, err error) error {
	if err != nil {
		return err
	}
	if leftOut != nil {
		r.news.Say(news.Urgent(warning), leftOut...)
	}
	return errScriptChanged
}

// fitUpload avoids the question about a large upload.
func (r *scriptRun) fitUpload(missing filelist.List) error {
	isLarge := missing.Size() > largeBytes || len(missing) > largeCount
	if !isLarge || r.yes || r.script.Earlier != nil {
		return nil
	}
	leftOut, err := r.script.Trim(missing, selection.Amount{Bytes: largeBytes, Files: largeCount})
	if leftOut == nil {
		return err
	}
	return r.beginAgain(selection.TooLarge.Message(), leftOut, err)
}

// fitChanges goes on without the files that another program has written during the upload.
func (r *scriptRun) fitChanges() error {
	leftOut, err := r.script.LeaveOutChanged()
	if leftOut == nil {
		return err
	}
	return r.beginAgain(selection.Changing.Message(), leftOut, err)
}

// fitSites adapts the script to an older server, or to sites that would all refuse it.
func (r *scriptRun) fitSites(answers *userapi.SiteAnswers, err error) error {
	if r.script.Earlier != nil {
		return nil
	}
	if again := r.fitShell(answers, err); again != nil {
		return again
	}
	if again := r.fitStreams(answers, err); again != nil {
		return again
	}
	if again := r.fitBuilds(answers, err); again != nil {
		return again
	}
	if refusal := r.refuseOlderForParts(answers, err); refusal != nil {
		return refusal
	}
	if isTooNewForServer(err) {
		return r.fitOlder("the server")
	}
	if err != nil || slices.ContainsFunc(answers.Sites, mayRun) {
		return nil
	}

	for _, s := range answers.Sites {
		if needsNewerAgent(s) {
			if again := r.fitOlder("the agent of " + s.Site); again != nil {
				return again
			}
		}
	}
	for _, s := range answers.Sites {
		if s.Rule == "packages" && r.script.LeaveOutNewPackages("site "+s.Site+" refuses the packages: "+s.Text) {
			return errScriptChanged
		}
	}
	return nil
}

// whatIsTooOld names the program that keeps the job from all sites, or returns "".
func whatIsTooOld(answers *userapi.SiteAnswers, err error) string {
	if isTooNewForServer(err) {
		return "the server"
	}
	if err != nil || slices.ContainsFunc(answers.Sites, mayRun) {
		return ""
	}
	if old := slices.IndexFunc(answers.Sites, needsNewerAgent); old >= 0 {
		return "the agent of " + answers.Sites[old].Site
	}
	return ""
}

// fitShell gives up the environment of this shell.
func (r *scriptRun) fitShell(answers *userapi.SiteAnswers, err error) error {
	what := whatIsTooOld(answers, err)
	if what == "" || !r.account.HasShell() {
		return nil
	}
	r.insist("Warning: %s needs an upgrade. Until then, the job gets the environment of a new login, and not the "+
		"environment of this shell.", what)
	r.script.UseLogin()
	return errScriptChanged
}

// fitBuilds gives up the source archives of the lock.
func (r *scriptRun) fitBuilds(answers *userapi.SiteAnswers, err error) error {
	what := whatIsTooOld(answers, err)
	archives := r.project.Bundle.Definition.Lock.Archives()
	if what == "" || archives == nil || r.script.NoBuilds {
		return nil
	}
	r.script.NoBuilds = true
	r.insist("Warning: %s needs an upgrade to build %s from source. Until then, only versions that have wheels are used.",
		what, strings.Join(archives, ", "))
	return errScriptChanged
}

func (r *scriptRun) fitOlder(what string) error {
	if r.script.IsForOlderSite || r.project.Bundle.Definition.Level() < definition.LevelFourthRelease {
		return nil
	}
	r.unsealFor(what)
	if r.account.Slurm != nil {
		r.news.Warnf("Warning: %s needs an upgrade. Until then, a job script's time limit, signals and environment "+
			"differ from what sbatch would give it.", what)
	}
	leftOut, err := r.script.FitOlderSite()
	warning := "Warning: " + what + " needs an upgrade, so these parts of the project are uploaded only with --with"
	return r.beginAgain(warning, leftOut, err)
}

// fitRefusal tries a plainer script if the quota is full, or if an older client may have used the idempotency key.
// It returns other errors as they are.
func (r *scriptRun) fitRefusal(ctx context.Context, refusal error) error {
	problem, isRefused := errors.AsType[*userapi.Problem](refusal)
	if !isRefused || r.script.Earlier != nil {
		return refusal
	}
	isKeyUsed := problem.Code == "conflict" && r.flags.key != ""
	if !isKeyUsed && problem.Code != "over-limit" {
		return refusal
	}

	refused := r.project.Bundle.Digest
	r.script.IsForOlderSite = r.script.IsForOlderSite || isKeyUsed
	leftOut, err := r.script.LeaveOutExtras()
	if err != nil {
		return err
	}
	r.script.LeaveOutNewPackages(problem.Error())
	if r.makeProject(ctx) != nil || r.project.Bundle.Digest == refused {
		return refusal
	}

	if r.hasSent {
		r.c.ReleaseFiles(ctx, r.holder)
		r.holder = ""
		r.hasSent = false
	}
	return r.beginAgain(fmt.Sprintf("Warning: %v; trying without these parts of the project", problem), leftOut, nil)
}
