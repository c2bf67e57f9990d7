// Package citation reads the title, authors and licences of a project: from its file in the Citation File Format
// (https://citation-file-format.github.io), or as a user types them.
package citation

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"go.yaml.in/yaml/v4"

	"consort/cmd/consort/cli/project"
	"consort/shared/config"
	"consort/shared/delivery"
	"consort/shared/packages/wanted"
	"consort/shared/rocrate"
	"consort/shared/study"
	"consort/shared/yamlerror"
)

// Find returns the nearest CITATION.cff in dir or above it, up to top, or "". The case of the name does not matter.
func Find(dir, top string) string {
	for ; ; dir = filepath.Dir(dir) {
		entries, _ := os.ReadDir(dir) // a directory that cannot be listed has no defaults
		for _, entry := range entries {
			if strings.EqualFold(entry.Name(), "CITATION.cff") {
				return filepath.Join(dir, entry.Name())
			}
		}
		if dir == top || dir == filepath.Dir(dir) {
			return ""
		}
	}
}

// work has the keys of a CITATION.cff that a crate publishes.
type work struct {
	Title, Authors, License yaml.Node
	LicenseURL              yaml.Node `yaml:"license-url"`
	Preferred               yaml.Node `yaml:"preferred-citation"`
}

// party is a person or an entity. E-mail and postal addresses are never read.
type party struct {
	Given    string `yaml:"given-names"`
	Particle string `yaml:"name-particle"`
	Family   string `yaml:"family-names"`
	Suffix   string `yaml:"name-suffix"`

	Name, Alias        string
	ORCID, Affiliation yaml.Node
}

// placeholders come from the templates of showyourwork and GitHub, which many projects never fill in.
var placeholders = map[string]bool{
	"Repository title": true, "Article title": true, "My Research Software": true,
	"First Name Last Name": true, "YOUR_NAME_HERE YOUR_NAME_HERE": true,
	"https://orcid.org/0000-0000-0000-0000": true,
}

type reader struct{ problems []string }

// Read returns what can be used of a CITATION.cff, and says what cannot, with its line.
func Read(file string) (c rocrate.Citation, problems []string) {
	w, err := readWork(file)
	if err != nil {
		return c, []string{OneLine(strings.NewReplacer("yaml:", "", "unmarshal errors:", "").Replace(err.Error()))}
	}

	var r reader
	var paper work
	if w.Title.IsZero() || w.Authors.IsZero() {
		r.decode(&w.Preferred, &paper, "preferred-citation must have keys such as title and authors")
	}
	if w.Title.IsZero() {
		w.Title = paper.Title
	}
	if w.Authors.IsZero() {
		w.Authors = paper.Authors
	}

	c.Title = r.text(&w.Title)
	for _, n := range items(&w.Authors) {
		if author, isUsable := r.author(n); isUsable {
			c.Authors = append(c.Authors, author)
		}
	}
	c.Licences = r.licences(&w.License)
	if c.Licences == nil {
		c.Licences = r.licences(&w.LicenseURL)
	}
	return c, r.problems
}

func readWork(file string) (*work, error) {
	info, err := os.Stat(file)
	if err != nil {
		return nil, errors.Unwrap(err)
	}
	if !info.Mode().IsRegular() || info.Size() > config.MaxFile {
		return nil, fmt.Errorf("the citation file must be a regular file of at most %s", config.Size(config.MaxFile))
	}
	data, err := os.ReadFile(file)
	if err != nil {
		return nil, errors.Unwrap(err)
	}

	var document yaml.Node
	text := []byte(wanted.Text(data))
	if err := yaml.Unmarshal(text, &document); err != nil {
		return nil, yamlerror.Explain(text, err)
	}
	if len(document.Content) == 0 || document.Content[0].Kind != yaml.MappingNode {
		return nil, errors.New("line 1: the file must be YAML with keys such as title and authors")
	}
	w := new(work)
	return w, document.Decode(w)
}

// items takes a single value as a list of one.
func items(n *yaml.Node) []*yaml.Node {
	n = cmp.Or(n.Alias, n)
	switch {
	case n.Kind == yaml.SequenceNode:
		return n.Content
	case n.ShortTag() == "!!null":
		return nil
	}
	return []*yaml.Node{n}
}

func (r *reader) report(n *yaml.Node, problem string) {
	r.problems = append(r.problems, fmt.Sprintf("line %d: %s", n.Line, problem))
}

func (r *reader) decode(n *yaml.Node, into any, problem string) bool {
	err := n.Decode(into)
	if err != nil {
		r.report(n, problem)
	}
	return err == nil
}

func (r *reader) isPlaceholder(n *yaml.Node, text string) bool {
	if placeholders[text] {
		r.report(n, fmt.Sprintf("%q is a placeholder from a template", text))
	}
	return placeholders[text]
}

func (r *reader) text(n *yaml.Node) string {
	var text string
	if !r.decode(n, &text, "the value must be a string") || r.isPlaceholder(n, text) {
		return ""
	}
	return OneLine(text)
}

func (r *reader) licences(list *yaml.Node) (all []string) {
	for _, n := range items(list) {
		text := r.text(n)
		if err := CheckLicence(text); err == nil {
			all = append(all, text)
		} else if text != "" {
			r.report(n, err.Error())
		}
	}
	return all
}

func withoutMail(texts ...string) string {
	return OneLine(mailAddress.ReplaceAllString(OneLine(texts...), ""))
}

func (r *reader) author(n *yaml.Node) (a study.Author, isUsable bool) {
	const rule = "each author needs family-names and given-names, once each, or the name of an organisation"
	var p party
	if !r.decode(n, &p, rule) {
		return a, false
	}

	a = study.Author{Given: withoutMail(p.Given), Family: withoutMail(p.Particle, p.Family), Suffix: withoutMail(p.Suffix)}
	a.Name = OneLine(a.Given, a.Family, a.Suffix)
	if a.Name == "" {
		a.Name = withoutMail(cmp.Or(p.Name, p.Alias))
		a.IsOrganisation = p.Name != "" && p.Affiliation.IsZero()
	}
	if a.Name == "" {
		r.report(n, rule)
		return a, false
	}

	if r.isPlaceholder(n, a.Name) {
		return a, false
	}

	var affiliations []string
	for _, item := range items(&p.Affiliation) {
		affiliations = append(affiliations, withoutMail(r.text(item)))
	}
	a.Affiliation = strings.Join(affiliations, "; ")

	id := r.text(&p.ORCID)
	a.ORCID = study.ORCIDURL(id)
	if id != "" && a.ORCID == "" {
		r.report(&p.ORCID, errORCID.Error())
	}
	return a, true
}

// Complete fills the empty fields from the project's CITATION.cff, and says so.
func Complete(c *rocrate.Citation, dir string, notef func(string, ...any)) {
	if absolute, err := filepath.Abs(dir); err == nil {
		dir = delivery.WithoutLinks(absolute)
	}
	file := Find(dir, project.Of(dir))
	if file == "" {
		return
	}

	stated, problems := Read(file)
	file, _ = filepath.Rel(dir, file) // the search has begun at dir
	for _, problem := range problems {
		notef("Warning: part of %s was ignored: %s", file, problem)
	}

	var taken []string
	if c.Title == "" && stated.Title != "" {
		c.Title = stated.Title
		taken = append(taken, fmt.Sprintf("the title %q", c.Title))
	}
	if c.Authors == nil && stated.Authors != nil {
		c.Authors = stated.Authors
		taken = append(taken, study.Count(len(c.Authors), "author"))
	}
	if c.Licences == nil && stated.Licences != nil {
		c.Licences = stated.Licences
		taken = append(taken, "the licence "+strings.Join(c.Licences, " or "))
	}
	if taken != nil {
		notef("Taken from %s: %s.", file, study.InWords(taken))
	}
}
