package page

import (
	"net/http"
	"net/url"
	"strings"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/request"
)

// errorPages returns the one page that shows an error. Parse keeps its result.
func errorPages() *Templates {
	t, err := Parse(layoutFiles)
	if err == nil {
		return t
	}
	panic(err) // impossible: the files are part of the program, and each test of a page parses them
}

// errorTitles are the titles of error pages. Other errors have the text of their status.
var errorTitles = map[int]string{
	http.StatusBadRequest:            "The request is not valid",
	http.StatusForbidden:             "You are not allowed to do this",
	http.StatusNotFound:              "Not found",
	http.StatusMethodNotAllowed:      "The request is not valid",
	http.StatusRequestEntityTooLarge: "This is too large",
	http.StatusInternalServerError:   "Server error",
	http.StatusTooManyRequests:       "Please wait",
	http.StatusServiceUnavailable:    "Please try again in a moment",
}

// errorContent is the content of an error page.
type errorContent struct{ Title, Message, Back, RequestID string }

// SendError answers with an error as a page. The caller has set the status.
func SendError(c *fiber.Ctx, status int, message string) error {
	title := errorTitles[status]
	if title == "" {
		title = http.StatusText(status)
	}
	return errorPages().Send(c, "error", Page{Title: title, Content: errorContent{
		Title: title, Message: Sentence(message), Back: Path(c) + "/", RequestID: request.ID(c),
	}})
}

// WantsHTML reports whether the answer to a request is shown to a person: browsers ask for HTML when somebody opens an
// address or sends a form. Programs do not, unless they ask for it.
func WantsHTML(c *fiber.Ctx) bool {
	accept := c.Get(fiber.HeaderAccept)
	return strings.Contains(accept, fiber.MIMETextHTML) && !strings.HasPrefix(accept, javaAccept) &&
		!strings.HasPrefix(c.Path(), "/api/")
}

// javaAccept is how the Accept header begins that Java programs send if they do not set it, for example TOPCAT. It asks
// for HTML, although they need the status 401 to log in.
const javaAccept = "text/html, image/gif, image/jpeg,"

// SendLogin sends a browser to the login page. After the login it returns to this page, or to the one with the form that
// was sent.
func SendLogin(c *fiber.Ctx) error {
	next := Address(c)
	if c.Method() != fiber.MethodGet {
		next = formAddress(c)
	}
	address := Path(c, "login")
	if next != "" {
		address += "?next=" + url.QueryEscape(next)
	}
	return SeeOther(c, address)
}

// formAddress returns the address of the page from which a form was sent, without a host. It is empty if that is unknown.
func formAddress(c *fiber.Ctx) string {
	from, err := url.Parse(c.Get(fiber.HeaderReferer))
	base, baseErr := url.Parse(request.Base(c))
	if err != nil || baseErr != nil || from.Host == "" || from.Host != base.Host {
		return ""
	}
	return from.RequestURI()
}
