package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/signal"
	"slices"
	"strings"
	"time"

	"consort/cmd/consort/cli/ownscript"
	"consort/cmd/consort/cli/receive"
	"consort/shared/definition"
	"consort/shared/errno"
	"consort/shared/shellword"
	"consort/shared/siteapi"
	"consort/shared/userapi"
	"consort/shared/uws"
)

func (r *scriptRun) runJob(ctx context.Context) error {
	const maxLabel = 60
	r.job.Settings.Label = cmp.Or(r.job.Settings.Label, new(r.script.Title(maxLabel)))
	if err := r.makeProject(ctx); err != nil {
		return err
	}
	if err := r.checkAwaited(); err != nil {
		return err
	}
	if err := r.checkSites(ctx); err != nil {
		return err
	}
	if err := r.noteKey(); err != nil {
		return err
	}
	var made userapi.Submitted
	err := r.send(ctx, func() (err error) {
		ctx, stop := r.submitContext(ctx)
		defer stop()
		made, err = r.c.Submit(ctx, r.job)
		if httpStatus(err) == http.StatusConflict && r.flags.key != "" {
			made, err = r.findKeyedJob(err)
			return err
		}
		if userapi.IsTemporary(err) || ctx.Err() != nil {
			return explainSubmitError(err, &r.job, "")
		}
		return err
	})
	if err != nil || r.flags.dryRun {
		return err
	}
	r.tie.set(tied{Job: made.ID})
	r.noteShell(made.ID)
	_, version, _ := strings.Cut(r.job.Definition, "@")
	r.warnIfUnrecorded(made.ID, r.script.Origin.SaveJob(made.ID, version))
	if r.warnAboutJob(&made); r.flags.reuse {
		r.reportReuse(ctx, r.c, &made, true)
	}
	if r.python != nil {
		r.python.answer.Job = made.ID
		return r.leaveToPython(made.ID)
	}
	job, err := r.c.Job(context.WithoutCancel(ctx), made.ID)
	if err != nil {
		return adviseAttaching(err, attachWords(made.ID, &r.script.Origin))
	}
	if r.isSbatch {
		return r.finishSbatchJob(ctx, job)
	}
	if !r.detach {
		return r.finishJob(ctx, job, &r.script.Origin)
	}
	r.notify("The job requests %s. Get its log and its files with: consort run --attach %s", r.grantText(job), job.ID)
	return r.printID(job.ID, job)
}

func (r *scriptRun) printID(id string, whole any) error {
	if r.output == jsonFormat {
		return r.printJSON(whole)
	}
	_, err := fmt.Fprintln(r.Out, safeLine(id))
	return err
}

func (r *scriptRun) grantText(j *userapi.Job) string {
	if r.account.AsWritten && (j.RunLimitSeconds == 0 || j.RunLimitSeconds == ownscript.LongestRun) {
		return "the resources in its #SBATCH lines"
	}
	if r.account.AsWritten {
		return "the resources in its #SBATCH lines, and a time limit of " + secondsText(float64(j.RunLimitSeconds))
	}
	cores := "1 core"
	if n := j.Resources.Cores * j.Resources.Tasks; n > 1 {
		cores = fmt.Sprint(n, " cores")
	}
	limit := secondsText(float64(j.RunLimitSeconds))
	if j.MaxParts > 0 {
		limit += fmt.Sprintf(" for each part (at most %d)", j.MaxParts)
	}
	return fmt.Sprintf("%s, %s of memory and a time limit of %s", cores, sizeText(j.Resources.MemoryBytes), limit)
}

func adviseAttaching(err error, id string) error {
	if errno.IsDiskFull(err) { // the usual advice, to repeat the command, would compute the job again
		return &advice{errors.New(err.Error()), "Free some disk space, and get the job's files with: consort run --attach " + id}
	}
	return &advice{err, "Get its log and its files with: consort run --attach " + id}
}

// finishJob follows a job, fetches its files, and returns its status.
func (r *scriptRun) finishJob(ctx context.Context, job *userapi.Job, origin *receive.Origin) error {
	id := job.ID
	r.connectStdout(origin)
	err := r.follow(ctx, job, origin)
	inputErr := r.checkInput()
	if ctx.Err() != nil {
		var stop func()
		ctx, stop, err = r.offerAbort(ctx, "job "+id, func(ctx context.Context) error {
			if err := r.c.Abort(ctx, job.Ref()); err != nil {
				return err
			}
			r.notify("Waiting for the files that the job has written so far.")
			return r.awaitFiles(ctx, id)
		})
		defer stop()
	}
	if err == nil {
		job, err = r.c.Job(ctx, id)
	}
	back := &scriptFiles{scriptRun: r, origin: origin, said: map[fileTopic][]string{}}
	if err == nil {
		for _, note := range r.warningsOf(job, siteapi.NoteRemoved) {
			if origin.Stdout == "" || !isAboutCutStdout(job, note) {
				r.insist("Warning: %s", note)
			}
		}
	}
	if err == nil && origin.InPlace == "" {
		err = back.fetch(ctx, job, origin.Results)
	}
	if err == nil {
		r.notePrinted(origin)
		err = origin.FinishJob(ctx, r.c, job)
	}
	if err == nil {
		r.settleSubmission(job, origin, len(back.withheld) > 0)
	}
	back.finish(ctx)
	if inputErr != nil || r.hasWarnedOfInput {
		r.forgetStdout(origin)
	}
	if err != nil {
		return adviseAttaching(err, attachWords(id, origin))
	}
	if origin.SharesStdout {
		r.insist(sharedOutput, safeLine(origin.Stdout))
	}
	for _, warning := range origin.RemovalWarnings(job) {
		r.insist("Warning: %s", warning)
	}
	if uws.Phase(job.Phase).Final() {
		r.markDelivered(id)
	}

	if len(back.withheld) > 0 {
		r.adviseFetching(job, back.withheld)
	}
	if r.output == jsonFormat {
		if err := r.printJSON(job); err != nil {
			return err
		}
	}
	r.warnOfMissingGit(job, origin)
	r.explainFailure(ifFailed(job), origin)

	losses := cmp.Or(inputErr, r.checkStdout(job, origin), back.checkLosses(), back.checkCollected(job), checkRetractedReads(origin))
	if job.Phase == string(uws.Completed) {
		return losses
	}
	if r.python != nil && job.Phase != string(uws.Archived) { // Python reports a failure of the script itself
		return nil
	}
	if job.MaxParts > 0 && job.Phase == string(uws.Aborted) {
		return &advice{endOfScript(job), adviceAfterParts(job, origin)}
	}
	return endOfScript(job)
}

// checkCollected fails if the site has not collected some outputs. The job's notes have said which.
func (f *scriptFiles) checkCollected(job *userapi.Job) error {
	if i := slices.IndexFunc(job.Notes, f.isAboutLoss); i >= 0 {
		return &advice{
			fmt.Errorf("%w: %s", errIncomplete, safeLine(job.Notes[i])),
			"The other files have arrived. If you do not need these paths, let the script remove them before it ends.",
		}
	}
	return nil
}

// settleSubmission decides what a later --attach will do for a job whose files have arrived.
func (r *scriptRun) settleSubmission(job *userapi.Job, origin *receive.Origin, hasWithheld bool) {
	if hasWithheld {
		origin.Step.NeededUntil = cmp.Or(job.Destruction, time.Now().AddDate(1, 0, 0))
	}
	switch {
	case hasWithheld && (r.attach == "" || r.asked.Results == ""):
		origin.IsDelivered = true // otherwise --fetch also delivers the other files again
		origin.KeepForAttach()
	case uws.Phase(job.Phase).Final() && r.attach == "" && origin.Step.Keyed.Key == "":
		origin.Step.Submission = nil
	}
}

// adviseFetching prints the command that delivers the withheld files of a job.
func (r *scriptRun) adviseFetching(job *userapi.Job, withheld []receive.Withheld) {
	line := "consort run --attach " + job.ID + " " + receive.FetchOptions(withheld)
	if r.attach != "" && r.asked.Results != "" {
		line += " -d " + shellword.Quote(r.asked.Results)
	}

	until := "the job is deleted"
	if !job.Destruction.IsZero() {
		until = job.Destruction.Format(time.DateOnly)
	}
	r.insist("The server keeps the other files until %s. Download them with: %s", until, line)
}

// awaitFiles waits until the site has sent what an aborted job has left.
func (r *scriptRun) awaitFiles(ctx context.Context, job string) error {
	if r.python != nil {
		return r.checkFilesReady(ctx, job)
	}
	return r.copyLog(ctx, r.c, job, "stderr", logFlags{follow: true}, io.Discard) // it ends with the attempt
}

// offerAbort is called after a signal. If the user wants the abort, it returns a context that the next Ctrl-C ends.
func (r *scriptRun) offerAbort(
	interrupted context.Context, what string, abort func(context.Context) error,
) (context.Context, func(), error) {
	ctx, stop := signal.NotifyContext(context.WithoutCancel(interrupted), os.Interrupt)
	if r.abortOnExit { // endTie aborts; a pipeline must not take half-written files for outputs
		return ctx, stop, context.Cause(interrupted)
	}
	isCtrlC := strings.Contains(context.Cause(interrupted).Error(), os.Interrupt.String())
	if !isCtrlC || !r.canAsk() || !r.agrees(ctx, "\nAbort "+what+"?") {
		kind, id, _ := strings.Cut(what, " ")
		return ctx, stop, fmt.Errorf("%s continues; to stop it, run: consort %s abort %s", what, kind, id)
	}
	return ctx, stop, abort(ctx)
}

// linuxSignals are in the order of their numbers, which other systems do not share.
var linuxSignals = strings.Fields(`HUP INT QUIT ILL TRAP ABRT BUS FPE KILL USR1 SEGV USR2 PIPE ALRM TERM STKFLT CHLD CONT
	STOP TSTP TTIN TTOU URG XCPU XFSZ VTALRM PROF WINCH IO PWR SYS`)

// endOfScript returns nil, a scriptStatus, or why the script did not run to its end.
func endOfScript(job *userapi.Job) error {
	why := cmp.Or(job.Error, &userapi.Error{Message: job.Reason})
	if job.Phase == string(uws.Completed) {
		return nil
	}
	if job.Phase == string(uws.Error) && why.Class == string(definition.ClassUser) && len(job.Attempts) > 0 {
		last := job.Attempts[len(job.Attempts)-1]
		if i := slices.Index(linuxSignals, strings.TrimPrefix(last.Signal, "SIG")); i >= 0 {
			return fmt.Errorf("%s%w", why.Message, scriptStatus(128+i+1))
		} else if last.ExitCode != nil && *last.ExitCode != 0 {
			return scriptStatus(*last.ExitCode)
		}
	}
	err := fmt.Errorf("job %s is %s: %s", job.ID, job.Phase, why.Message)
	code := siteapi.FailureCode(cmp.Or(job.ReasonCode, why.Code), why.Message, "")
	switch {
	case code == siteapi.FailureRunLimit && job.MaxParts == 0:
		return &advice{err, "Give the job more time with --duration. A script that saves its state can run in " +
			"parts, with --checkpoint PATTERN and --max-parts."}
	case code == siteapi.FailureMemory:
		return &advice{err, "Give the job more memory with --memory."}
	case job.Phase == string(uws.Held):
		return &advice{err, fmt.Sprintf("Continue with: consort job run %s; consort run --attach %[1]s", job.ID)}
	}
	return err
}
