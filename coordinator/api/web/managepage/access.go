package managepage

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/page"
	"consort/coordinator/api/request"
	"consort/coordinator/command"
	"consort/coordinator/state"
)

// This file has what sites and codes share: an access rule, and being closed.

// kind describes sites or codes.
type kind struct {
	of             command.SetAccess_Kind
	tab, word      string
	Close, Open    string // buttons
	CloseExplained string
}

var (
	siteKind = kind{command.SetAccess_SITE, "sites", "site", "Drain", "Resume",
		"A drained site gets no new jobs. Jobs that are already at the site continue."}
	codeKind = kind{command.SetAccess_DEFINITION, "codes", "code", "Close", "Open",
		"A closed code accepts no new jobs, and its queued jobs do not start."}
)

// rules returns the access rules of one kind by name.
func (h *Handlers) rules(c *fiber.Ctx, k kind) (map[string]*state.Access, error) {
	all, err := h.Accounts.Rules(request.Context(c), request.Principal(c))
	rules := map[string]*state.Access{}
	for _, r := range all {
		if r.Kind == k.of {
			rules[r.Name] = r
		}
	}
	return rules, err
}

// whoText says who a rule allows. It may be nil.
func whoText(r *state.Access) string {
	if !r.IsRestricted() {
		return "everybody"
	}
	names := slices.Clone(r.Users)
	for _, group := range r.Groups {
		names = append(names, "group "+group)
	}
	return strings.Join(names, ", ")
}

// entry is a site or a code in a list.
type entry struct{ Name, Link, Title, State, Who string }

type listPage struct {
	frame
	Word   string // Site or Code
	Search search
	Rows   []entry
}

func (h *Handlers) sendList(c *fiber.Ctx, tab string, content listPage) error {
	content.frame = h.frame(c, tab)
	content.Rows, content.Search = find(c, content.Rows, func(e entry) string {
		return strings.Join([]string{e.Name, e.Title, e.State, e.Who}, " ")
	})
	return h.send(c, "list", strings.ToUpper(tab[:1])+tab[1:], content)
}

func (h *Handlers) showRules(c *fiber.Ctx) error {
	sites, err := h.siteEntries(c)
	if err != nil {
		return err
	}
	codes, err := h.codeEntries(c)
	if err != nil {
		return err
	}
	content := listPage{Word: "Restricted"}
	for i, e := range append(codes, sites...) {
		if e.Title = siteKind.word; i < len(codes) {
			e.Title = codeKind.word
		}
		if e.Who != whoText(nil) {
			content.Rows = append(content.Rows, e)
		}
	}
	return h.sendList(c, "access", content)
}

// entryPage is the page of a site or a code.
type entryPage struct {
	frame
	entry
	kind
	Facts         [][2]string
	Links         [][2]string // text and address
	Users, Groups string
	Closed        string // the text that users read
	CanRevoke     bool
	IsPersonal    bool // such a site has no access rule
}

func (h *Handlers) sendEntry(c *fiber.Ctx, content entryPage, isRemoved bool) error {
	rules, err := h.rules(c, content.kind)
	if err != nil {
		return err
	}
	rule := rules[content.Name]
	content.frame = h.frame(c, content.tab, content.Name)
	content.Who = cmp.Or(content.Who, whoText(rule))
	content.CanChange = content.CanChange && !isRemoved
	content.Users = strings.Join(rule.GetUsers(), "\n")
	content.Groups = strings.Join(rule.GetGroups(), ", ")
	return h.send(c, "entry", content.Name, content)
}

// changeEntry does what the pages of sites and codes both offer. closed is the text that users read now, or "".
func (h *Handlers) changeEntry(c *fiber.Ctx, f *form, k kind, name, closed string) error {
	switch do := f.get("do"); do {
	case "access":
		return saved(c, h.saveRule(c, f, k, name), k.tab, name)
	case "close", "open":
		if err := f.Unchanged("closed", closed); err != nil {
			return err
		}
		change := &command.SetClosed{Kind: k.of, Name: name, Closed: do == "close", Message: f.get("message")}
		return saved(c, h.Accounts.SetClosed(request.Context(c), request.Principal(c), change), k.tab, name)
	}
	return errUnknownAction
}

// saveRule applies the operator's changes to the current access rule.
func (h *Handlers) saveRule(c *fiber.Ctx, f *form, k kind, name string) error {
	rules, err := h.rules(c, k)
	if err != nil {
		return err
	}
	groups, groupsChanged := f.Words("groups", rules[name].GetGroups())
	users, usersChanged := f.Text("users", strings.Join(rules[name].GetUsers(), "\n"))
	if err := f.Err(); err != nil || !groupsChanged && !usersChanged {
		return err
	}
	if len(groups) == 0 && users == "" && f.get("groups")+f.get("users") != "" {
		return page.Conflict("nothing was saved, because the rule was changed meanwhile, and both changes together " +
			"would give everybody access")
	}
	for _, group := range groups {
		if !h.hasGroup(group) {
			return page.AtField("groups", fmt.Errorf("%w: there is no group %.64q", command.ErrInvalid, group))
		}
	}

	rule := &command.SetAccess{Kind: k.of, Name: name, Groups: groups}
	for line := range strings.Lines(users) { // the name of a user can have blanks and commas
		if user := strings.TrimSpace(line); user != "" {
			rule.Users = append(rule.Users, user)
		}
	}
	return page.AtField("users", h.Accounts.SetAccess(request.Context(c), request.Principal(c), rule))
}
