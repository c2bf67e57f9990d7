package page

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"html"
	"net/url"
	"strings"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/request"
	"consort/coordinator/command"
)

// The hidden fields that each POST form of a page gets, unless it has files.
const (
	onceField  = "form.once"
	pageField  = "form.page"
	loginField = "form.login"
)

// Stamp is what these fields say.
type Stamp struct {
	Once  string // differs each time the page is shown
	Page  string // address of the page, without a host
	Login string // the user to whom it was shown; "" without a login
}

// Login returns the user of a request, as a Stamp names them.
func Login(c *fiber.Ctx) string {
	if user := request.Principal(c); !user.Anonymous {
		return user.Name
	}
	return ""
}

// stampForms adds a Stamp to the forms of a page. Templates escape the text of users, so "<form " begins a tag.
func stampForms(c *fiber.Ctx, page []byte) []byte {
	_, rest, _ := bytes.Cut(page, []byte("<main "))
	if !bytes.Contains(rest, []byte(`method="post"`)) {
		return page
	}
	address := Address(c)
	if c.Method() == fiber.MethodPost {
		address = formAddress(c)
	}
	stamp := hidden(onceField, rand.Text()) + hidden(pageField, address) + hidden(loginField, Login(c))

	stamped := append(make([]byte, 0, len(page)+8*len(stamp)), page[:len(page)-len(rest)]...)
	for {
		start := bytes.Index(rest, []byte("<form "))
		if start < 0 {
			return append(stamped, rest...)
		}
		end := start + bytes.IndexByte(rest[start:], '>') + 1
		tag := rest[start:end]
		stamped, rest = append(stamped, rest[:end]...), rest[end:]
		if bytes.Contains(tag, []byte(`method="post"`)) && !bytes.Contains(tag, []byte("enctype=")) {
			stamped = append(stamped, stamp...)
		}
	}
}

func hidden(name, value string) string {
	return fmt.Sprintf(`<input type="hidden" name="%s" value="%s">`, html.EscapeString(name), html.EscapeString(value))
}

type stampKey struct{}

// TakeStamp separates the Stamp from the other fields in the body of a form. It is zero if the form has none.
func TakeStamp(c *fiber.Ctx, body []byte) (s Stamp, others []byte) {
	fields := map[string]*string{onceField: &s.Once, pageField: &s.Page, loginField: &s.Login}
	others = make([]byte, 0, len(body))
	for pair := range bytes.SplitSeq(body, []byte("&")) {
		name, value, _ := bytes.Cut(pair, []byte("="))
		if into := fields[string(name)]; into != nil {
			*into, _ = url.QueryUnescape(string(value)) // empty if it is malformed
		} else {
			others = append(append(others, '&'), pair...)
		}
	}
	c.Locals(stampKey{}, s)
	return s, bytes.TrimPrefix(others, []byte("&"))
}

// formAddress returns the address of the page from which a form was sent, without a host. It is empty if that is unknown.
func formAddress(c *fiber.Ctx) string {
	if s, _ := c.Locals(stampKey{}).(Stamp); s.Page != "" {
		return onlyLocal(c, s.Page)
	}
	from, err := url.Parse(c.Get(fiber.HeaderReferer))
	base, baseErr := url.Parse(request.Base(c))
	if err != nil || baseErr != nil || from.Host == "" || from.Host != base.Host {
		return ""
	}
	return onlyLocal(c, from.RequestURI())
}

// IsLocal reports whether an address without a host is one of this server.
func IsLocal(c *fiber.Ctx, address string) bool {
	return strings.HasPrefix(address, Root(c)+"/") && !strings.HasPrefix(address, "//") &&
		!strings.ContainsAny(address, "\\\r\n\t")
}

func onlyLocal(c *fiber.Ctx, address string) string {
	if !IsLocal(c, address) {
		return ""
	}
	return address
}

// AtField makes the page show an error at a field. A handler only returns it. It is nil if err is nil.
func AtField(name string, err error) error {
	if err == nil {
		return nil
	}
	return &command.FieldError{Field: name, Err: err}
}
