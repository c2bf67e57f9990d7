package managepage

import (
	"cmp"
	"slices"
	"strings"

	"github.com/gofiber/fiber/v2"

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

func (h *Handlers) sendList(c *fiber.Ctx, f *form, tab string, content listPage) error {
	content.frame = h.frame(c, f, tab)
	content.Rows, content.Search = find(c, content.Rows, func(e entry) string {
		return strings.Join([]string{e.Name, e.Title, e.State, e.Who}, " ")
	})
	return h.send(c, "list", strings.ToUpper(tab[:1])+tab[1:], content)
}

func (h *Handlers) showRules(c *fiber.Ctx, f *form) error {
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
	return h.sendList(c, f, "access", content)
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
	Message       string
	CanRevoke     bool
}

func (h *Handlers) sendEntry(c *fiber.Ctx, f *form, content entryPage, isRemoved bool) error {
	rules, err := h.rules(c, content.kind)
	if err != nil {
		return err
	}
	rule := rules[content.Name]
	content.frame, content.Message = h.frame(c, f, content.tab, content.Name), f.get("message")
	content.Who = cmp.Or(content.Who, whoText(rule))
	content.CanChange = content.CanChange && !isRemoved
	content.Users = f.or("access", "users", strings.Join(rule.GetUsers(), "\n"))
	content.Groups = f.or("access", "groups", strings.Join(rule.GetGroups(), ", "))
	return h.send(c, "entry", content.Name, content)
}

// changeEntry does what the pages of sites and codes both offer.
func (h *Handlers) changeEntry(c *fiber.Ctx, f *form, k kind, name string) (err error) {
	ctx, p := request.Context(c), request.Principal(c)
	switch do := f.get("do"); do {
	case "access":
		rule := &command.SetAccess{Kind: k.of, Name: name, Groups: words(f.get("groups"))}
		for line := range strings.Lines(f.get("users")) { // the name of a user can have blanks and commas
			if user := strings.TrimSpace(line); user != "" {
				rule.Users = append(rule.Users, user)
			}
		}
		err = h.Accounts.SetAccess(ctx, p, rule)
	case "close", "open":
		err = h.Accounts.SetClosed(ctx, p, &command.SetClosed{Kind: k.of, Name: name, Closed: do == "close", Message: f.get("message")})
	default:
		err = errUnknownAction
	}
	return saved(c, err, k.tab, name)
}
