package auth

import (
	"slices"
	"strings"
	"time"

	"consort/coordinator/command"
	"consort/coordinator/state"
	"consort/shared/ids"
	"consort/shared/siteapi"
)

// Action is something that needs a right.
type Action int

// The actions, with their objects.
const (
	CreateJob        Action = iota // Definition; or Cluster: any job at all
	ReadJob                        // Job: also its results, logs and provenance
	ReadSources                    // Job: its inputs that other jobs made, even if the principal may not read these jobs
	ReadPlace                      // Job: its place in the queue, which shows other jobs of its owner
	ChangeJob                      // Job: change, run, abort or delete it
	ShareJob                       // Job: see and change who else can read it
	ListJobs                       // Cluster: list the own jobs
	ListAllJobs                    // Cluster: list the jobs of all owners
	RetractAny                     // Cluster: retract files that no job of the user made or uploaded
	ReadDefinition                 // Definition
	ReadUse                        // Definition: what its jobs asked for and used, those of all owners
	ManageDefinition               // Definition: publish and withdraw versions, choose who may use it, close it
	ReadDrafts                     // Definition: see its drafts, and so run them
	UploadDefinition               // Cluster: send any definition at all
	AddDefinition                  // Cluster: publish a definition with a new name
	StopDefinition                 // Cluster: withdraw or close a definition so that its authors cannot undo it
	ReadSites                      // Cluster
	ManageSite                     // Site: add, revoke or drain it, give it a new key, choose who may use it
	UseSite                        // Site: whether jobs of the principal may run there
	ReadUsage                      // Cluster: the sums of use and the budgets of all; Site: those of the site
	ReadOwnAccount                 // Cluster: the own address, roles and groups, and the jobs that use the most space
	ReadAccounts                   // Cluster: users, groups and access rules
	ManageAccounts                 // Cluster
	ReadAudit                      // Cluster: the whole audit log; User: the user's logins
	ManageTokens                   // User: list, add and revoke the user's tokens
	SetWebhook                     // User: choose where the user gets notices of jobs
	PutJobFirst                    // Cluster: put a job before the jobs of all owners
	ReadCluster                    // Cluster: the status of the coordinators
	ReadAttention                  // Site: what needs attention there; Cluster: at any site at all
	ManageCluster                  // Cluster: add and remove coordinators
	Remove                         // Cluster: remove a user, a site or a definition for ever
	Backup                         // Cluster: get the keys and all data
	Import                         // Cluster: add the jobs and accounts of another system

	ManageCredentials // User: list, store and remove the user's logins at archives
	UseKeys           // Job: read the keys in its URLs, and use them in a new job. Neither operators nor portals may
	SendResults       // Job: have its results sent that stay at their site
	ListDefinitions   // Cluster: list those definitions for which the principal has ReadDefinition

	FindOwn // Cluster: have the own jobs, sweeps and uploads in lists
	FindJob // Job: learn of it without its id, from a list, a search, a hash or another job. ReadJob takes the id as known

	PublishJob // Job: make it public. Only its owner may; ShareJob is enough to withdraw it
)

// scopes are the actions for which a token can be used. Tokens of the scope "all", and principals without a token, can
// be used for every action.
var scopes = map[string][]Action{
	state.ScopeBackup: {Backup},
	state.ScopeRead: {
		ReadJob, ReadSources, ReadPlace, ListJobs, ListAllJobs, ReadDefinition, ReadUse, ReadSites, ReadAccounts, ReadAudit,
		ReadCluster, ReadAttention, ReadUsage, ReadDrafts, ReadOwnAccount, SendResults, ListDefinitions,
		FindOwn, FindJob,
	},
	state.ScopeJobs: {
		ReadJob, ReadSources, ReadPlace, ListJobs, ListAllJobs, ReadDefinition, ReadUse, ReadSites, ReadAccounts, ReadAudit,
		ReadCluster, ReadAttention, ReadUsage, ReadDrafts, ReadOwnAccount, CreateJob, ChangeJob, ShareJob, RetractAny,
		UseKeys, SendResults, ListDefinitions, FindOwn, FindJob, PublishJob,
	},
}

// Object is what an action is about.
type Object struct {
	kind    objectKind
	name    string         // of the owner, definition, site or user
	code    string         // the definition of a job
	site    string         // of the last attempt of a job
	gone    bool           // a deleted job
	public  bool           // an imported job that everybody may read at its former addresses
	sharing *state.Sharing // of a job; may be nil
	job     *state.Job     // for the public results that it is part of; nil for a sweep
}

type objectKind int

const (
	clusterObject objectKind = iota
	jobObject
	definitionObject
	siteObject
	userObject
)

// Cluster is the object of actions that are not about a single thing.
var Cluster Object

// Job returns a job as an object. A deleted job has no owner any more.
func Job(j *state.Job) Object {
	return Object{
		kind: jobObject, name: j.Owner, code: j.Definition, site: j.Site, gone: j.Deleted, sharing: j.Sharing,
		public: j.IsAsImported() && j.Former.Public && !j.Deleted, job: j,
	}
}

// Sweep returns a sweep as an object. The actions for jobs apply to it.
func Sweep(s *state.Sweep) Object {
	return Object{kind: jobObject, name: s.Owner, code: s.Definition, gone: s.Deleted, sharing: s.Sharing}
}

// Unshared returns a job or sweep as if its owner had given nobody access to it.
func (o Object) Unshared() Object {
	o.sharing, o.public = nil, false
	o.job = nil
	return o
}

// Definition returns a definition as an object. The name is not an alias.
func Definition(name string) Object { return Object{kind: definitionObject, name: name} }

// Site returns a site as an object.
func Site(name string) Object { return Object{kind: siteObject, name: name} }

// User returns a user as an object.
func User(name string) Object { return Object{kind: userObject, name: name} }

// Allow decides whether p may do something with an object. It returns nil, ErrUnauthenticated or ErrForbidden. The
// rights of a user are those in the state now, not those at the time of the login.
func (g *Guard) Allow(p Principal, a Action, o Object) error {
	if o.kind == definitionObject && ids.IsScript(o.name) && !g.mayUseScript(p, a, o.name) {
		return ErrForbidden
	}
	if a == UseSite && ids.IsSiteOfOther(o.name, p.Owner()) { // not even an operator
		return ErrForbidden
	}
	if p.Unrestricted && p.Anonymous && a == UploadDefinition && !g.cfg.AnonymousAuthor {
		return ErrForbidden
	}
	if a == ListDefinitions && g.hasPublicCodes() {
		return nil
	}
	isRead := a == ReadJob || a == FindJob && o.name != ""
	isPublic := isRead && o.public && p.AtFormerAddress && (!p.Anonymous || g.cfg.Anonymous)
	if p.Unrestricted || isPublic || g.isInScope(p, a, o) && g.hasRight(p, a, o) {
		return nil
	}
	if (a == ReadJob || a == FindJob) && len(g.PublicResults(p, o.job)) > 0 {
		return nil
	}
	if p.Anonymous {
		return ErrUnauthenticated
	}
	return g.Refuse(p, ErrForbidden, func(renewed Principal) bool { return g.Allow(renewed, a, o) == nil })
}

// hasPublicCodes reports whether every caller may list the codes that the caller may read.
func (g *Guard) hasPublicCodes() bool {
	if g.cfg.PublicCodes == nil {
		return g.accounts.BeganBelowLevel12()
	}
	return *g.cfg.PublicCodes
}

// MayReadVersion reports whether p may see a version of a definition. Only authors see drafts.
func (g *Guard) MayReadVersion(p Principal, name, version string) bool {
	action := ReadDefinition
	if ids.IsDraft(version) {
		action = ReadDrafts
	}
	return g.Allow(p, action, Definition(name)) == nil
}

// SiteReads returns a function that decides whether a site may read and run a version of a definition. It is nil if the
// site may read all: sites need grants only after the migration has given them to the sites that run such codes.
func (g *Guard) SiteReads(v *state.View, site string) (func(name, version string) bool, error) {
	if ids.IsPersonal(site) {
		record, err := v.Site(site)
		return g.OwnerReads(record.GetOwner()), err
	}
	if step, err := v.MigrationStep(); err != nil || step != state.Migration_FINISHED || site == g.cfg.OwnSite {
		return nil, err
	}
	return func(name, version string) bool { return g.accounts.SiteMayRead(site, name, version) }, nil
}

// MayTestAt reports whether the tests of a version may run at a site. They run what the publisher has written, so the
// site's access rule must allow the publisher. A version from the configuration was published by no user.
func (g *Guard) MayTestAt(publisher, site string) bool {
	user := g.inEffect(OwnerOf(publisher))
	return user == nil || slices.Contains(user.Roles, state.RoleOperator) ||
		g.isListed(OwnerOf(publisher), &account{user}, Site(site))
}

// Stops reports whether the changes of p are those of an operator, which authors cannot undo.
func (g *Guard) Stops(p Principal) bool { return g.Allow(p, StopDefinition, Cluster) == nil }

// isInScope reports whether the token of the request can be used for an action. It cannot after it was revoked, also in
// requests that began before.
func (g *Guard) isInScope(p Principal, a Action, o Object) bool {
	if p.SessionEnded {
		return slices.Contains(scopes[state.ScopeRead], a)
	}
	if p.Token == "" {
		return true
	}
	token := g.accounts.Token(p.Token)
	if token == nil || g.accounts.IsRevoked(token) {
		return false
	}
	actions, limited := scopes[token.Scope]
	return (!limited || slices.Contains(actions, a)) && (len(token.Codes) == 0 || isWithinCodes(token.Codes, p, a, o))
}

// isWithinCodes reports whether an action is one for a token that is limited to codes: it is about these codes, or about the
// user's own jobs of them. Such a token cannot share a job, because the reader's access would outlast the token.
func isWithinCodes(codes []string, p Principal, a Action, o Object) bool {
	switch a {
	case ListJobs, FindOwn, ReadSites, ListDefinitions: // lists of jobs must apply Guard.Codes
		return true
	case CreateJob, ReadDefinition:
		return o.kind == clusterObject || slices.Contains(codes, o.name)
	case ReadJob, FindJob, ChangeJob, UseKeys, SendResults:
		return !o.gone && o.name == p.Name && slices.Contains(codes, o.code)
	}
	return false
}

// Codes returns the codes to which the token of p is limited, or nil if it has no such limit.
func (g *Guard) Codes(p Principal) []string { return g.accounts.Token(p.Token).GetCodes() }

// hasRight is the policy.
func (g *Guard) hasRight(p Principal, a Action, o Object) bool {
	if p.Name == siteapi.TestOwner { // authors choose the inputs of tests and read the results, so it reads no job
		return a == CreateJob || a == ReadDefinition
	}
	user := g.userOf(p)
	if user.has(state.RoleOperator) && a != UseKeys && a != PublishJob {
		return true
	}
	auditor := user.has(state.RoleAuditor)
	allowed := user != nil || g.cfg.Anonymous && p.Anonymous

	switch a {
	case ReadDefinition:
		return auditor || user.has(state.RoleAuthor+o.name) || g.isListed(p, user, o)
	case ListJobs, ReadSites, ReadOwnAccount, ListDefinitions:
		return allowed
	case UseKeys: // a portal gets none, because the owner can put a key also into a job that the portal has made
		return allowed && !o.gone && o.name == p.Owner() && p.Portal == ""
	case SendResults:
		if !g.accounts.AllowsTransfers(o.sharing.FindLink(p.Link)) {
			p.Link = ""
		}
		return g.hasRight(p, ReadJob, o)
	case FindOwn: // guests are strangers to each other, but have one owner
		return user != nil || allowed && g.cfg.OneAnonymous && !p.Guest
	case FindJob:
		return g.hasRight(p, ReadJob, o) && (o.name != p.Owner() || g.hasRight(p, FindOwn, Cluster))
	case ListAllJobs, ReadAccounts, ReadCluster:
		return auditor
	case ReadJob:
		return auditor || !o.gone && (allowed && o.name == p.Owner() || g.isSharedWith(o, p, user) || g.looksAfter(p, user, o))
	case ReadSources, ReadPlace:
		return auditor || allowed && !o.gone && o.name == p.Owner()
	case ChangeJob:
		return !auditor && allowed && !o.gone && o.name == p.Owner()
	case ShareJob: // all anonymous users together own the anonymous jobs, so none of them may decide this
		return !auditor && user != nil && !o.gone && o.name == user.Name
	case PublishJob:
		return g.hasRight(p, ShareJob, o) && o.name == p.Name && p.Portal == "" && g.mayPublish(user)
	case CreateJob:
		return !auditor && allowed && g.isListed(p, user, o)
	case UseSite: // jobs that are queued still start if their owner cannot create new ones
		return (p.Anonymous || user != nil) && g.isListed(p, user, o)
	case ReadUse:
		return auditor || user.has(state.RoleAuthor+o.name)
	case ReadUsage:
		return auditor || o.kind == siteObject && user.has(state.RoleSiteAdmin+o.name)
	case UploadDefinition:
		return user != nil && slices.ContainsFunc(user.Roles, isAuthorRole)
	case AddDefinition:
		return user.has(state.RoleNewAuthor)
	case ManageDefinition, ReadDrafts:
		return user.has(state.RoleAuthor + o.name)
	case ManageSite:
		return user.has(state.RoleSiteAdmin+o.name) || !auditor && g.hasScripts(p) && ids.IsSiteOf(o.name, p.Owner())
	case ReadAttention:
		return auditor || user.has(state.RoleSiteAdmin+o.name) ||
			o.kind == clusterObject && user != nil && slices.ContainsFunc(user.Roles, isSiteAdminRole)
	case ReadAudit:
		return auditor || user != nil && o.kind == userObject && user.Name == o.name
	case ManageTokens, SetWebhook, ManageCredentials:
		return user != nil && user.Name == o.name
	}
	return false // ManageAccounts, RetractAny, PutJobFirst, StopDefinition, Remove, Backup, Import: only operators
}

func isAuthorRole(role string) bool {
	return role == state.RoleNewAuthor || strings.HasPrefix(role, state.RoleAuthor)
}

func isSiteAdminRole(role string) bool { return strings.HasPrefix(role, state.RoleSiteAdmin) }

// account is a user who is not disabled; nil for anonymous callers and unknown users.
type account struct{ *state.User }

func (g *Guard) userOf(p Principal) *account {
	if p.Anonymous {
		return nil
	}
	user := g.inEffect(p)
	if user == nil || user.Disabled {
		return nil
	}
	return &account{user}
}

func (u *account) has(role string) bool { return u != nil && slices.Contains(u.Roles, role) }

// looksAfter reports whether a job is a test at the user's site, or of the user's code at a site that the user may use.
func (g *Guard) looksAfter(p Principal, user *account, job Object) bool {
	return job.name == siteapi.TestOwner && (user.has(state.RoleSiteAdmin+job.site) ||
		user.has(state.RoleAuthor+job.code) && g.isListed(p, user, Site(job.site)))
}

// isSharedWith reports whether a job is shared with a user or one of its groups, or by the link that p has opened. The
// links to the jobs of a disabled user do not work.
func (g *Guard) isSharedWith(job Object, p Principal, user *account) bool {
	s := job.sharing
	if s == nil {
		return false
	}
	if user != nil && (slices.Contains(s.Users, user.Name) || user.isIn(s.Groups)) {
		return true
	}
	link := s.FindLink(p.Link)
	return link != nil && link.ValidAt(time.Now().UnixMicro()) && !g.accounts.User(job.name).GetDisabled()
}

// AllowsTransfers reports whether the visitors of a link have SendResults.
func (g *Guard) AllowsTransfers(l *state.Link) bool { return g.accounts.AllowsTransfers(l) }

// HasAccount reports whether there is a user or group with this name.
func (g *Guard) HasAccount(r state.Reader) bool {
	if !r.IsGroup {
		u := g.accounts.User(r.Name)
		return u != nil && u.RemovedUs == 0
	}
	return r.Name == state.GroupUsers || // which has a record only if it has a limit
		slices.ContainsFunc(g.accounts.Groups(), func(group *state.Group) bool { return group.Name == r.Name })
}

// ReaderNames returns the names under which jobs can be shared with p: the user and its groups. Anonymous callers have
// none, nor have tokens that are limited to codes.
func (g *Guard) ReaderNames(p Principal) []state.Reader {
	user := g.userOf(p)
	if user == nil || g.Codes(p) != nil {
		return nil
	}
	names := []state.Reader{{Name: user.Name}}
	for _, group := range user.AllGroups() {
		names = append(names, state.Reader{Name: group, IsGroup: true})
	}
	return names
}

// isIn reports whether the user is in one of the groups.
func (u *account) isIn(groups []string) bool {
	return slices.ContainsFunc(u.AllGroups(), func(group string) bool { return slices.Contains(groups, group) })
}

// isListed reports whether the access rule of a definition or site allows p. Without a rule, everybody may use it.
// The author of a definition may, unless an operator has set the rule: it can protect data, and a role does not lapse.
// Guests need a rule for most definitions.
func (g *Guard) isListed(p Principal, user *account, o Object) bool {
	var rule *state.Access
	switch o.kind {
	case definitionObject:
		rule = g.accounts.Access(state.Restricted{Kind: command.SetAccess_DEFINITION, Name: o.name})
	case siteObject:
		rule = g.accounts.Access(state.Restricted{Kind: command.SetAccess_SITE, Name: o.name})
	}
	if rule == nil && p.Guest && o.kind == definitionObject {
		return slices.Contains(g.cfg.GuestCodes, o.name)
	}
	if rule == nil {
		return true
	}
	if o.kind == definitionObject && !rule.ByOperator && user.has(state.RoleAuthor+o.name) {
		return true
	}
	if user == nil {
		return p.Anonymous && slices.Contains(rule.Groups, state.GroupAnonymous)
	}
	return slices.Contains(rule.Users, user.Name) || user.isIn(rule.Groups)
}
