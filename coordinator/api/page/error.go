package page

import (
	"cmp"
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
type errorContent struct {
	Title, Message, Back, RequestID string

	From, Login    string // the page that had the form, and where to log in for it
	Renew          string // where to log in again, and come back
	MayBeDone      bool
	CanBeSentLater bool
}

// SendError answers with an error as a page. The caller has set the status.
func SendError(c *fiber.Ctx, status int, message string) error {
	content := errorContent{Title: cmp.Or(errorTitles[status], http.StatusText(status)), Message: Sentence(message)}
	if c.Method() == fiber.MethodPost {
		content.MayBeDone = status >= http.StatusInternalServerError
		content.CanBeSentLater = content.MayBeDone || status == http.StatusTooManyRequests
	}
	return sendError(c, content)
}

// SendNews answers with a page that has only a message.
func SendNews(c *fiber.Ctx, title, message string) error {
	return sendError(c, errorContent{Title: title, Message: Sentence(message)})
}

func sendError(c *fiber.Ctx, content errorContent) error {
	content.Back, content.RequestID = Path(c)+"/", request.ID(c)
	if c.Method() == fiber.MethodPost {
		content.From = formAddress(c)
	}
	return errorPages().Send(c, "error", Page{
		Title: content.Title, Content: content, KeepsOpener: c.Path() == PortalLoginPath,
	})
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

// SendLogin sends a browser to the login page, from which it returns to this page. A form gets a page instead, because
// the browser keeps what it has sent only while it stays there.
func SendLogin(c *fiber.Ctx) error {
	if c.Method() != fiber.MethodPost {
		return SeeOther(c, Path(c, "login")+"?next="+url.QueryEscape(Address(c)))
	}
	c.Status(http.StatusForbidden) // 401 would open the browser's own window for a password
	return sendError(c, errorContent{
		Title: "Please log in", Message: "Nothing was done, because you are not logged in as the user who opened the form.",
		Login: Path(c, "login"),
	})
}
