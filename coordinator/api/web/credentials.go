package web

import (
	"slices"
	"strings"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/httperror"
	"consort/coordinator/api/page"
	"consort/coordinator/api/request"
	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/shape"
	"consort/shared/siteapi"
	"consort/shared/userapi"
	"consort/shared/value"
)

// credentialSection is the part of the account page about logins at archives.
type credentialSection struct {
	URL        string
	ConsentURL string // empty if the server has no portals
	Rows       []credentialRow
	New        credentialForm
	Kinds      []credentialKind
	Done       string // what the last form has changed
}

type credentialRow struct {
	userapi.Credential
	Title   string // of its kind
	HasUser bool
	IsS3    bool
	Form    credentialForm
}

// credentialForm has what the forms for a new and for a stored credential share.
type credentialForm struct {
	ID    string // begins the ids of its fields
	Sites []siteChoice
}

// sentCredential has the fields of such a form, without the secret.
type sentCredential struct {
	Name, Kind, Prefixes, Endpoint, Region, Expires string
	Header, Pays                                    string
}

// siteChoice is a site that a user can give a credential to.
type siteChoice struct {
	Name, Note string
	IsChosen   bool
}

type credentialKind struct{ Value, Title string }

var credentialKinds = []credentialKind{
	{siteapi.CredentialToken, "Token"}, {siteapi.CredentialCookie, "Cookie"},
	{siteapi.CredentialPassword, "Name and password"}, {siteapi.CredentialS3, "Keys for S3"},
}

// credentialSection returns the section with the outcome of a form. It is nil for those who have no credentials.
func (h *Handlers) credentialSection(c *fiber.Ctx, done string) (*credentialSection, error) {
	p := request.Principal(c)
	if p.Anonymous || h.Guard.Allow(p, auth.ManageCredentials, auth.User(p.Owner())) != nil {
		return nil, nil
	}
	all, err := h.Credentials.List(request.Context(c), p)
	if err != nil {
		return nil, err
	}
	s := credentialSection{Done: done}
	s.URL, s.Kinds, s.New.ID = page.Path(c, "account", "credentials")+"#credentials", credentialKinds, "credential"
	if len(h.Origins) > 0 {
		s.ConsentURL = page.Root(c) + userapi.ConsentPath
	}
	if s.New.Sites, err = h.siteChoices(p, nil); err != nil {
		return nil, err
	}
	for _, stored := range all {
		row := credentialRow{
			Credential: stored, IsS3: stored.Kind == siteapi.CredentialS3, Form: credentialForm{ID: "renew-" + stored.Name},
		}
		row.HasUser = row.IsS3 || stored.Kind == siteapi.CredentialPassword
		for _, kind := range credentialKinds {
			if kind.Value == stored.Kind {
				row.Title = kind.Title
			}
		}
		if row.Form.Sites, err = h.siteChoices(p, stored.Sites); err != nil {
			return nil, err
		}
		s.Rows = append(s.Rows, row)
	}
	return &s, nil
}

// siteChoices returns the sites that p may use, and those that are chosen.
func (h *Handlers) siteChoices(p auth.Principal, chosen []string) (choices []siteChoice, err error) {
	all, err := h.Sites.All()
	for _, site := range all {
		choice := siteChoice{Name: site.Name, IsChosen: slices.Contains(chosen, site.Name)}
		if !choice.IsChosen && (site.RevokedUs > 0 || h.Guard.Allow(p, auth.UseSite, auth.Site(site.Name)) != nil) {
			continue
		}
		at := shape.Site{Name: site.Name, Poll: h.Sites.LastPoll(site.Name), KeyExposed: site.IsKeyExposed()}
		if at.Poll != nil && at.CredentialRefusal(&command.Credential{Sites: []string{site.Name}}) != nil {
			choice.Note = "not set up for credentials at present"
		}
		choices = append(choices, choice)
	}
	return choices, err
}

var credentialLimits = request.Limits{Form: 8 * userapi.MaxSecret, Value: 2 * userapi.MaxSecret}

// postCredential stores, changes or removes a credential, and sends the account page with the outcome.
func (h *Handlers) postCredential(c *fiber.Ctx) error {
	form, err := request.ParseForm(c, credentialLimits, nil)
	if err != nil {
		return err
	}
	var (
		action string
		f      sentCredential
		secret userapi.CredentialSecret
	)
	for name, into := range map[string]*string{
		"do": &action, "name": &f.Name, "kind": &f.Kind, "prefixes": &f.Prefixes, "endpoint": &f.Endpoint,
		"region": &f.Region, "expires": &f.Expires, "user": &secret.User, "secret": &secret.Secret,
		"session": &secret.SessionToken, "header": &f.Header, "pays": &f.Pays,
	} {
		if *into, _, err = form.Take(name); err != nil {
			return err
		}
	}

	done, err := h.changeCredential(c, action, f, secret, form)
	if err != nil {
		return err
	}
	return h.sendAccount(c, "", done)
}

// changeCredential does what a form asks for, and returns that as a sentence.
func (h *Handlers) changeCredential(
	c *fiber.Ctx, action string, f sentCredential, secret userapi.CredentialSecret, form *request.Form,
) (done string, err error) {
	ctx, p, name := request.Context(c), request.Principal(c), strings.TrimSpace(f.Name)
	if f.Expires != "" {
		if secret.Expires, err = value.ParseTime(f.Expires); err != nil {
			return "", page.AtField("expires", httperror.BadRequest("the expiry must be a date such as 2027-03-01"))
		}
	}
	all, err := h.Credentials.List(ctx, p)
	if err != nil {
		return "", err
	}
	var stored userapi.Credential
	if i := slices.IndexFunc(all, func(other userapi.Credential) bool { return other.Name == name }); i >= 0 {
		stored = all[i]
	}
	sites, _ := page.NewEdit(form).Words("site", stored.Sites)
	sites = append([]string{}, sites...) // nil would keep the stored ones

	var saved *userapi.SavedCredential
	switch action {
	case "add":
		if stored.Name != "" {
			return "", page.AtField("name", httperror.BadRequest("you already have a credential with this name; renew "+
				"or remove that one, or choose another name"))
		}
		// The form hides the fields of other kinds, but still sends them.
		if f.Kind != siteapi.CredentialS3 {
			f.Endpoint, f.Region, f.Pays, secret.SessionToken = "", "", "", ""
		}
		if f.Kind != siteapi.CredentialToken {
			f.Header = ""
		}
		if f.Kind == siteapi.CredentialToken || f.Kind == siteapi.CredentialCookie {
			secret.User = ""
		}
		saved, err = h.Credentials.Save(ctx, p, name, userapi.SaveCredential{
			Kind: f.Kind, Prefixes: prefixLines(f.Prefixes), Sites: sites, Endpoint: f.Endpoint, Region: f.Region,
			CredentialSecret: secret, Header: f.Header, RequesterPays: f.Pays != "",
		})
	case "change":
		saved, err = h.Credentials.Change(ctx, p, name, userapi.ChangeCredential{Sites: sites, CredentialSecret: secret})
	case "remove":
		return "The credential " + name + " is removed.", h.Credentials.Delete(ctx, p, name)
	default:
		return "", httperror.BadRequest(`the field "do" must be add, change or remove`)
	}
	if err != nil {
		return "", err
	}
	return "The credential " + name + " is stored." + saved.JobsText(), nil
}

func prefixLines(text string) []string {
	return slices.DeleteFunc(strings.Split(text, "\n"), func(line string) bool { return strings.TrimSpace(line) == "" })
}
