package accounts

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"net/mail"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/state"
	"consort/shared/userapi"
	"consort/shared/usertext"
)

// This file imports the accounts of another system. Package imports checks the requests as a whole.

// importedTokenName says what an imported token is for.
const importedTokenName = "imported"

// EarlierImports returns the imported users and tokens, so that an import can find those that its source has ended.
func (s *Service) EarlierImports(ctx context.Context, p auth.Principal) (*userapi.EarlierImports, error) {
	a, err := s.read(ctx, p, auth.Import, auth.Cluster)
	if err != nil {
		return nil, err
	}
	list := &userapi.EarlierImports{Users: []userapi.EarlierUser{}, Applications: []userapi.EarlierToken{}}
	tokens := map[string][]userapi.EarlierToken{}
	for _, t := range a.Tokens("") {
		if !t.Imported {
			continue
		}
		token := userapi.EarlierToken{
			ID: t.Id, SHA256: hex.EncodeToString(t.Sha256), Valid: s.TokenState(t) == TokenValid, Application: t.Application(),
		}
		if tokens[t.User] = append(tokens[t.User], token); token.Application != "" {
			list.Applications = append(list.Applications, token)
		}
	}
	for _, u := range a.Users() {
		if u.Former != nil && u.RemovedUs == 0 {
			list.Users = append(list.Users, userapi.EarlierUser{
				ID: u.Name, Name: u.Former.Name, Key: hex.EncodeToString(u.Former.Account), Disabled: u.Former.Disabled,
				Operator: slices.Contains(u.Roles, state.RoleOperator), Tokens: tokens[u.Name],
			})
		}
	}
	return list, nil
}

// UserImport imports users from one source. It is not safe for concurrent use.
type UserImport struct {
	s      *Service
	p      auth.Principal
	source string

	byAccount map[[sha256.Size]byte]string // the names of imported users
	emails    map[string]bool              // of all users, in lower case
	wanted    map[string]bool              // the former names in the request, which no derived name may take

	applications map[string]bool // the answers of isImportedApplication
}

// NewUserImport begins to import some users.
func (s *Service) NewUserImport(
	ctx context.Context, p auth.Principal, source string, users []userapi.ImportedUser,
) (*UserImport, error) {
	a, err := s.read(ctx, p, auth.Import, auth.Cluster)
	if err != nil {
		return nil, err
	}
	m := &UserImport{
		s: s, p: p, source: source, byAccount: map[[sha256.Size]byte]string{}, emails: map[string]bool{},
		wanted: map[string]bool{}, applications: map[string]bool{},
	}
	for _, u := range a.Users() {
		if u.Former != nil {
			m.byAccount[[sha256.Size]byte(u.Former.Account)] = u.Name
		}
		m.emails[lowerASCII(u.Email)] = true
	}
	for _, u := range users {
		m.wanted[u.Name] = m.wanted[u.Name] || u.Application == ""
	}
	return m, nil
}

// Add imports one user. It never opens or changes an account that was not imported for the same former account.
func (m *UserImport) Add(ctx context.Context, u userapi.ImportedUser) (userapi.ImportOutcome, error) {
	if u.Name == "" {
		return userapi.ImportOutcome{}, fmt.Errorf("%w: the user has no name", command.ErrInvalid)
	}
	var notes []string
	if u.Application != "" {
		outcome, err := m.addApplicationUser(ctx, u)
		if !errors.Is(err, errNotOfApplication) {
			return outcome, err
		}
		notes = append(notes, fmt.Sprintf("the application %s cannot act for this user, because the name is not "+
			"valid or belongs to somebody else; the jobs are kept in an account without a token", u.Application))
		u = userapi.ImportedUser{Name: u.Name + "@" + u.Application, Application: u.Application}
	}

	account := u.Key(m.source)
	body := &command.ImportUser{Name: m.byAccount[account], Former: &command.FormerUser{
		Name: u.Name, Account: account[:], Disabled: u.Disabled, Groups: slices.Sorted(slices.Values(u.Groups)),
	}}
	before := m.s.cfg.Accounts.User(body.Name)
	if before == nil {
		notes = append(notes, m.describeNew(body, u)...)
	}
	note, err := m.addToken(body, u)
	if err != nil {
		return userapi.ImportOutcome{}, err
	}
	if note != "" {
		notes = append(notes, note)
	}

	outcome := userapi.ImportOutcome{Outcome: userapi.ImportReplaced, ID: body.Name, Notes: notes}
	switch {
	case before == nil:
		outcome.Outcome = userapi.ImportAdded
	case body.Token == nil && proto.Equal(before.Former, body.Former):
		outcome.Outcome = userapi.ImportKept
		return outcome, nil
	}
	if _, err := command.Do(ctx, m.s.cfg.Log, m.p.Command(body)); err != nil {
		return userapi.ImportOutcome{}, err
	}
	m.byAccount[account], m.emails[lowerASCII(body.Email)] = body.Name, true
	return outcome, nil
}

// describeNew chooses name and address of a new user, and returns what differs from the request.
func (m *UserImport) describeNew(body *command.ImportUser, u userapi.ImportedUser) (notes []string) {
	base, why := u.Name, "belongs to another account"
	if !state.ValidUser(base) {
		base, why = cmp.Or(plainName(u.Name), "user"), "is not valid"
	}
	isFree := func(name string) bool {
		return state.ValidUser(name) && m.s.cfg.Accounts.User(name) == nil && (name == u.Name || !m.wanted[name])
	}
	body.Name = base
	for n := 2; !isFree(body.Name); n++ {
		body.Name = fmt.Sprintf("%s-%d", strings.TrimSpace(usertext.Clip(base, maxImportedBase)), n)
	}
	if body.Name != u.Name {
		notes = append(notes, fmt.Sprintf("the name %.150q %s here, so this user is called %s", u.Name, why, body.Name))
	}

	switch parsed, err := mail.ParseAddress(u.Email); {
	case u.Email == "":
	case err != nil || parsed.Address != u.Email:
		notes = append(notes, fmt.Sprintf("%.150q is left out, because it is not an email address", u.Email))
	case m.emails[lowerASCII(u.Email)]: // a login by OpenID Connect must find one user
		notes = append(notes, fmt.Sprintf("the address %.150q is left out, because another user has it", u.Email))
	default:
		body.Email = u.Email
	}
	return notes
}

// maxImportedBase is the length in bytes of a name that leaves room for a number.
const maxImportedBase = 120

// addToken adds the user's token to the command if it is new. It returns why the user cannot use it, or "".
func (m *UserImport) addToken(body *command.ImportUser, u userapi.ImportedUser) (note string, err error) {
	if u.TokenSHA256 == "" {
		return "", nil
	}
	sum, err := parseTokenHash(u.TokenSHA256)
	if err != nil {
		return "", err
	}
	switch known := m.s.cfg.Accounts.TokenByHash(sum); {
	case known == nil:
		body.Token = &command.AddToken{
			Id: newTokenID(), User: body.Name, Name: importedTokenName, Sha256: sum[:], Scope: state.ScopeAll, Imported: true,
		}
		if !u.TokenExpires.IsZero() {
			body.Token.ExpiresUs = max(1, u.TokenExpires.UnixMicro())
		}
	case known.User != body.Name:
		return "the token is left out, because " + known.User + " has the same token", nil
	case m.s.TokenState(known) != TokenValid:
		return "the token is already known here, and stays " + m.s.TokenState(known), nil
	}
	return "", nil
}

func parseTokenHash(digits string) (sum [sha256.Size]byte, err error) {
	raw, err := hex.DecodeString(digits)
	switch {
	case err != nil || len(raw) != sha256.Size:
		return sum, fmt.Errorf("%w: the hash of the token must be 64 hexadecimal digits", command.ErrInvalid)
	case [sha256.Size]byte(raw) == sha256.Sum256(nil):
		return sum, fmt.Errorf("%w: the token is empty", command.ErrInvalid)
	}
	return [sha256.Size]byte(raw), nil
}

var errNotOfApplication = errors.New("the application cannot have this user")

func (m *UserImport) addApplicationUser(ctx context.Context, u userapi.ImportedUser) (userapi.ImportOutcome, error) {
	name := u.Name + "@" + u.Application
	outcome := userapi.ImportOutcome{Outcome: userapi.ImportKept, ID: name}
	switch known := m.s.cfg.Accounts.User(name); {
	case !state.ValidUser(name), u.Name != strings.TrimSpace(u.Name), known != nil && known.Application != u.Application,
		!m.isImportedApplication(u.Application):
		return outcome, errNotOfApplication
	case known != nil:
		return outcome, nil
	}
	outcome.Outcome = userapi.ImportAdded
	err := m.s.propose(ctx, m.p, &command.AddApplicationUser{User: name, Application: u.Application})
	if errors.Is(err, ErrExists) { // a group has the name of the application
		err = errNotOfApplication
	}
	return outcome, err
}

func (m *UserImport) isImportedApplication(name string) bool {
	if _, known := m.applications[name]; !known {
		m.applications[name] = !m.s.isOwnApplication(name)
	}
	return m.applications[name]
}

// isOwnApplication reports whether an application was made here. Its users are other people than those of an imported one
// with the same name.
func (s *Service) isOwnApplication(name string) bool {
	tokens := s.cfg.Accounts.Tokens(state.ApplicationPrefix + name)
	return len(tokens) > 0 && !slices.ContainsFunc(tokens, (*state.Token).GetImported)
}

// ImportApplication adds the token of an application, or sets its codes if it was imported before.
func (s *Service) ImportApplication(
	ctx context.Context, p auth.Principal, app userapi.ImportedApplication,
) (userapi.ImportOutcome, error) {
	holder, outcome := state.ApplicationPrefix+app.Name, userapi.ImportOutcome{Outcome: userapi.ImportAdded, ID: app.Name}
	a, err := s.read(ctx, p, auth.Import, auth.Cluster)
	if err != nil {
		return outcome, err
	}
	sum, err := parseTokenHash(app.TokenSHA256)
	if err = cmp.Or(checkApplication(NewToken{User: holder, Codes: app.Codes}), err); err != nil {
		return outcome, err
	}
	switch known := a.TokenByHash(sum); {
	case s.isOwnApplication(app.Name):
		return outcome, fmt.Errorf("%w: an application %s already exists, and this token would give access to its "+
			"users' accounts", command.ErrInvalid, app.Name)
	case known == nil:
	case known.User != holder:
		return outcome, fmt.Errorf("%w: the user %s has the same token", command.ErrInvalid, known.User)
	case s.TokenState(known) != TokenValid:
		outcome.Outcome, outcome.Notes = userapi.ImportKept, []string{"the token is already known here, and stays " +
			s.TokenState(known)}
		return outcome, nil
	case slices.Equal(known.Codes, slices.Compact(slices.Sorted(slices.Values(app.Codes)))):
		outcome.Outcome = userapi.ImportKept
		return outcome, nil
	default:
		outcome.Outcome = userapi.ImportReplaced
	}
	_, err = command.Do(ctx, s.cfg.Log, p.Command(&command.AddToken{
		Id: newTokenID(), User: holder, Name: importedTokenName, Sha256: sum[:], Scope: state.ScopeJobs, Codes: app.Codes,
		Imported: true,
	}))
	return outcome, err
}
