package uws

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/httperror"
	"consort/coordinator/api/page"
	"consort/coordinator/api/request"
	"consort/coordinator/api/response"
	"consort/coordinator/auth"
	"consort/coordinator/jobs"
	"consort/coordinator/scheduler"
	"consort/shared/definition"
	"consort/shared/uws"
	"consort/shared/votable"
)

// This file has /sync/<name>: one request runs a job, and gets its main result (DALI 1.1, section 2.2).

// getSync is the only GET that changes something, because DALI asks for it. So it runs a job only for programs.
func (h *Handlers) getSync(c *fiber.Ctx) error {
	ref, err := h.readListRef(c)
	switch {
	case err != nil:
		return err
	case c.Method() == fiber.MethodHead:
		c.Set(fiber.HeaderAllow, "GET, POST")
		return &httperror.Error{Status: http.StatusMethodNotAllowed, Code: "method-not-allowed", Message: "a HEAD request does not " +
			"run a job"}
	case !mayBeFromBrowser(c):
		return h.runSync(c)
	case page.WantsHTML(c):
		form := request.Base(c) + request.EscapePath("codes", ref)
		return response.SeeOther(c, form+"?"+string(c.Context().URI().QueryString()))
	}
	return &httperror.Error{
		Status: http.StatusForbidden, Code: "foreign-origin",
		Message: "this request seems to come from a browser, and a link or image must not start a job; use POST, " +
			"or send a token as Authorization: Bearer",
	}
}

// mayBeFromBrowser reports whether a browser may have sent a GET that its user did not ask for. Browsers add cookies and
// cached Basic credentials by themselves, but never a Bearer token.
//
// No value of Sec-Fetch-Site is safe: a link in a mail gives "none", and the redirect after a login "same-origin".
// Without HTTPS that header is missing, and a page can suppress Referer. But it cannot change the User-Agent.
func mayBeFromBrowser(c *fiber.Ctx) bool {
	has := func(header string) bool { return c.Get(header) != "" }
	if slices.ContainsFunc([]string{"Sec-Purpose", "Purpose", "X-Purpose", "X-Moz"}, has) { // a prefetch
		return true
	}
	if auth.IsBearer(c.Get(fiber.HeaderAuthorization)) {
		return false
	}
	return strings.HasPrefix(c.Get(fiber.HeaderUserAgent), "Mozilla/") || page.WantsHTML(c) ||
		slices.ContainsFunc([]string{"Sec-Fetch-Site", fiber.HeaderOrigin, fiber.HeaderReferer}, has)
}

func (h *Handlers) runSync(c *fiber.Ctx) error {
	admit := func(j *jobs.Job) error { return h.refuseInOutage(c, j) }
	t, err := h.create(c, admit, func(form *request.Form, ref string) (bool, error) {
		_, err := takeRun(form)
		return true, cmp.Or(err, h.checkResponseFormat(form, ref))
	})
	if err != nil {
		return err
	}
	return h.answerSync(c, t, 0)
}

// drainRetry is the Retry-After for sites that are drained, which has no planned end.
const drainRetry = 10 * time.Minute

// refuseInOutage refuses a job for whose result the client would wait in vain.
func (h *Handlers) refuseInOutage(c *fiber.Ctx, j *jobs.Job) error {
	outage, err := h.Outage(j)
	if err != nil || outage == nil {
		return err
	}

	wait := drainRetry
	if !outage.Until.IsZero() {
		wait = max(0, time.Until(outage.Until)) + time.Second // rounded up
	}
	c.Set(fiber.HeaderRetryAfter, strconv.Itoa(int(wait.Seconds())))
	return &httperror.Error{
		Status: http.StatusServiceUnavailable, Code: "sites-closed",
		Message: h.outageText(c, outage) + "\nNo job was created. Try again later, or queue the job at " +
			h.Dialect.ListURL(c, j.Definition.Name),
	}
}

// outageText describes an outage. It names the sites only to callers who may see them.
func (h *Handlers) outageText(c *fiber.Ctx, outage *scheduler.Outage) string {
	const text = "no site can run the job at present"
	if h.Guard.Allow(request.Principal(c), auth.ReadSites, auth.Cluster) != nil {
		return text
	}
	return text + ": " + outage.Reason
}

// shortFormats are the short values of RESPONSEFORMAT (DALI 1.1, section 3.4.3), with their media types.
var shortFormats = map[string][]string{
	"votable": {votable.ContentType, "text/xml"},
	"fits":    {"application/fits", "image/fits"},
	"csv":     {"text/csv"},
	"tsv":     {"text/tab-separated-values"},
	"text":    {"text/plain"},
	"html":    {"text/html"},
	"json":    {"application/json"},
}

// checkResponseFormat refuses a format that the main result does not have. Results are never converted.
func (h *Handlers) checkResponseFormat(form *request.Form, ref string) error {
	format, _, err := form.Take("RESPONSEFORMAT")
	if err != nil || format == "" {
		return err
	}
	published, err := h.Definitions.Get(ref)
	if err != nil {
		return err
	}

	main := published.Definition.Main()
	has, asked := definition.BareType(main.TypeOf(main.File)), definition.BareType(format)
	if main.IsCollection() {
		has = votable.ContentType
	}
	for short, types := range shortFormats {
		if slices.Contains(types, has) && (asked == short || slices.Contains(types, asked)) {
			return nil
		}
	}
	if asked == has {
		return nil
	}
	return httperror.BadRequest(fmt.Sprintf("RESPONSEFORMAT %.64q is not supported; supported: %s", format, has))
}

// continueSync waits again for a job that has not ended within one request. It starts nothing.
func (h *Handlers) continueSync(c *fiber.Ctx) error {
	t, err := h.readTarget(c)
	if err != nil {
		return err
	}
	return h.answerSync(c, t, c.QueryInt("round"))
}

// answerSync waits for a job, and answers with its main result or its error. Proxies end requests that take long. So
// after jobs.MaxWait it redirects, each time to another address: some clients take the same one for a loop.
func (h *Handlers) answerSync(c *fiber.Ctx, t target, round int) error {
	c.Response().Header.Add(fiber.HeaderLink, fmt.Sprintf(`<%s>; rel="monitor"`, t.url))
	c.Set(fiber.HeaderCacheControl, "no-store")
	j, err := h.awaitEnd(c, t)
	if err != nil && httperror.Classify(err).Status < http.StatusTooManyRequests {
		return err
	}

	// After a transient error, such as a change of the leader, the client must not send its request again.
	if err != nil && round > 0 {
		return err
	}
	if err != nil || isActive(j) {
		again := syncURL(c, t.list) + request.EscapePath(t.id)
		return response.SeeOther(c, again+"?round="+strconv.Itoa(max(round, 0)+1))
	}

	if uws.Phase(j.Phase) != uws.Completed {
		return h.syncError(j, t.url)
	}
	main := j.Output(j.Definition.Main().Name)
	if main == nil && j.Definition.Standard == definition.SODA { // the cut has no pixels (SODA 1.0, section 5.1)
		return c.SendStatus(http.StatusNoContent)
	}
	if main == nil {
		return httperror.NotFound("the job has completed without its main result; see " + t.url)
	}
	return h.sendResult(c, j, main, t.url)
}

// isActive reports whether a job is worth waiting for. One that is HELD or SUSPENDED can stay so for days.
func isActive(j *jobs.Job) bool {
	return uws.Phase(j.Phase) == uws.Queued || uws.Phase(j.Phase) == uws.Executing
}

// awaitEnd returns the job when it is no longer active, after jobs.MaxWait, or when the node stops.
func (h *Handlers) awaitEnd(c *fiber.Ctx, t target) (*jobs.Job, error) {
	ctx, stop := request.ClientContext(c)
	defer stop()
	end := time.Now().Add(jobs.MaxWait)
	j, err := h.Jobs.Get(ctx, t.Principal, t.list, t.id)
	for phase := ""; err == nil && isActive(j) && j.Phase != phase; {
		phase = j.Phase
		j, err = h.Jobs.Wait(ctx, t.Principal, t.list, t.id, uws.Phase(phase), time.Until(end))
	}
	return j, err
}

// syncError returns why a job has no result. As DALI asks, the status is 4xx if the request was wrong, and 5xx if the
// code or the site failed.
func (h *Handlers) syncError(j *jobs.Job, url string) error {
	if uws.Phase(j.Phase) != uws.Error {
		message := "the job is " + j.Phase
		if reason := h.Explain(j.Job); reason != "" {
			message += ": " + reason
		}
		return &httperror.Error{Status: http.StatusConflict, Code: "not-completed", Message: message + "\nSee " + url}
	}
	status := http.StatusBadGateway
	if definition.Class(j.Failure.GetClass()) == definition.ClassUser {
		status = http.StatusBadRequest
	}
	return &httperror.Error{Status: status, Code: "job-failed", Message: errorText(j.Failure) + "\nSee " + url}
}
