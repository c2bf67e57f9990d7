package web

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/accounts"
	"consort/coordinator/api/httperror"
	"consort/coordinator/api/page"
	"consort/coordinator/api/request"
	"consort/coordinator/auth"
	"consort/coordinator/jobs"
	"consort/coordinator/state"
	"consort/coordinator/usage"
	"consort/shared/setting"
	"consort/shared/uws"
)

// accountPage shows a user what its jobs use, what expires next, and who can act for it.
type accountPage struct {
	Name, FullName, Email, Roles, Groups string
	MailProblem                          string
	Grants                               []page.Grant
	RenewURL                             string // see renewURL

	Jobs, Space         usedLimit
	Time                page.TimeQuotas
	Uploads             *uploadSection
	Largest, Expiring   []storedJob
	ConfirmURL, KeepURL string

	HasTokens        bool // anonymous users have none
	Tokens, Sessions tokenTable
	Logins           []loginRow
	TokensURL        string
	PasswordURL      string
	NewToken         string // shown once
	Providers        providerTable
	Credentials      *credentialSection

	Root string // for links to the manual
}

// usedLimit is a limit and how much of it is used.
type usedLimit struct {
	Used, Max         int64 // Max 0: no limit
	UsedText, MaxText string
}

// storedJob is a job with the size of its files.
type storedJob struct {
	ID, URL, Title, Code, Phase string
	Size                        string
	Created, Expires, KeepUntil time.Time // KeepUntil is zero if the job cannot be kept longer
}

// tokenTable is a list of tokens, each with a button that revokes it.
type tokenTable struct {
	Rows        []tokenRow
	URL, Button string
}

// loginRow is a login, or a number of failed ones.
type loginRow struct {
	Time         time.Time
	Text, Client string
}

// tokenRow is an access token, or the session of a browser.
type tokenRow struct {
	ID, Name, Scope  string
	Created, Expires time.Time
	Current          bool // the page was requested with it
}

func (h *Handlers) getAccount(c *fiber.Ctx) error { return h.sendAccount(c, "", "") }

// sendAccount sends the page, with a new token if there is one, and with the outcome of a form about credentials.
func (h *Handlers) sendAccount(c *fiber.Ctx, newToken, outcome string) error {
	p := request.Principal(c)
	u, err := h.Accounts.Usage(request.Context(c), p, p.Owner())
	if err != nil {
		return err
	}
	content := &accountPage{
		Root: page.Root(c),
		Name: cmp.Or(p.Owner(), "Anonymous"), FullName: u.User.GetFullName(), Email: u.User.GetEmail(),
		MailProblem: u.User.GetMailProblem(),
		Roles:       strings.Join(u.User.GetRoles(), ", "), Groups: strings.Join(u.User.GetGroups(), ", "),
		Jobs:    usedLimit{u.UsedJobs, u.MaxJobs, page.Number(u.UsedJobs), page.Number(u.MaxJobs)},
		Space:   usedLimit{u.UsedBytes, u.MaxBytes, page.Bytes(u.UsedBytes), page.Bytes(u.MaxBytes)},
		Time:    page.NewTimeQuotas(u.MaxRunSeconds, usage.MonthlyBudget(u.Month)),
		Largest: h.storedJobs(c, u.Largest), Expiring: h.storedJobs(c, u.Expiring),
		ConfirmURL: page.Path(c, "jobs", "confirm"), KeepURL: page.Path(c, "account", "keep"),
		TokensURL: page.Path(c, "account", "tokens"), PasswordURL: page.Path(c, "password"), NewToken: newToken,
		Providers: h.providerTable(c, u.User),
		Grants:    page.Grants(u.User), RenewURL: h.renewURL(c, u.User, page.Path(c, "account")),
	}
	if content.Uploads, err = h.uploadSection(c); err != nil {
		return err
	}
	if err := h.addTokens(c, content); err != nil {
		return err
	}
	if content.Credentials, err = h.credentialSection(c, outcome); err != nil {
		return err
	}
	return h.pages.Send(c, "account", page.Page{Title: "Account", Section: "account", Content: content})
}

func (h *Handlers) storedJobs(c *fiber.Ctx, list []*state.Job) (rows []storedJob) {
	for _, j := range list {
		row := storedJob{
			ID: j.Id, URL: page.Path(c, "jobs", j.Id), Title: page.JobTitle(j), Phase: j.Phase,
			Code: h.Jobs.ShownName(j.Definition, j.DefinitionVersion),
			Size: page.Bytes(state.StoredBytes(j)), Created: time.UnixMicro(j.CreatedUs),
		}
		if j.DestructionUs > 0 {
			row.Expires = time.UnixMicro(j.DestructionUs)
		}
		if until := keepUntil(j); until.After(row.Expires) {
			row.KeepUntil = until
		}
		rows = append(rows, row)
	}
	return rows
}

// keepUntil returns until when a job can be kept: as long as its code allows, else for one more year. It is zero for jobs
// that have not ended, because their retention has not begun.
func keepUntil(j *state.Job) time.Time {
	if !uws.Phase(j.Phase).Final() || j.DestructionUs == 0 {
		return time.Time{}
	}
	if latest := state.LatestDestruction(j); latest > 0 {
		return time.UnixMicro(latest)
	}
	return time.UnixMicro(j.DestructionUs).AddDate(1, 0, 0)
}

// addTokens adds the valid tokens and sessions, and the latest logins.
func (h *Handlers) addTokens(c *fiber.Ctx, content *accountPage) error {
	ctx, p := request.Context(c), request.Principal(c)
	if content.HasTokens = h.Guard.Allow(p, auth.ManageTokens, auth.User(p.Owner())) == nil && !p.Anonymous; !content.HasTokens {
		return nil
	}
	tokens, err := h.Accounts.Tokens(ctx, p, p.Name)
	if err != nil {
		return err
	}
	isSession := func(t *state.Token) bool { return t.Session != nil }
	isToken := func(t *state.Token) bool { return t.Session == nil }
	revoke := page.Path(c, "account", "revoke")
	content.Tokens = tokenTable{h.tokenRows(slices.DeleteFunc(slices.Clone(tokens), isSession), p.Token), revoke, "Revoke"}
	content.Sessions = tokenTable{h.tokenRows(slices.DeleteFunc(tokens, isToken), p.Token), revoke, "End session"}

	const shownLogins = 10
	logins, err := h.Accounts.Audit(ctx, p, state.AuditQuery{User: p.Name, Logins: true, Limit: shownLogins})
	if err != nil {
		return err
	}
	for _, e := range logins.Entries {
		content.Logins = append(content.Logins, loginRow{
			time.UnixMicro(e.TimeUs), page.Sentence(e.Action + " " + e.Details), e.Client,
		})
	}
	return nil
}

// tokenRows returns the tokens that are valid, the newest first.
func (h *Handlers) tokenRows(tokens []*state.Token, current string) (rows []tokenRow) {
	for _, t := range slices.Backward(tokens) {
		if h.Accounts.TokenState(t) != accounts.TokenValid {
			continue
		}
		row := tokenRow{
			ID: t.Id, Name: cmp.Or(t.Name, "without a name"), Scope: t.Scope, Created: time.UnixMicro(t.CreatedUs),
			Current: t.Id == current,
		}
		if t.Session != nil {
			row.Name = cmp.Or(t.Session.Client, "unknown address") + ", by " + t.Session.Method
		}
		if origin := t.Session.GetOrigin(); origin != "" {
			row.Name = "portal " + origin + ", for " + strings.Join(t.Codes, ", ")
		}
		if t.ExpiresUs > 0 {
			row.Expires = time.UnixMicro(t.ExpiresUs)
		}
		rows = append(rows, row)
	}
	return rows
}

// postKeep keeps the files of a job as long as possible.
func (h *Handlers) postKeep(c *fiber.Ctx) error {
	var id string
	if err := takeFields(c, map[string]*string{"job": &id}); err != nil {
		return err
	}
	ctx, p := request.Context(c), request.Principal(c)
	j, err := h.Jobs.Head(ctx, p, "", id)
	if err != nil {
		return httperror.HideForbidden(err)
	}
	if until := keepUntil(j); until.After(time.UnixMicro(j.DestructionUs)) {
		change := jobs.Request{Values: setting.Values{Destroy: &until}}
		if _, err := h.Jobs.Update(ctx, p, "", j.Id, change); err != nil {
			return httperror.HideForbidden(err)
		}
	}
	return page.SeeOther(c, page.Path(c, "account"))
}

// postToken creates a token and shows it once.
func (h *Handlers) postToken(c *fiber.Ctx) error {
	var name, scope, life string
	if err := takeFields(c, map[string]*string{"name": &name, "scope": &scope, "days": &life}); err != nil {
		return err
	}
	const longest = 100 * 365
	days, err := strconv.Atoi(life)
	if err != nil || days < 1 || days > longest {
		return page.AtField("days", httperror.BadRequest(fmt.Sprintf("the number of days must be 1 to %d", longest)))
	}
	p := request.Principal(c)
	token, _, err := h.Accounts.AddToken(request.Context(c), p, accounts.NewToken{
		User: p.Owner(), Name: name, Scope: scope, Expires: time.Now().AddDate(0, 0, days),
	})
	if err != nil {
		return err
	}
	return h.sendAccount(c, token, "")
}

// postRevoke revokes a token, or ends a session.
func (h *Handlers) postRevoke(c *fiber.Ctx) error {
	var id string
	if err := takeFields(c, map[string]*string{"token": &id}); err != nil {
		return err
	}
	if err := h.Accounts.RevokeToken(request.Context(c), request.Principal(c), id); err != nil {
		return err
	}
	return page.SeeOther(c, page.Path(c, "account"))
}
