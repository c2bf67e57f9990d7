package jobpage

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"consort/coordinator/api/page"
	"consort/coordinator/auth"
	"consort/coordinator/content"
	"consort/coordinator/jobs"
	"consort/coordinator/scheduler"
	"consort/coordinator/state"
	"consort/shared/definition"
	"consort/shared/script"
	"consort/shared/siteapi"
	"consort/shared/sweep"
	"consort/shared/userapi"
	"consort/shared/uws"
)

// jobHead is the name of a job, its phase, and what its user can do.
type jobHead struct {
	Phase, Title        string
	CodeURL, Code       string
	Version, ID         string
	CodeNotice          string // why this version is deprecated or withdrawn
	Status              string // "running for" with Since, or "completed" with At
	Since, At           time.Time
	RunURL, AgainURL    string // "" if the user cannot do this
	ConfirmURL          string
	CanAbort, CanDelete bool
	IsSigned            bool   // a page can repeat the job, but not change it
	Command             string // of a script, unless it is the title
	Variables           string // of a script, for its owner
	AgainIsBest         bool
	CanShare            bool
	SharedBy            string // the owner, if the job is only shared with the user
	IsOfGuest           bool   // and the user is one
	PublicURL           string // of its page for the public; "" if it is not public
	Relatives           []relative
	Newer               string // version of the code
	Outdated            []string
}

func (d *jobData) title() string {
	if start, isCut := strings.CutSuffix(d.Label, "…"); isCut && strings.HasPrefix(d.Definition.CommandLine(), start) {
		return d.Definition.Title // has more of the command
	}
	return cmp.Or(sweep.ShortName(d.Row), d.Label, d.Definition.Title, d.Job.Job.Definition)
}

func (d *jobData) ownCommand() string {
	if d.Definition.Script == nil {
		return ""
	}
	asked := d.Asked()
	return asked.OwnCommand()
}

func (v *jobView) head(ctx context.Context, d *jobData) jobHead {
	code := d.Job.Job.Definition
	h := jobHead{
		Phase: d.Phase, Title: d.title(), CodeURL: v.codeURL(d), Version: d.DefinitionVersion,
		ID: d.Id, ConfirmURL: v.path("jobs", "confirm"), CodeNotice: v.Jobs.DefinitionNotice(d.Job),
		Relatives: v.relatives(ctx, d), Code: v.Jobs.ShownName(code, d.DefinitionVersion), IsSigned: d.Definition.IsPrivate(),
	}
	if line := d.ownCommand(); line != h.Title {
		h.Command = line
	}
	h.Variables = script.VariablesText(v.Jobs.Variables(v.user, d.Job))
	h.Newer = v.Jobs.NewerVersion(v.user, d.Job)
	outdated, _ := v.Jobs.Outdated(v.user, d.Job) // the job was just read from the same state
	for _, note := range append(outdated, v.Jobs.OwnFileNotes(v.user, d.Job, d.attempts)...) {
		h.Outdated = append(h.Outdated, page.Sentence(page.ForBrowser(note)))
	}
	since := func(status string, us int64) { h.Status, h.Since = status, time.UnixMicro(us) }
	switch phase := d.phase(); {
	case phase.Final():
		h.Status = strings.ToLower(page.PhaseWord(d.Phase))
		h.At = time.UnixMicro(cmp.Or(d.EndedUs, d.CreatedUs))
	case phase == uws.Pending:
		h.Status, h.At = "created", time.UnixMicro(d.CreatedUs)
	case phase == uws.Queued:
		since("waiting for", d.QueuedUs)
	case phase == uws.Executing && d.Attempt != nil && d.Attempt.RunningUs > 0:
		since("running for", d.Attempt.RunningUs)
		if d.Attempt.Part > 1 {
			h.Status = fmt.Sprintf("part %d %s", d.Attempt.Part, h.Status)
		}
	}

	object := auth.Job(d.Job.Job)
	if v.Guard.Allow(v.user, auth.ReadSources, object) != nil {
		h.SharedBy = cmp.Or(d.Owner, "anonymous")
	}
	if len(v.Guard.PublicResults(v.user, d.Job.Job)) > 0 {
		h.PublicURL = v.path("public", d.Id)
	}
	h.IsOfGuest = v.Guard.IsGuest(v.user) && d.Owner == v.user.Owner()
	h.CanShare = v.Guard.Allow(v.user, auth.ShareJob, object) == nil
	if v.Guard.Allow(v.user, auth.ChangeJob, object) != nil {
		return h
	}
	isDraft := d.phase() == uws.Pending
	if isDraft || d.phase() == uws.Held && !d.HasRunInPlace() {
		h.RunURL = v.path("jobs", d.Id, "run")
	}
	if d.phase().Final() && h.CodeURL != "" && v.canRepeat(d) {
		h.AgainURL = h.CodeURL + "?from=" + d.Id
	}
	h.AgainIsBest = d.phase() == uws.Error
	h.CanAbort = !isDraft && !d.phase().Final()
	h.CanDelete = !h.CanAbort && h.PublicURL == ""
	return h
}

func (v *jobView) canRepeat(d *jobData) bool {
	if !d.Definition.IsPrivate() {
		current, err := v.Definitions.Find(v.user, d.Definition.Name)
		return err != nil || current.Closed == "" // a draft has no current version
	}
	version, err := v.Jobs.Version(d.Job)
	return err == nil && page.WhyNotAgain(v.user, version) == ""
}

// notice is the answer to the first question of the user: why does the job wait, or why did it fail?
type notice struct {
	Class string // error, waiting, or "" for information
	Title string
	Since time.Time // ends the title with the time since then; zero: it does not
	Text  string

	LinkText, URL string

	Sites *page.SiteAnswers // to a job that waits for a site or in a batch queue; else nil

	Lines  []logLine // the last ones of stderr
	LogURL string
}

func (v *jobView) notice(ctx context.Context, d *jobData, log *logView) (*notice, error) {
	n := &notice{Class: "waiting"}
	switch d.phase() {
	case uws.Pending:
		n.Class, n.Title, n.Text = "", "This is a draft", "It waits until you press Run."
	case uws.Queued:
		n.Title, n.Text = v.whyItWaits(d)
		n.Text = page.ForBrowser(n.Text)
		if !d.AttemptOpen || d.Attempt.GetState() == state.AttemptSubmitted {
			n.Sites = page.NewSiteAnswers(v.Scheduler, v.Jobs, v.user, d.Job)
		}
	case uws.Held:
		n.Title, n.Text = "Held: "+cmp.Or(page.ForBrowser(d.Reason), "it waits for you"), adviceHeld(d)
		if strings.Contains(d.Reason, userapi.ConsentPath) && d.Owner == v.user.Owner() {
			n.LinkText, n.URL = "Choose which credentials portals may use", v.path("account", "portals")
		}
	case uws.Suspended:
		n.Title = fmt.Sprintf("The site %s has suspended the job", d.Site)
		n.Text = joinSentences(d.Reason, "The job continues automatically when the site's batch system resumes it.")
	case uws.Executing:
		n.Title, n.Text = siteReason(d)
		v.addSiteOffline(n, d)
	case uws.Error:
		n.Class, n.Title, n.Text = "error", cmp.Or(d.Failure.GetMessage(), d.Reason, "The job failed"), advice(d)
		if definition.Class(d.Failure.GetClass()) == definition.ClassTransfer {
			n.Title = capitalise(page.PlainError(n.Title))
		}
		if node := v.Sites.NodeNotice(d.Attempt); node != "" {
			n.Text = joinSentences(node)
		}
		if err := v.addLastLines(ctx, d, n, log); err != nil {
			return nil, err
		}
	case uws.Aborted:
		n.Class, n.Title = "", cmp.Or(d.Reason, "the job was aborted")
		if d.Attempt.GetClass() == string(definition.ClassRunLimit) {
			n.Class, n.Text = "waiting", "Run it again with a longer time limit, or with less to compute."
		}
		if d.AttemptOpen {
			n.Text = joinSentences(n.Text, "The site "+d.Site+" is still stopping the job.")
		}
	case uws.Archived:
		n.Class, n.Title = "", "The files of this job were deleted when their retention period ended"
		n.Text = "Parameters and provenance are kept."
	case uws.Completed:
		if d.ReusedFrom != "" {
			n.Class, n.Title = "", "These results were reused from an earlier job with the same inputs and parameters"
			n.LinkText, n.URL = "Open the earlier job", v.jobURL(ctx, d.ReusedFrom)
		}
	}
	if n.Class != "error" || strings.HasPrefix(n.Title, siteapi.AboutExit) { // others are messages of the code itself
		n.Title = strings.TrimSuffix(capitalise(n.Title), ".")
	}
	return n, nil
}

// whyItWaits explains what a job in the queue waits for.
func (v *jobView) whyItWaits(d *jobData) (title, text string) {
	if !d.AttemptOpen {
		waits, last, retried := strings.Cut(v.Scheduler.Explain(d.Job.Job), scheduler.BeforeLastAttempt)
		usual := page.UsualTime(v.Jobs.RunStats(v.user, d.Job.Job.Definition).MedianWait)
		if waits == scheduler.WaitsForSlot && usual != "" {
			text = "Jobs of this code usually wait " + usual + "."
		}
		if place := v.Scheduler.Place(v.user, d.Job.Job); place != nil {
			text = joinSentences(place.Text(), text)
		}
		if retried {
			text = joinSentences(text, "The last attempt ended: "+page.PlainError(last))
		}
		return cmp.Or(waits, "Waiting for a site"), text
	}
	if d.Attempt.GetState() == state.AttemptSubmitted {
		return "In the batch queue of " + d.Site, joinSentences(v.Scheduler.Explain(d.Job.Job))
	}
	if waits := v.Scheduler.Explain(d.Job.Job); waits != d.Reason {
		return waits, "The job continues automatically when the file is available again."
	}
	if d.Reason != "" {
		return siteReason(d)
	}
	return "The site " + d.Site + " is preparing the job", "The site downloads the inputs and then submits the job to " +
		"its batch system."
}

// siteReason returns what the site does or waits for, and the error that causes it. Agents write this as
// "paris: waits for input image: status 503". Both are empty if the job has no reason.
func siteReason(d *jobData) (title, text string) {
	doing, hasSite := strings.CutPrefix(page.PlainError(d.Reason), d.Site+": ")
	title, cause, _ := strings.Cut(doing, ": ")
	if hasSite {
		title = "The site " + d.Site + " " + title
	}
	return title, joinSentences(cause)
}

func adviceHeld(d *jobData) string {
	if definition.Class(d.Failure.GetClass()) == definition.ClassStopped {
		return "Check the log, and tell the authors of the code. Press Run to try three more parts (attempts that " +
			"continue from the last checkpoint), or Abort to end the job."
	}
	if d.Attempt.GetMayResume() {
		return "If its site reports again, the job continues automatically. Press Run to restart the job now, " +
			"perhaps at another site."
	}
	return "When the cause is fixed, press Run to continue the job. Press Abort to end it."
}

// addSiteOffline explains that a running job has no news, because its site does not report.
func (v *jobView) addSiteOffline(n *notice, d *jobData) {
	site := v.Sites.Status(d.Site)
	if !d.AttemptOpen || site.Online || site.LastSeen.IsZero() {
		return
	}
	n.Title, n.Since = fmt.Sprintf("The site %s has not reported for", d.Site), site.LastSeen
	n.Text = "The job may still be running there. Nothing is lost: the site sends its results when it is back."
}

// failureAdvice are what the user can do about each class of failure.
var failureAdvice = map[definition.Class]string{
	definition.ClassUser: "An input or a parameter is wrong, so another attempt would fail in the same way. " +
		"Correct it and run the job again.",
	definition.ClassDefinition: "The code has a bug, or it received an input that it does not expect. Check the " +
		"log; if the inputs are right, send the log to the authors of the code.",
	definition.ClassSiteTransient: "The site had a problem that may be temporary. Run the job again.",
	definition.ClassSiteConfig: "The site cannot run this code with its current configuration. The site's " +
		"administrator can correct that.",
	definition.ClassTransfer:  "An input or a result could not be transferred. Check the inputs, then run it again.",
	definition.ClassPreempted: "The batch system gave the node to another job. Run it again.",
	definition.ClassLost:      "The site was out of contact for too long. Run it again, perhaps at another site.",
	definition.ClassQuota: "A limit was reached. Request fewer resources, or ask the operator to raise " +
		"the limit.",
}

// advice explains how the code ended and what to do.
func advice(d *jobData) string {
	ended := ""
	if f := d.Attempt.GetFacts(); f.GetSignal() != "" && !strings.Contains(d.Failure.GetMessage(), f.Signal) {
		ended = fmt.Sprintf("The code was killed by signal %s.", f.Signal)
	} else if f != nil && f.GetExitCode() != 0 && !strings.Contains(d.Failure.GetMessage(), siteapi.ExitCodeWords) {
		ended = fmt.Sprintf("The code ended with exit code %d.", *f.ExitCode)
	}

	class := definition.Class(d.Failure.GetClass())
	if d.Definition.IsPrivate() && (class == definition.ClassUser || class == definition.ClassDefinition) {
		return joinSentences(ended, "Check the log. Correct the problem, then use "+
			page.SigningCommand(d.Definition)+" again")
	}
	return joinSentences(ended, failureAdvice[class])
}

// noticeLines is how many lines of stderr a notice has.
const noticeLines = 12

// addLastLines adds the end of stderr, unless the page shows that log anyway.
func (v *jobView) addLastLines(ctx context.Context, d *jobData, n *notice, log *logView) error {
	if log.Shown && log.Stream == "stderr" && log.Attempt == jobs.NewestAttempt {
		return nil
	}
	text, err := v.Jobs.OpenLog(ctx, v.user, d.Id, jobs.NewestAttempt, "stderr")
	if content.IsUnreadable(err) || errors.Is(err, jobs.ErrPrivateLog) || err == nil && text == nil {
		return nil
	}
	if err != nil {
		return err
	}
	defer text.Close()
	n.LogURL = logAddress(d.url, jobs.NewestAttempt, "stderr", 0) + logHead
	n.Lines, _, err = lastLines(text, text.Lines+1, noticeLines)
	return err
}

// joinSentences joins texts, each with a capital letter and a full stop.
func joinSentences(texts ...string) string {
	var all []string
	for _, text := range texts {
		if text = strings.TrimSpace(text); text == "" {
			continue
		}
		if last, _ := utf8.DecodeLastRuneInString(text); !strings.ContainsRune(".!?", last) {
			text += "."
		}
		all = append(all, capitalise(text))
	}
	return strings.Join(all, " ")
}

// capitalise makes the first letter a capital.
func capitalise(text string) string {
	first, size := utf8.DecodeRuneInString(text)
	if size == 0 || first == utf8.RuneError {
		return text
	}
	return string(unicode.ToUpper(first)) + text[size:]
}
