// Package page has what all web pages share: the layout with its style sheet and scripts, the functions of templates,
// the security headers, and error pages. Package web has the pages themselves, and package live updates them.
//
// A page works without scripts. Its templates get everything ready to show, so they contain no decisions about jobs.
package page

import (
	"embed"
	"fmt"
	"html/template"
	"io/fs"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"time"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/request"
	"consort/shared/meter"
)

//go:embed all:templates
var layoutFiles embed.FS

// Page is a web page.
type Page struct {
	Title   string
	Section string // the entry of the main menu: "codes", "jobs", "publish", "help", or ""
	Live    string // address of the event stream that updates the page; "" for a page that does not change
	Content any    // for the template
	// Connect has origins that scripts of this page may connect to, besides our own.
	Connect []string
	// HasFrames lets the page have frames with answers of our own. Only answers that allow it appear there.
	HasFrames bool
	// KeepsOpener lets the window keep its connection to the page of another origin that has opened it.
	KeepsOpener bool
}

// Templates are the templates of pages. Each page is a template "name.html" that defines "content".
type Templates struct{ pages map[string]*template.Template }

// parsers has a func() (*Templates, error) for each embed.FS.
var parsers sync.Map

// Parse parses the pages in the folder "templates". Files whose name begins with "_" are shared by all of them.
// All coordinators of a process share the result; tests start hundreds.
func Parse(program embed.FS) (*Templates, error) {
	once, _ := parsers.LoadOrStore(program, sync.OnceValues(func() (*Templates, error) { return parsePages(program) }))
	return once.(func() (*Templates, error))()
}

func parsePages(program fs.FS) (*Templates, error) {
	files, err := fs.Sub(program, "templates")
	if err != nil {
		return nil, err
	}
	layout, err := template.New("").Funcs(functions).ParseFS(layoutFiles, "templates/_*.html")
	if err != nil {
		return nil, fmt.Errorf("parse the layout: %w", err)
	}
	names, err := fs.Glob(files, "*.html")
	if err != nil {
		return nil, err
	}
	for _, name := range names {
		if strings.HasPrefix(name, "_") {
			if layout, err = layout.ParseFS(files, name); err != nil {
				return nil, fmt.Errorf("parse %s: %w", name, err)
			}
		}
	}

	t := &Templates{pages: map[string]*template.Template{}}
	for _, name := range names {
		if strings.HasPrefix(name, "_") {
			continue
		}
		page, err := template.Must(layout.Clone()).ParseFS(files, name)
		if err != nil {
			return nil, fmt.Errorf("parse %s: %w", name, err)
		}
		t.pages[strings.TrimSuffix(name, ".html")] = page
	}
	return t, nil
}

// frame is what the layout shows.
type frame struct {
	Page
	Root     string // path of the first page, without a trailing slash
	Brand    Brand
	User     string
	LoggedIn bool
	CanLogin bool
	IsAuthor bool
	IsAdmin  bool
	Address  string    // of this page, to return to it after a login
	From     string    // of the page that had the form, if this one answers a form
	Now      time.Time // for browsers whose clock is wrong

	Announcement string // of the operators, for all users
}

// Send answers with a page.
func (t *Templates) Send(c *fiber.Ctx, name string, p Page) error {
	user := request.Principal(c)
	f := frame{
		Page: p, Root: Root(c), User: user.Name, LoggedIn: !user.Anonymous, IsAuthor: request.GetInfo(c).IsAuthor,
		CanLogin: p.Section != "login" && request.GetInfo(c).CanLogin, Address: Address(c), Now: time.Now(),
		Brand: BrandOf(c), IsAdmin: request.GetInfo(c).IsAdmin,
	}
	if c.Method() == fiber.MethodPost {
		f.From = formAddress(c)
		f.Address = f.From
	}
	if read := request.GetInfo(c).Announcement; read != nil {
		f.Announcement = read()
	}
	err := t.send(c, name, "layout", f, p.Connect)
	if p.HasFrames {
		c.Set(fiber.HeaderContentSecurityPolicy, c.GetRespHeader(fiber.HeaderContentSecurityPolicy)+"; frame-src 'self'")
	}
	if p.KeepsOpener {
		c.Set(openerPolicy, "unsafe-none")
	}
	return err
}

// SendPart answers with one template of a page, for a script that replaces a part of the page.
func (t *Templates) SendPart(c *fiber.Ctx, name, part string, content any) error {
	return t.send(c, name, part, content, nil)
}

func (t *Templates) send(c *fiber.Ctx, name, part string, content any, connect []string) error {
	html := countedBuffer{counted: request.Meter(c)}
	if err := t.pages[name].ExecuteTemplate(&html, part, content); err != nil {
		return fmt.Errorf("page %s: %w", name, err)
	}
	text, err := refill(c, stampForms(c, html.text))
	if err != nil {
		return fmt.Errorf("page %s: %w", name, err)
	}
	setHeaders(c, connect)
	return sendCompressed(c, text)
}

// countedBuffer counts its memory when it grows. Escapes can make a page twenty times as large as the values in it.
type countedBuffer struct {
	counted *meter.Meter
	text    []byte
}

func (b *countedBuffer) Write(p []byte) (int, error) {
	if need := len(b.text) + len(p); need > cap(b.text) {
		size := max(need, 2*cap(b.text), 16<<10)
		if size > smallPageMemory {
			if err := b.counted.Take(size); err != nil { // the earlier buffers still count, for its compressed copy
				return 0, err
			}
		}
		b.text = append(make([]byte, 0, size), b.text...)
	}
	b.text = append(b.text, p...)
	return len(p), nil
}

// smallPageMemory is not counted, so that the page of an error can always be shown.
const smallPageMemory = 128 << 10

// Render returns the HTML of one template of a page.
func (t *Templates) Render(name, part string, content any) (string, error) {
	var html strings.Builder
	if err := t.pages[name].ExecuteTemplate(&html, part, content); err != nil {
		return "", fmt.Errorf("page %s: %w", name, err)
	}
	return html.String(), nil
}

const openerPolicy = "Cross-Origin-Opener-Policy"

// setHeaders sets the headers of a page. Its policy allows only our own scripts and styles, so text of users and jobs
// cannot run as a script even if a template had an error.
func setHeaders(c *fiber.Ctx, connect []string) {
	c.Set(fiber.HeaderContentType, fiber.MIMETextHTMLCharsetUTF8)
	c.Set(fiber.HeaderContentSecurityPolicy, "default-src 'none'; script-src 'self'; style-src 'self'; "+
		"img-src 'self' data:; connect-src "+strings.Join(append([]string{"'self'"}, connect...), " ")+
		"; form-action 'self'; base-uri 'none'; frame-ancestors 'none'")
	c.Set(openerPolicy, "same-origin")
	c.Set(fiber.HeaderCacheControl, "private, no-store") // after a logout, "back" must not show the page
	c.Vary(fiber.HeaderAcceptEncoding, partHeader)
}

// partHeader is sent by script/part.ts. Pages of earlier releases send it too, so it keeps its name.
const partHeader = "HX-Request"

// WantsPart reports whether the script of a page asks for a part of that page.
func WantsPart(c *fiber.Ctx) bool { return c.Get(partHeader) != "" }

// Address returns the address of the page that was requested, with its query and without a host.
func Address(c *fiber.Ctx) string { return Root(c) + string(c.Context().URI().RequestURI()) }

// Path returns the address of a page, from the segments of its path. It has no host.
func Path(c *fiber.Ctx, segments ...string) string {
	return Root(c) + request.EscapePath(segments...)
}

// Root returns the path of the public URL, without a trailing slash; usually "".
func Root(c *fiber.Ctx) string {
	base, err := url.Parse(request.Base(c))
	if err != nil {
		return ""
	}
	return strings.TrimRight(base.EscapedPath(), "/")
}

// SeeOther sends the browser to another page after a form.
func SeeOther(c *fiber.Ctx, path string) error {
	c.Set(fiber.HeaderLocation, path)
	c.Status(http.StatusSeeOther)
	return nil
}
