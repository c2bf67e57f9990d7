package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
	"time"

	"consort/cmd/consort/cli/news"
	"consort/cmd/consort/cli/project"
	"consort/cmd/consort/cli/selection"
	"consort/shared/filelist"
	"consort/shared/ids"
	"consort/shared/packages/solve"
	"consort/shared/retry"
	"consort/shared/siteapi"
	"consort/shared/userapi"
)

// errScriptChanged means that the command begins again with other files.
var errScriptChanged = errors.New("the script has changed")

// noticedBytes is the size of an upload that takes long enough to be announced.
const noticedBytes = 10e6

func (r *scriptRun) makeProject(ctx context.Context) (err error) {
	var update *solve.Update
	if r.update {
		update = new(solve.Update)
	}
	r.project, err = r.script.Project(ctx, update)
	if err != nil {
		return err
	}
	if r.script.Batch != nil && r.account.Slurm == nil && r.job.Settings.RunLimit == nil {
		r.news.Notef("Warning: the script has no #SBATCH --time, so its time limit is one hour, not the " +
			"partition's default.")
	}
	return r.seal(ctx)
}

// send stores and signs the script, and calls submit while the server holds the files of its rows.
func (r *scriptRun) send(ctx context.Context, submit func() error) (err error) {
	defer func() {
		if err != nil && ctx.Err() == nil && !userapi.IsTemporary(err) { // the cause may be a wrong hash
			r.script.ForgetHashes(r.uploaded)
		}
	}()

	if err := r.trySlurm(ctx); err != nil {
		return err
	}
	r.script.ReportProducts()
	b := r.project.Bundle
	requests, err := r.script.Requests(b.Definition)
	if err != nil {
		return err
	}
	if r.account.InPlace != nil && r.asked.Sweep != "" && !r.flags.dryRun {
		r.rememberRows(r.account.InPlace.Number, requests)
	}
	r.holder = cmp.Or(r.holder, userapi.FolderPrefix+filelist.Hash([]byte(r.job.Key + b.Digest))[:16])
	if err := r.sendFolder(ctx); err != nil || r.flags.dryRun {
		return err
	}

	if err := r.script.NoteOriginal(b.Digest); err != nil {
		return err
	}

	withoutSecrets := r.job.Fields
	if r.job.Definition, err = r.Store(ctx, r.project); err == nil {
		err = r.Sign(ctx, r.job.Definition, b.Digest, requests)
	}
	if err == nil {
		err = r.addSecrets(ctx)
	}
	if err == nil {
		r.script.Origin.Federation = r.federation
		err = r.storeSources(ctx)
	}
	if err == nil {
		err = r.submitWithShell(ctx, submit)
	}
	if errors.Is(err, errScriptChanged) {
		r.job.Fields = withoutSecrets // they are signed for this digest
		return err
	}
	if r.hasSent && err == nil {
		r.c.ReleaseFiles(ctx, r.holder)
	} else if r.hasSent {
		r.notify("The uploaded files are kept for a day. To free the space sooner: consort upload rm %s", r.holder)
	}
	return err
}

// sendFolder sends what the server lacks.
func (r *scriptRun) sendFolder(ctx context.Context) error {
	contents := r.script.Contents()
	var all []userapi.SweepFile
	for _, e := range contents {
		all = append(all, userapi.SweepFile{SHA256: e.SHA256, Size: e.Size})
	}
	slices.SortFunc(all, func(a, b userapi.SweepFile) int { return cmp.Compare(a.SHA256, b.SHA256) }) // as the server stores them
	answer, err := r.c.MissingFiles(ctx, r.holder, all)
	if err != nil {
		return err
	}
	if r.resend {
		answer = all
	}
	var missing []userapi.SweepFile
	var files filelist.List
	for _, f := range answer {
		if e, isOwn := contents[f.SHA256]; isOwn {
			missing, files = append(missing, userapi.SweepFile{SHA256: e.SHA256, Size: e.Size}), append(files, e)
		}
	}
	if err := r.announce(ctx, files, len(all)); err != nil || r.flags.dryRun || len(files) == 0 {
		return err
	}

	held := userapi.HeldFiles{Holder: r.holder, Title: r.script.Name(), Open: func(e filelist.Entry) (filelist.File, error) {
		return os.Open(contents[e.SHA256].Path)
	}}
	r.hasSent = true
	r.uploaded = files
	if err := r.Send(ctx, held, missing); err != nil {
		return r.explainUpload(ctx, err, files)
	}
	return nil
}

// explainUpload looks for the cause of a failed upload among the local files.
func (r *scriptRun) explainUpload(ctx context.Context, err error, files filelist.List) error {
	if errors.Is(err, fs.ErrNotExist) {
		hasVanished, needed := r.script.LeaveOutVanished()
		if hasVanished {
			return errScriptChanged
		}
		err = cmp.Or(needed, err)
	} else if changed := r.script.CheckUnchanged(files); changed != nil && ctx.Err() == nil && !userapi.IsTemporary(err) {
		err = fmt.Errorf("%w (%w)", changed, err)
	}
	if problem, isRefused := errors.AsType[*userapi.Problem](err); isRefused && problem.Code == "over-limit" {
		return &advice{err, strings.TrimSpace(r.script.AdviceOnSize(files) + "\n" + r.adviceOnPartialUpload())}
	}
	return &advice{err, "Repeat the command within a day to resume the upload. " + r.adviceOnPartialUpload()}
}

func (r *scriptRun) adviceOnPartialUpload() string {
	return "To delete the partial upload: consort upload rm " + r.holder
}

// announce says which of all files are sent, the largest first, and asks if that is much.
func (r *scriptRun) announce(ctx context.Context, files filelist.List, all int) error {
	if all == 0 && r.account.InPlace != nil {
		return nil
	}
	if len(files) == 0 {
		r.news.Say(news.Detail("Nothing to upload: the server already has all files."))
		return nil
	}
	slices.SortFunc(files, func(a, b filelist.Entry) int { return cmp.Or(cmp.Compare(b.Size, a.Size), cmp.Compare(a.Path, b.Path)) })
	var paths []string
	for _, e := range files {
		paths = append(paths, e.Path)
	}
	what := fmt.Sprintf("%d of %s, %s: %s", len(files), countFiles(int64(all)), bytesText(files.Size()), project.Some(paths))
	const limit = "uploads over 100 MB or 5,000 files need confirmation"
	isLarge := selection.Amount{Bytes: files.Size(), Files: len(files)}.IsLarge()
	isFirst := len(r.record.Steps()) == 0
	switch {
	case r.flags.dryRun:
		r.notify("This command would upload %s", what)
	case !isLarge || r.yes || r.acceptsLarge:
		if files.Size() > noticedBytes || isFirst {
			r.notify("Uploading %s", what)
		}
	case r.canAsk() && r.agrees(ctx, "This command would upload "+what+"; "+limit+". Continue?"):
		r.acceptsLarge = true
	default:
		return &advice{fmt.Errorf("this command would upload %s; %s", what, limit),
			strings.TrimSpace("Nothing was uploaded. Confirm with --yes. " + r.script.AdviceOnSize(files))}
	}
	return nil
}

// mayRun reports whether a site accepts a job now, or will without a change of its rules.
func mayRun(s userapi.SiteAnswer) bool {
	return s.Accepts || slices.Contains([]string{"problem", "drain", "downtime"}, s.Rule)
}

// checkSites fails if the job could wait for ever.
func (r *scriptRun) checkSites(ctx context.Context) error {
	trial := r.job
	trial.Fields = slices.Concat(trial.Fields, r.script.Rows.FirstResources())
	for end := time.Now().Add(sitePatience); ; {
		answers, err := r.c.CheckScript(ctx, r.project.Bundle, trial)
		if err != nil {
			return err
		}

		switch {
		case r.flags.dryRun && r.output == jsonFormat:
			return cmp.Or(r.printJSON(answers), noSiteError(answers))
		case r.flags.dryRun:
			return cmp.Or(r.printSiteAnswers(answers, ""), noSiteError(answers))
		case len(answers.Sites) == 0 || slices.ContainsFunc(r.account.Sites, r.isAwaited) || slices.ContainsFunc(answers.Sites, mayRun):
			return nil
		case r.detach || time.Now().After(end) || retry.Sleep(ctx, siteGap) != nil:
			return r.explainRefusals(ctx, answers)
		}
	}
}

func (r *scriptRun) explainRefusals(ctx context.Context, answers *userapi.SiteAnswers) error {
	var lines []string
	for _, s := range answers.Sites {
		lines = append(lines, "  "+safeLine(s.Site+": "+s.Text))
	}
	for _, s := range r.account.Sites {
		lacksKey := func(a userapi.SiteAnswer) bool { return a.Site == s.Name && a.Rule == "policy" }
		if isDown(s) {
			lines = append(lines, "  "+s.Name+": it is offline"+whyDown(s)+userapi.RestartAdvice(s.Name))
		} else if slices.ContainsFunc(answers.Sites, lacksKey) {
			lines = append(lines, "Add this machine's key to "+s.Name+" with: consort site connect USER@HOST",
				"On the cluster itself, leave out USER@HOST.")
		}
	}
	if slices.ContainsFunc(answers.Sites, func(s userapi.SiteAnswer) bool { return s.Rule == "policy" && !ids.IsPersonal(s.Site) }) {
		lines = append(lines, "A site's administrator can allow your scripts with: "+r.allowCommand(ctx))
	}
	for _, s := range answers.Sites {
		if strings.HasPrefix(s.Needs, siteapi.FeatureLevelPrefix) && ids.IsPersonal(s.Site) {
			lines = append(lines, "Upgrade the site's agent with: consort site connect --upgrade "+
				ids.ShortSite(s.Site))
		}
	}
	if r.script.IsLockedForNewerSites(r.project.Bundle.Definition.Lock) {
		lines = append(lines, "To choose packages that fit the oldest of your sites, add --update-packages.")
	}
	if slices.ContainsFunc(answers.Sites, func(s userapi.SiteAnswer) bool { return s.Rule == "packages" }) {
		lines = append(lines, "To use only the software installed at a site, add --software NAME or --packages none.")
	}
	text := strings.Join(append(lines, answers.Advice...), "\n")
	isBuiltForOthers := func(s userapi.SiteAnswer) bool { return strings.HasPrefix(s.Needs, siteapi.FeaturePlatform("")) }
	if slices.ContainsFunc(answers.Sites, isBuiltForOthers) || r.isSbatch {
		return &advice{noSiteError(answers), text + "\nNothing was uploaded."}
	} else if !r.detach {
		return &advice{noSiteError(answers), text + "\nNothing was uploaded. With --detach, the job waits until a " +
			"site accepts it."}
	}
	r.notify("Warning: %v, so the job will wait.\n%s", noSiteError(answers), text)
	return nil
}
