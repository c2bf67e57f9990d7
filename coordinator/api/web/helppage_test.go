package web_test

import (
	"encoding/json"
	"html"
	"io/fs"
	"maps"
	"net/url"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"consort/coordinator"
	"consort/coordinator/coordtest"
)

const (
	prefix = "/astro"
	server = "https://jobs.example.org" + prefix
)

// visitor reads the manual without a login, at a server that needs one and is behind a proxy that removes a prefix.
type visitor struct {
	t     *testing.T
	node  *coordtest.Node
	pages map[string]string // by path
}

func newVisitor(t *testing.T) *visitor {
	node := coordtest.New(t, func(c *coordinator.Config) { c.PublicURL, c.Auth.Anonymous = server, false })
	return &visitor{t, node, map[string]string{}}
}

func (v *visitor) open(from, path string) string {
	v.t.Helper()
	if _, known := v.pages[path]; !known {
		a := v.node.Get(path)
		if a.Status != 200 {
			v.t.Errorf("%s leads to %s: status %d, want 200: %s", from, path, a.Status, a.Text())
		}
		v.pages[path] = a.Text()
	}
	return v.pages[path]
}

// follow checks that the page of a link exists, and has its anchor.
func (v *visitor) follow(from, link string) {
	v.t.Helper()
	path, anchor, _ := strings.Cut(link, "#")
	if page := v.open(from, path); anchor != "" && !strings.Contains(page, ` id="`+anchor+`"`) {
		v.t.Errorf("%s leads to %s: the page has no such heading", from, link)
	}
}

// filesBelow returns the text of the files with an ending, by their paths below a folder.
func filesBelow(t *testing.T, folder, ending string) map[string]string {
	t.Helper()
	tree, files := os.DirFS(folder), map[string]string{}
	err := fs.WalkDir(tree, ".", func(name string, _ fs.DirEntry, err error) error {
		if err != nil || path.Ext(name) != ending {
			return err
		}
		data, err := fs.ReadFile(tree, name)
		files[name] = string(data)
		return err
	})
	if err != nil || len(files) == 0 {
		t.Fatalf("files %s below %s: found %d: %v", ending, folder, len(files), err)
	}
	return files
}

// TestEveryPageAndLink takes the pages from the disk, so it also fails for a page that is not embedded.
func TestEveryPageAndLink(t *testing.T) {
	v := newVisitor(t)
	links := regexp.MustCompile(`<(?:a href|img src)="([^"]*)"`)
	files := slices.Collect(maps.Keys(filesBelow(t, "../../../docs", ".md")))
	for _, file := range append(files, "changelog") {
		address := "/help/" + strings.TrimSuffix(file, ".md")
		_, content, _ := strings.Cut(v.open(file, address), "<main")
		content, _, _ = strings.Cut(content, "</main>")
		if !strings.Contains(content, "</article>") || strings.Contains(content, "raw HTML omitted") {
			t.Errorf("%s is not shown whole; write text with < between backticks", file)
		}

		for _, m := range links.FindAllStringSubmatch(content, -1) {
			switch link := html.UnescapeString(m[1]); {
			case strings.HasPrefix(link, "#"):
				v.follow(file, address+link)
			case strings.HasPrefix(link, prefix+"/help"):
				v.follow(file, strings.TrimPrefix(link, prefix))
			case !strings.Contains(link, "://"):
				t.Errorf("%s links to %s, want an address below %s/help", file, link, prefix)
			}
		}
	}
}

func TestLinksOfTemplates(t *testing.T) {
	v := newVisitor(t)
	links, found := regexp.MustCompile(`href="([^"]*)(/help\b[^"]*)"`), 0
	for file, template := range filesBelow(t, "..", ".html") {
		for _, m := range links.FindAllStringSubmatch(template, -1) {
			found++
			if m[1] != "{{.Root}}" {
				t.Errorf("%s: %s must begin with {{.Root}}, to work below a prefix", file, m[0])
			}
			v.follow(file, m[2])
		}
	}
	if found < 10 {
		t.Errorf("found %d links to the manual, want at least 10", found)
	}
}

func TestPagesLinkBelowThePrefix(t *testing.T) {
	n := coordtest.New(t, func(c *coordinator.Config) { c.PublicURL = server })
	get := func(r coordtest.Request) *coordtest.Answer {
		r.Token = coordtest.Operator
		return n.Do(r)
	}
	job := coordtest.JobID(get(coordtest.Form("/rest/probe")).Header.Get("Location"))
	get(coordtest.Request{
		Method: "POST", Path: "/api/v1/sweeps", Type: "application/json",
		Body: strings.NewReader(`{"name": "a", "definition": "probe", "each": [{"name": "text", "text": "b"}]}`),
	})

	for _, path := range []string{"/", "/codes/probe", "/jobs", "/jobs/" + job, "/sweeps/a", "/account", "/publish"} {
		a := get(coordtest.Request{Method: "GET", Path: path})
		if want := `Help: <a href="` + prefix + "/help/"; !strings.Contains(a.Text(), want) {
			t.Errorf("%s: status %d; the page lacks %s", path, a.Status, want)
		}
	}
}

func TestAddresses(t *testing.T) {
	v := newVisitor(t)
	for path, want := range map[string]string{
		"/help": "text/html", "/help/": "text/html", "/help/users/sweeps.md": "text/html",
		"/help/images/job.png": "image/png", "/help/users/python.ipynb": "application/x-ipynb+json",
	} {
		if a := v.node.Get(path); a.Status != 200 || !strings.HasPrefix(a.Header.Get("Content-Type"), want) {
			t.Errorf("%s: got status %d and %s, want 200 and %s", path, a.Status, a.Header.Get("Content-Type"), want)
		}
	}
	for _, path := range []string{"/help/nothing", "/help/users", "/help/docs.go", "/help/%2E%2E/README.md"} {
		if a := v.node.Get(path); a.Status != 404 {
			t.Errorf("%s: got status %d, want 404", path, a.Status)
		}
	}

	coordtest.CheckHas(t, v.open("test", "/help/users/json-api"), "API="+server+"/api/v1")
	notebook := v.open("test", "/help/users/python.ipynb")
	if !json.Valid([]byte(notebook)) || !strings.Contains(notebook, server+"/python/") {
		t.Errorf("want a notebook that installs from %s, got %s", server, notebook)
	}
}

func TestSearchPage(t *testing.T) {
	v := newVisitor(t)
	search := func(query string) string { return v.open("test", "/help?q="+url.QueryEscape(query)) }
	const form = `<form class="actions" action="` + prefix + `/help">`
	for _, page := range []string{v.open("test", "/help"), v.open("test", "/help/users/sweeps"), search(" ")} {
		coordtest.CheckHas(t, page, form, `name="q"`)
	}

	found := search("retry the failed rows")
	coordtest.CheckHas(t, found, form, `value="retry the failed rows"`, `href="`+prefix+"/help/users/sweeps#", "<b>rows")
	for _, m := range regexp.MustCompile(`<h2><a href="`+prefix+`([^"]*)"`).FindAllStringSubmatch(found, -1) {
		v.follow("a hit", m[1])
	}

	coordtest.CheckHas(t, search(`"><img src=x>`), `value="&#34;&gt;&lt;img src=x&gt;"`)
	coordtest.CheckHas(t, search(strings.Repeat("é", 501)), "Only the first 500 characters", "Nothing was found")
}
