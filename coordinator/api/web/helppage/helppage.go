// Package helppage serves the manual at /help: docs/users/sweeps.md is /help/users/sweeps. It needs no login, because
// the manual is the same for every server, and explains how to log in.
//
// A page is rendered for each request, because its links and examples contain the address of the server.
//
// /help?q=WORDS searches the manual: sections.go cuts it into sections, words.go makes terms of a text, and search.go
// ranks the sections. The search leaves out /help/changelog, which describes what earlier releases did.
package helppage

import (
	"embed"
	"fmt"
	"io/fs"
	"path"
	"strings"
	"sync"

	"github.com/gofiber/fiber/v2"

	"consort"
	"consort/coordinator/api/httperror"
	"consort/coordinator/api/page"
	"consort/coordinator/api/request"
	"consort/docs"
)

//go:embed all:templates
var templateFiles embed.FS

// Files are named relative to the folder docs.
const (
	indexFile     = "README.md"       // the page at /help itself
	changelogFile = "../CHANGELOG.md" // the only page outside that folder
	changelogName = "changelog"       // its address below /help
)

// Handlers answers the requests.
type Handlers struct{ pages *page.Templates }

// New returns the handlers.
func New() (*Handlers, error) {
	pages, err := page.Parse(templateFiles)
	return &Handlers{pages}, err
}

// AddRoutes adds the routes.
func (h *Handlers) AddRoutes(r fiber.Router) {
	r.Get("/help", h.getIndex)
	r.Get("/help/*", h.getFile)
}

// manualIndex is built at the first search, so that a start does not wait for it.
var manualIndex = sync.OnceValues(func() (*searchIndex, error) { return newSearchIndex(docs.FS) })

// getIndex answers with the list of pages, or with the hits of a search.
func (h *Handlers) getIndex(c *fiber.Ctx) error {
	pairs, err := request.Query(c)
	if err != nil {
		return err
	}
	query, _, err := pairs.Single("q")
	if err != nil {
		return err
	}
	if query = strings.TrimSpace(query); query == "" {
		return h.sendPage(c, indexFile)
	}

	index, err := manualIndex()
	if err != nil {
		return fmt.Errorf("index the manual: %w", err)
	}
	content := index.answer(query, page.Path(c, "help"))
	return h.pages.Send(c, "search", page.Page{Title: "Search the manual", Section: "help", Content: content})
}

// getFile answers with a page, a picture or a notebook. A page also has the address with ".md", as messages name it.
func (h *Handlers) getFile(c *fiber.Ctx) error {
	name, err := request.WildcardParam(c)
	if err != nil {
		return err
	}
	if name == changelogName {
		return h.sendPage(c, changelogFile)
	}
	switch path.Ext(name) {
	case "":
		return h.sendPage(c, name+".md")
	case ".md":
		return h.sendPage(c, name)
	}

	data, err := readFile(name)
	if err != nil {
		return err
	}
	if path.Ext(name) == ".ipynb" {
		c.Attachment(path.Base(name))
		c.Set(fiber.HeaderContentType, "application/x-ipynb+json")
		return c.SendString(withServer(string(data), request.Base(c)))
	}
	c.Set(fiber.HeaderCacheControl, "public, max-age=3600")
	return c.Type(path.Ext(name)).Send(data)
}

func (h *Handlers) sendPage(c *fiber.Ctx, file string) error {
	source, err := readFile(file)
	if err != nil {
		return err
	}
	content, err := render(source, file, page.Path(c, "help"), request.Base(c))
	if err != nil {
		return fmt.Errorf("render %s: %w", file, err)
	}
	return h.pages.Send(c, "help", page.Page{Title: content.Title.Text, Section: "help", Content: content})
}

func readFile(name string) ([]byte, error) {
	if name == changelogFile {
		return []byte(consort.Changelog), nil
	}
	data, err := fs.ReadFile(docs.FS, name)
	if err != nil { // an embedded file can be read if it exists
		return nil, httperror.NotFound("the manual has no such page; Help in the menu lists all pages")
	}
	return data, nil
}

// withServer replaces the addresses that examples use for a server.
func withServer(example, server string) string {
	return strings.NewReplacer("http://127.0.0.1:8080", server, "https://consort.example.org", server).Replace(example)
}
