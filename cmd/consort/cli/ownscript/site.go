package ownscript

import (
	"context"
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/bmatcuk/doublestar/v4"

	"consort/cmd/consort/cli/project"
	"consort/shared/config"
	"consort/shared/definition"
	"consort/shared/ids"
	"consort/shared/lazyregexp"
	"consort/shared/script"
	"consort/shared/siteapi"
	"consort/shared/userapi"
)

// Account is what a command uses of a personal site. Its Name is set when something binds the command to one.
type Account struct {
	definition.ScriptSite
	Sites  []userapi.Site // of the user
	Here   []string       // the names of those whose account this command runs in
	Wanted []string       // by --site
	// Ask passes a question to the site with Name.
	Ask func(siteapi.FileQuestion) (*siteapi.FileAnswer, error)
}

// FindSite returns one of some personal sites by its whole or its short name, or nil.
func FindSite(sites []userapi.Site, name string) *userapi.Site {
	if i := slices.IndexFunc(sites, func(s userapi.Site) bool { return s.Name == name || ids.ShortSite(s.Name) == name }); i >= 0 {
		return &sites[i]
	}
	return nil
}

// candidates returns the personal sites at which the command may run.
func (a *Account) candidates() (names []string) {
	for _, s := range a.Sites {
		isWanted := func(name string) bool { return name == s.Name || slices.Contains(s.Tags, name) }
		if a.Name == s.Name || a.Name == "" && (len(a.Wanted) == 0 || slices.ContainsFunc(a.Wanted, isWanted)) {
			names = append(names, s.Name)
		}
	}
	return names
}

// Bind chooses the site, because of something that only a personal one has.
func (a *Account) Bind(what string) error {
	switch names := a.candidates(); {
	case len(a.Sites) == 0:
		return fmt.Errorf("%s needs a site of your own; create one with: consort site connect USER@HOST", what)
	case len(names) == 0:
		return fmt.Errorf("%s needs a site of your own, but --site does not name one", what)
	case len(names) > 1:
		return fmt.Errorf("%s needs a single site; choose one with --site: %s", what, project.Some(names))
	default:
		a.Name = names[0]
		return nil
	}
}

var atSite = lazyregexp.New(`^([a-z][a-z0-9.-]+):(~|~/.*|/|/[^/].*)$`)

// Path returns the path in SITE:/path or SITE:~/path as the definition has it, and binds the command to that site. It
// returns "" for any other text.
func (a *Account) Path(text string) (string, error) {
	m := atSite.FindStringSubmatch(text)
	if m == nil || FindSite(a.Sites, m[1]) == nil {
		return "", nil
	}
	name := FindSite(a.Sites, m[1]).Name
	if !slices.Contains(a.candidates(), name) {
		return "", fmt.Errorf("the path %s is at %s, but the command is for another site", text, name)
	}
	if a.Name = name; m[2][0] == '~' {
		return definition.SiteHome(name) + m[2][1:], nil
	}
	return m[2], nil
}

// MustBePath is Path for a text that has no other meaning if it looks like one.
func (a *Account) MustBePath(text string) (string, error) {
	p, err := a.Path(text)
	if m := atSite.FindStringSubmatch(text); p == "" && err == nil && m != nil {
		return "", fmt.Errorf("%s: you have no personal site %s; see: consort site ls", text, m[1])
	} else if site, _, isCut := strings.Cut(text, ":"); m == nil && isCut && FindSite(a.Sites, site) != nil {
		return "", fmt.Errorf("%s: a path at a site must begin with / or ~/", text)
	}
	return p, err
}

// Expand returns what a result of Path matches. The user signs these paths, so the server must not add others.
func (a *Account) Expand(pattern string) ([]string, error) {
	pattern = strings.TrimPrefix(pattern, a.Name+":")
	answer, err := a.Ask(siteapi.FileQuestion{Patterns: []string{pattern}})
	if err != nil {
		return nil, err
	}
	if len(answer.Matches) != 1 || len(answer.Matches[0]) == 0 {
		if strings.HasPrefix(pattern, config.ExpandHome("~")+"/") {
			pattern += "; if your shell has expanded a ~, put the argument in quotes"
		}
		return nil, fmt.Errorf("nothing at %s matches %s", a.Name, pattern)
	}
	found, clean := answer.Matches[0], path.Clean(pattern)
	for i, p := range found {
		isMatch := path.Clean(p) == clean || doublestar.MatchUnvalidated(clean, path.Clean(p))
		if !isMatch || strings.ContainsFunc(p, unicode.IsControl) {
			return nil, fmt.Errorf("the site returned %q, which is not a valid match for %s", p, pattern)
		} else if p[0] == '~' {
			found[i] = a.Name + ":" + p
		}
	}
	return found, nil
}

// readSitePath returns what an argument is at the site: nothing if it names none, and several paths for a pattern.
func (s *Script) readSitePath(text string, mayExpand bool) ([]string, error) {
	p, err := s.Account.Path(text)
	if p == "" {
		if atSite.MatchString(text) && len(s.Account.Sites) > 0 {
			s.note("Warning: these arguments look like SITE:/path, but you have no such site, so they are passed "+
				"unchanged", text)
		}
		return nil, err
	}
	file := extension.ReplaceAllString(p, "")
	if recorded := s.Rows.template(file); strings.Contains(recorded, "{input.") {
		return nil, fmt.Errorf("%s: in a path at a site, {NAME} can stand for a row's value, but not for a row's file", text)
	} else if !slices.Contains(s.Account.Paths, recorded) {
		s.Account.Paths = append(s.Account.Paths, recorded)
	}
	s.detail("Used in place", text)
	if !strings.ContainsAny(file, "*?[") {
		return []string{p}, nil
	} else if !mayExpand || file != p || s.Rows.template(p) != escape(p) {
		s.note("These patterns are passed to the script without being expanded", text)
		return []string{p}, nil
	}
	return s.Account.Expand(p)
}

// readSiteColumns finds the values of rows that are paths at a site.
func (s *Script) readSiteColumns(context.Context) error {
	for _, c := range s.Rows.columns {
		for i, cell := range c.cells {
			p, err := s.Account.Path(strings.TrimPrefix(cell, "@"))
			if err != nil {
				return err
			} else if i > 0 && (p != "") != c.isAtSite {
				return fmt.Errorf("%s mixes paths at a site with other values, such as %s and %s; either all of "+
					"its values must be paths at the site, or none", c.name, c.cells[0], cell)
			}
			if c.isAtSite = p != ""; c.isAtSite {
				c.kind = ofValues
				s.Rows.setCell(c, i, p)
			}
		}
		if c.isAtSite {
			s.Account.Paths = append(s.Account.Paths, s.Rows.template("{"+c.name+"}"))
		}
	}
	return nil
}

func (s *Script) bindOptions(context.Context) error {
	a := s.Account
	if a.Conda+a.Partition+a.Account+a.QOS == "" && len(a.Modules)+len(a.Options) == 0 {
		return nil
	}
	return a.Bind("each of --module, --conda, --partition, --account, --qos and --constraint")
}

// LooksLikeSitePath reports whether a text has the form SITE:/path.
func LooksLikeSitePath(text string) bool { return atSite.MatchString(text) }

// SitePaths returns a function for the paths that a row with some cells uses in place. That returns nil for a row that
// this command does not have, so that a server cannot choose the paths.
func (s *Script) SitePaths() func(cells map[string]string) []string {
	columns := slices.DeleteFunc(slices.Clone(s.Rows.columns), func(c *column) bool { return c.kind != ofValues })
	keyOf := func(cells map[string]string) (key string) {
		for _, c := range columns {
			key += strconv.Quote(c.canonical(cells[script.Field(c.name)]))
		}
		return key
	}
	all := map[string][]string{}
	for row := range s.Rows.Len() {
		cells := map[string]string{}
		for _, c := range columns {
			cells[script.Field(c.name)] = s.Rows.cell(c, row)
		}
		all[keyOf(cells)] = append([]string{}, s.Account.PathsWith(cells)...)
	}
	return func(cells map[string]string) []string { return all[keyOf(cells)] }
}
