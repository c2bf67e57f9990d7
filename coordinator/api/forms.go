package api

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"sync"

	"github.com/gofiber/fiber/v2"
	"github.com/valyala/fasthttp"

	"consort/coordinator/api/httperror"
	"consort/coordinator/api/page"
	"consort/coordinator/api/request"
	"consort/coordinator/auth"
	"consort/coordinator/command"
)

// forms does for the forms of all pages what their handlers would otherwise repeat: a form is carried out once, and
// after an error its page is shown again with what the user typed.
type forms struct {
	hasRequest func(user, key string) bool
	answers    *formAnswers
	routes     func() fasthttp.RequestHandler // without the middleware
}

func newForms(cfg Config) *forms {
	return &forms{cfg.HasRequest, newFormAnswers(), sync.OnceValue(func() fasthttp.RequestHandler {
		app := fiber.New(fiber.Config{
			Immutable: true, CaseSensitive: true, ErrorHandler: func(*fiber.Ctx, error) error { return nil },
		})
		for _, surface := range cfg.Routes {
			surface.AddRoutes(app)
		}
		return app.Handler()
	})}
}

// handle is the middleware. A form with files is too large to be read twice, so its handler does most of this itself.
func (f *forms) handle(c *fiber.Ctx) error {
	if c.Method() != fiber.MethodPost || !page.WantsHTML(c) {
		return c.Next()
	}
	if c.Get(fiber.HeaderContentType) != fiber.MIMEApplicationForm {
		err := c.Next()
		if _, isAtField := errors.AsType[*command.FieldError](err); isAtField {
			return f.refuse(c, new(page.Refill), err)
		}
		return err
	}

	body, err := request.ReadBody(c, request.FormLimits().Form)
	if err != nil {
		return err
	}
	if err := request.Meter(c).Take(2 * len(body)); err != nil { // for its copies
		return err
	}
	stamp, fields := page.TakeStamp(c, body)
	request.PutBack(c, fields)
	if stamp.Once == "" {
		return c.Next()
	}
	return f.handleOnce(c, stamp, fields)
}

func (f *forms) handleOnce(c *fiber.Ctx, stamp page.Stamp, fields []byte) error {
	// The key is in the log. It tells nothing about a password in the form, because stamp.Once is stored nowhere.
	sum := sha256.Sum256(fmt.Appendf(nil, "%q %q %s", stamp.Once, strings.TrimRight(c.OriginalURL(), "?&"), fields))
	key := "form-" + hex.EncodeToString(sum[:])
	defer f.answers.lock(key)()
	if f.answers.repeat(c, key) {
		return nil
	}
	if stamp.Login != "" && stamp.Login != page.Login(c) && c.Path() != "/login" {
		return auth.ErrUnauthenticated
	}
	if f.hasRequest(request.Principal(c).Owner(), key) {
		return f.sendRepeated(c)
	}

	if page.IsEdit(fields) { // no other form may save between the comparison and the change
		defer f.answers.lock(c.Path())()
	}
	ctx, once := command.WithOnce(request.Context(c), key)
	c.SetUserContext(ctx)
	err := c.Next()
	switch outcome := once.Outcome(); {
	case outcome == command.Repeated:
		return f.sendRepeated(c)
	case outcome == command.Done && err == nil:
		f.answers.keep(c, key)
	}
	if err == nil {
		return nil
	}

	values, _ := url.ParseQuery(string(fields)) // the handler has refused what is malformed
	refill := &page.Refill{Values: values, Messages: map[string][]string{}}
	if httperror.Classify(err).Status >= http.StatusInternalServerError {
		refill.Once = stamp.Once
		refill.Messages[""] = []string{"it is not known whether this was done. Send the form again: it is carried out " +
			"at most once"}
	}
	return f.refuse(c, refill, err)
}

// refuse shows the page of the form with an error. If that is impossible, it returns the error.
func (f *forms) refuse(c *fiber.Ctx, refill *page.Refill, err error) error {
	answer := httperror.Classify(err)
	if answer.Challenge || answer.Status == http.StatusInternalServerError { // sendError logs it
		return err
	}
	if refill.Messages == nil {
		refill.Messages = map[string][]string{}
	}
	mistake, isAtField := errors.AsType[*command.FieldError](err)
	if isAtField && answer.Status == http.StatusConflict {
		refill.Conflict = mistake.Field
	}
	for _, p := range httperror.Problems(err) {
		if isAtField && answer.Status < http.StatusInternalServerError {
			p.Name = mistake.Field
		}
		refill.Messages[p.Name] = append(refill.Messages[p.Name], page.ForBrowser(p.Why))
	}
	if !f.show(c, refill) {
		return err
	}
	if answer.RetryAfter > 0 {
		c.Set(fiber.HeaderRetryAfter, strconv.Itoa(int(answer.RetryAfter.Seconds())))
	}
	c.Status(answer.Status)
	return nil
}

// sendRepeated answers a form whose first answer is not known here: another node gave it, or it was long ago.
func (f *forms) sendRepeated(c *fiber.Ctx) error {
	const message = "this form was sent before, so it was not carried out again. If it made a link, a token or an " +
		"invitation that you did not get, revoke that one and make a new one"
	c.Status(http.StatusOK)
	if !f.show(c, &page.Refill{IsNews: true, Messages: map[string][]string{"": {message}}}) {
		return page.SendNews(c, "This was sent before", message)
	}
	return nil
}

func (f *forms) show(c *fiber.Ctx, refill *page.Refill) bool {
	refill.Action = page.Root(c) + string(c.Context().URI().Path())
	return refill.Show(c, func() { f.routes()(c.Context()) })
}
