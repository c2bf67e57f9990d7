package codeform

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/httperror"
	"consort/coordinator/api/page"
	"consort/coordinator/api/request"
	"consort/coordinator/auth"
	"consort/coordinator/definitions"
	"consort/coordinator/jobs"
	"consort/shared/definition"
	"consort/shared/ids"
)

// codeForm is the form of a code for one user.
type codeForm struct {
	*Handlers
	ctx       context.Context
	user      auth.Principal
	published *definitions.Published
	code      *definition.Definition
	ref       string    // name or name@version, as in the address
	root      string    // path of the first page, without a trailing slash
	base      string    // address of the server, for programs
	earlier   *jobs.Job // the job that is run again; nil if there is none

	store request.Store // for the text of a text box; nil if the request stores nothing
}

// openForm returns the form for the code in the path.
func (h *Handlers) openForm(c *fiber.Ctx) (*codeForm, error) {
	user := request.Principal(c)
	if err := h.Guard.Allow(user, auth.CreateJob, auth.Cluster); err != nil {
		return nil, err
	}
	ref, err := request.Param(c, "code")
	if err != nil {
		return nil, err
	}
	published, err := h.Definitions.FindTyped(user, ref)
	if err != nil {
		return nil, err
	}
	if published.Definition.IsPrivate() {
		ref = published.Record.Ref()
	}
	return &codeForm{
		Handlers: h, ctx: request.Context(c), user: user, published: published, code: published.Definition,
		ref: ref, root: page.Root(c), base: request.Base(c),
	}, nil
}

// getForm shows the form of a code. Its address can fill in values, with the names that UWS uses, and from=<job> those
// of an earlier job or sweep.
func (h *Handlers) getForm(c *fiber.Ctx) error {
	f, err := h.openForm(c)
	if h.PublicCodes && errors.Is(err, auth.ErrUnauthenticated) {
		return h.sendDescription(c)
	}
	if err != nil {
		return err
	}
	query, err := request.Query(c)
	if err != nil {
		return err
	}
	filled := slices.DeleteFunc(query, f.isEmptyCell).Form()
	for _, in := range f.code.Inputs { // an address must not choose a file of the user for the programs
		filled.TakeAll(in.Name + ".file")
	}
	if err := f.takeEarlier(filled, "from"); err != nil {
		return err
	}
	ofJob := f.addEarlierValues(filled)
	problems, err := f.addEarlierSweep(filled)
	if err != nil {
		return err
	}
	problems = append(ofJob, problems...)
	a := f.read(filled)
	if f.isSweep(a) {
		a.tally = f.count(a, f.newSubmit(a))
		return f.send(c, a, append(problems, a.tally.problems...), ids.NewKey())
	}
	return f.send(c, a, slices.Concat(problems, a.problems, f.check(a, false)), ids.NewKey())
}

// isEmptyCell reports whether a link from a table has NaN, which is how a VOTable says that a number is missing.
func (f *codeForm) isEmptyCell(pair request.Pair) bool {
	p := f.code.Parameter(pair.Name)
	return p != nil && p.Type.Numeric() && strings.EqualFold(pair.Value, "NaN")
}

// takeEarlier reads the job that is run again from a field of the form. A code may have a parameter of that name, so
// the field counts only if it has the id of a job.
func (f *codeForm) takeEarlier(form *request.Form, field string) error {
	for name, values := range form.Values {
		if !strings.EqualFold(name, field) || len(values) != 1 || !ids.ValidJob(values[0]) {
			continue
		}
		form.TakeAll(name)
		var err error
		f.earlier, err = f.Jobs.Get(f.ctx, f.user, f.code.Name, values[0])
		if s := httperror.Classify(err).Status; err != nil && (s == http.StatusForbidden || s == http.StatusNotFound) {
			return auth.Hide(err, httperror.NoSuchJob())
		}
		return err
	}
	return nil
}

// Limits of the form. They are above those of one job, because a sweep has more files and a pasted table.
const (
	maxFiles = 1000
	maxText  = 512 << 10 // bytes of one field
)

// readPost reads the form that a browser sent.
func (h *Handlers) readPost(c *fiber.Ctx, store request.Store) (*codeForm, *request.Form, error) {
	f, err := h.openForm(c)
	if err != nil {
		return nil, nil, err
	}
	limits := request.FormLimits()
	limits.Files, limits.Value, limits.Form = maxFiles, maxText, limits.Form+maxText
	form, err := request.ParseForm(c, limits, store)
	if err != nil {
		return nil, nil, err
	}
	f.store = store
	_ = f.takeEarlier(form, "form.from") // if it was deleted meanwhile, the form still has its values
	return f, form, nil
}

// postForm runs the code. If a value is wrong, the form is shown again with all that the user entered.
func (h *Handlers) postForm(c *fiber.Ctx) error {
	uploads := h.Jobs.Uploads(request.Principal(c))
	defer uploads.Release()
	f, form, err := h.readPost(c, uploads)
	if err != nil {
		return err
	}
	key := last(form.TakeAll("form.key"))
	users := form.TakeAll("form.user")
	digest := last(form.TakeAll("form.digest"))
	if last(form.Values["form.do"]) == tryExample {
		form.TakeAll("form.do")
		f.addExamples(form)
	}
	a := f.read(form)
	if len(users) > 0 && users[0] != f.user.Owner() {
		return f.sendForeign(c, a, key, users[0])
	}
	if digest != "" && digest != f.published.Record.Digest {
		return f.sendNewVersion(c, a, key)
	}
	if f.isSweep(a) {
		return f.postSweep(c, a, key)
	}
	if a.onlyShows() {
		return f.send(c, a, a.problems, key)
	}
	if problems := append(a.problems, f.check(a, true)...); len(problems) > 0 {
		c.Status(http.StatusUnprocessableEntity)
		return f.send(c, a, problems, key)
	}

	ask := jobs.CreateRequest{Definition: f.ref, Request: a.request, Run: true}
	if f.earlier != nil {
		ask.Sources = f.repetition(nil).Sources
	}
	if ask.Key, err = f.requestKey(key, a.request); err != nil {
		return err
	}
	made, err := h.Jobs.Create(f.ctx, f.user, ask)
	if answer := httperror.Classify(err); err != nil && answer.Status != http.StatusInternalServerError {
		c.Status(answer.Status)
		return f.send(c, a, httperror.Problems(err), key)
	}
	if err != nil {
		return err
	}
	return page.SeeOther(c, f.root+request.EscapePath("jobs", made.ID))
}

// sendNewVersion shows the form of a version that has replaced the one that the user has filled in. It starts nothing.
func (f *codeForm) sendNewVersion(c *fiber.Ctx, a *answers, key string) error {
	if f.isSweep(a) {
		a.tally = f.count(a, f.newSubmit(a))
	}
	why := "nothing has started, because the code has changed since you opened the form. This is now the form of version " +
		f.code.Version + ", with your values; check them, and send it again"
	c.Status(http.StatusConflict)
	return f.send(c, a, slices.Concat([]definition.Problem{{Why: why}}, a.problems, f.check(a, false)), key)
}

// sendForeign shows the form again if somebody else opened it. Otherwise the job of a user whose login has ended would be
// anonymous, and in no list.
func (f *codeForm) sendForeign(c *fiber.Ctx, a *answers, key, user string) error {
	why := "you opened this form before you logged in; submit it again to run the job under your account"
	if user != "" {
		why = "your login as " + user + " has ended; log in again in another tab, then submit this form again"
	}
	content := f.page(a, []definition.Problem{{Why: why}}, f.findResults(a, false))
	content.Key, content.User = key, user
	if user == "" {
		content.User = f.user.Owner()
	}
	c.Status(http.StatusConflict)
	return f.pages.Send(c, "form", page.Page{Title: "Run " + f.code.Title, Section: "codes", Content: content})
}

// postPreview answers with the parts of the form that depend on its values. It creates nothing.
func (h *Handlers) postPreview(c *fiber.Ctx) error {
	f, form, err := h.readPost(c, nil)
	if err != nil {
		return err
	}
	a := f.read(form)
	if f.isSweep(a) {
		a.tally = f.count(a, f.newSubmit(a))
	}
	return h.pages.SendPart(c, "form", "preview", f.page(a, nil, f.findResults(a, true)))
}

// check returns what is wrong with the answers. With complete, missing values are wrong too.
func (f *codeForm) check(a *answers, complete bool) []definition.Problem {
	_, err := f.Jobs.Check(f.ctx, f.user, f.published, a.request, complete)
	return httperror.Problems(err)
}

// requestKey returns the idempotency key for what a form contains. If the browser sends the same form twice, both
// requests get the same job. A form that the user has changed gets a new one.
func (f *codeForm) requestKey(formKey string, r jobs.Request) (string, error) {
	if formKey == "" {
		return "", nil
	}
	data, err := json.Marshal(struct {
		jobs.Request
		// Stored keys were made with these fields also where they were empty.
		Notify            *string
		Priority          *int32
		Sites, AvoidSites []string
	}{r, r.Notify, r.Priority, r.Sites, r.AvoidSites})
	if err != nil {
		return "", fmt.Errorf("encode the request: %w", err)
	}
	mac := hmac.New(sha256.New, f.FormKey) // with a key, because the log has the result, and the values may be secret
	mac.Write([]byte("request\x00" + formKey + "\x00" + f.ref + "\x00"))
	mac.Write(data)
	if f.Guard.IsGuest(f.user) { // in a form that auth.Guard.CheckName accepts
		return hex.EncodeToString(mac.Sum(nil)), nil
	}
	return base64.RawURLEncoding.EncodeToString(mac.Sum(nil)), nil
}

func (f *codeForm) send(c *fiber.Ctx, a *answers, problems []definition.Problem, key string) error {
	content := f.page(a, problems, f.findResults(a, false))
	content.Key, content.User = key, f.user.Owner()
	content.IsPublic = f.Guard.IsGuest(f.user)
	return f.pages.Send(c, "form", page.Page{Title: "Run " + f.code.Title, Section: "codes", Content: content})
}

func last(values []string) string {
	if len(values) == 0 {
		return ""
	}
	return values[len(values)-1]
}
