package usage

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"consort/coordinator/auth"
	"consort/coordinator/state"
)

// Rights say whose use somebody may see.
type Rights struct {
	All    bool
	User   string   // the own name in the sums
	Groups []string // their sums, but not those of each member
	Sites  []string // all that ran there
	Codes  []string // of which the user is an author: their sums by month, but by nothing that could name a person
}

// Rights returns whose use p may see.
func (s *Service) Rights(p auth.Principal) (Rights, error) {
	if err := s.Guard.Allow(p, auth.ReadOwnAccount, auth.Cluster); err != nil {
		return Rights{}, err
	}
	user := s.State.Accounts().User(p.Owner())
	r := Rights{
		All:  s.Guard.Allow(p, auth.ReadUsage, auth.Cluster) == nil,
		User: cmp.Or(p.Owner(), state.AnonymousUser),
	}
	if user.GetApplication() == "" { // the users of an application are strangers to each other
		r.Groups = s.Guard.Memberships(p)
	}
	for _, role := range user.GetRoles() {
		if site, ok := strings.CutPrefix(role, state.RoleSiteAdmin); ok &&
			s.Guard.Allow(p, auth.ReadUsage, auth.Site(site)) == nil {
			r.Sites = append(r.Sites, site)
		}
		if code, ok := strings.CutPrefix(role, state.RoleAuthor); ok &&
			s.Guard.Allow(p, auth.ReadUse, auth.Definition(code)) == nil {
			r.Codes = append(r.Codes, code)
		}
	}
	return r, nil
}

// part is some of the use that a report may have.
type part struct {
	only       state.Names
	text       string
	hidesCodes bool        // that the caller may not read
	after      state.Month // earlier use is that of a deleted group
}

// parts returns the use that p gets for a query. They can overlap. The use of groups is there only if the query is about
// groups, and not about users.
func (s *Service) parts(p auth.Principal, q *Query) (parts []part, err error) {
	r, err := s.Rights(p)
	if err != nil || r.All {
		return []part{{only: q.Only, text: "all jobs"}}, err
	}
	if code := q.Only[state.OfCode]; slices.Contains(r.Codes, code) && !q.mayNamePerson() {
		return []part{{only: q.Only, text: "the jobs of all users of the code " + code}}, nil
	}
	add := func(d state.Dimension, name, text string) {
		if only := q.Only; only[d] == "" || only[d] == name {
			only[d] = name
			this := part{only: only, text: text, hidesCodes: d == state.OfGroup}
			if shared := s.State.Accounts().Group(name).GetSharedMonth(); d == state.OfGroup && shared > 0 {
				this.after = state.Month(shared + 1)
				this.text += " from " + this.after.Start().Format("January 2006")
			}
			parts = append(parts, this)
		}
	}
	for _, site := range r.Sites {
		add(state.OfSite, site, "the jobs at "+site)
	}
	group, user, code := q.Only[state.OfGroup], q.Only[state.OfUser], q.Only[state.OfCode]
	if len(parts) == 0 && (user != "" && user != r.User || user == "" && group != "" && !slices.Contains(r.Groups, group)) {
		refusal := fmt.Errorf("%w: you can see only your own usage and that of your groups and sites", auth.ErrForbidden)
		return nil, s.Guard.Refuse(p, refusal, func(renewed auth.Principal) bool {
			_, err := s.parts(renewed, q)
			return err == nil
		})
	}
	add(state.OfUser, r.User, "your jobs")
	if q.names(state.OfGroup) && !q.names(state.OfUser) && (code == "" || s.mayRead(p, code)) {
		for _, group := range r.Groups {
			add(state.OfGroup, group, "the jobs of the group "+group)
		}
	}
	return parts, nil
}

// mayNamePerson reports whether the answer could show who has run jobs. A group can have one member, and a personal site
// has the name of its owner.
func (q *Query) mayNamePerson() bool {
	return q.names(state.OfUser) || q.names(state.OfGroup) || q.names(state.OfSite)
}

// noteForAuthor explains to the author of a code why a report lacks the jobs of others, or is "".
func (s *Service) noteForAuthor(p auth.Principal, q *Query) string {
	r, err := s.Rights(p)
	if err != nil || r.All || !slices.Contains(r.Codes, q.Only[state.OfCode]) {
		return ""
	}
	if !q.mayNamePerson() || q.Only[state.OfUser] == r.User {
		return ""
	}
	return "An author gets the totals of all users of a code only by month, and not by user, group or site."
}

func (s *Service) mayRead(p auth.Principal, code string) bool {
	return s.Guard.Allow(p, auth.ReadDefinition, auth.Definition(code)) == nil
}
