package cli

import (
	"context"
	"slices"
	"strings"

	"consort/shared/definition"
	"consort/shared/ids"
	"consort/shared/script"
	"consort/shared/siteapi"
	"consort/shared/userapi"
)

// A script is sealed, so that its crate can leave out the names of private files. Sealing changes the digest and needs
// current agents, so a script keeps its plain form wherever the seal would cost the user a stored job or a site.

// seal replaces the bundle of a new project.
func (r *scriptRun) seal(ctx context.Context) error {
	r.plain = r.project.Bundle

	earlier := r.script.Earlier
	if r.staysPlain || earlier != nil && !earlier.Definition.IsSealed() {
		return nil
	}
	if earlier == nil && r.asked.IsRepeatable {
		isStored, err := r.isStored(ctx, r.plain)
		if isStored || err != nil { // --reuse and --key find a job by the digest of its script
			return err
		}
	}

	sealed, err := script.Seal(r.plain, r.key)
	if err != nil {
		return err
	}
	r.project.Bundle = sealed
	return nil
}

// isStored reports whether the server has this version of the user's script.
func (r *scriptRun) isStored(ctx context.Context, b *definition.Bundle) (bool, error) {
	scope, err := r.scopeOf(ctx, b.Digest)
	if err != nil {
		return false, err
	}

	isStored, err := r.c.HasScript(ctx, ids.ScriptName(scope.Owner, b.Definition.Name), b.Digest)
	if isLastingRefusal(err) { // the submission reports what matters
		return false, nil
	}
	return isStored, err
}

// unsealFor gives up the seal because of an older program.
func (r *scriptRun) unsealFor(what string) {
	if r.project.Bundle.Definition.IsSealed() {
		r.staysPlain = true
		r.news.Notef("A crate of this job will show the names of all uploaded files, even unread ones, because "+
			"%s needs an upgrade.", what)
	}
}

func needsNewerAgent(s userapi.SiteAnswer) bool {
	return strings.HasPrefix(s.Needs, siteapi.FeatureLevelPrefix)
}

// fitSeal returns errScriptChanged if only the seal keeps the job from a site.
func (r *scriptRun) fitSeal(ctx context.Context, trial userapi.Submission, answers *userapi.SiteAnswers) error {
	isDecisive := r.project.Bundle.Definition.Level() > r.plain.Definition.Level()
	if !isDecisive || r.script.Earlier != nil || !slices.ContainsFunc(answers.Sites, needsNewerAgent) {
		return nil
	}

	ofPlain, err := r.c.CheckScript(ctx, r.plain, trial)
	if err != nil {
		return err
	}
	for _, old := range answers.Sites {
		runsPlain := func(s userapi.SiteAnswer) bool { return s.Site == old.Site && mayRun(s) }
		if needsNewerAgent(old) && slices.ContainsFunc(ofPlain.Sites, runsPlain) {
			r.unsealFor("the agent of " + old.Site)
			return errScriptChanged
		}
	}
	return nil
}
