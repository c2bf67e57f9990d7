package move

import (
	"context"
	"crypto/sha256"
	"fmt"
	"net/mail"
	"slices"
	"time"

	"consort/cmd/consort/cli/move/installation"
	"consort/shared/lazyregexp"
	"consort/shared/userapi"
)

// weakTokens are in OPUS's source, so everybody knows them.
var weakTokens = []string{"", "TBD", "TBD!", "TBD_in_settings_local.py", "test_", "remote_user", "anonymous"}

// computedToken is a UUID of version 5, which OPUS 0.5 makes from the name of the user and its own path.
var computedToken = lazyregexp.New(`^(?i)[0-9a-f]{8}-[0-9a-f]{4}-5[0-9a-f]{3}-[89ab][0-9a-f]{3}-[0-9a-f]{12}$`)

const computedTokenDays = 90

func isAnonymous(l installation.Login) bool {
	return l.Name == "" || l.Name == "anonymous" && slices.Contains(weakTokens, l.Token)
}

func hashOf(token string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(token))) }

// moveUsers moves the accounts that belong to no application.
func (m *mover) moveUsers(ctx context.Context) (err error) {
	if m.accounts, err = m.From.Accounts(ctx); err != nil {
		return err
	}
	if err := m.endAccounts(ctx); err != nil {
		return err
	}
	heirs, err := m.findHeirs(ctx)
	if err != nil {
		return err
	}
	var accounts, weak []*installation.Account
	for _, a := range m.accounts {
		switch {
		case isAnonymous(a.Login):
			m.owners[a.Login] = ""
		case a.Jobs == 0 && len(a.Roles) == 0 && !m.imported[a]:
			m.IdleCallers++
		case m.isApplication(a.Token), heirs[a] != nil:
		case slices.Contains(weakTokens, a.Token), m.hasEnded(a):
			weak = append(weak, a)
		default:
			accounts = append(accounts, a)
		}
	}
	if m.From.Settings.CheckPermissions {
		if err := m.addGroup(ctx, allCodesGroup, "May run all codes from OPUS"); err != nil {
			return err
		}
	}
	// An account without a token must not take the name from an account with a token.
	err = m.sendUsers(ctx, append(accounts, weak...), m.userOf)
	for a, heir := range heirs {
		if name, ok := m.owners[heir.Login]; ok {
			m.owners[a.Login] = name
		}
	}
	return err
}

// hasEnded reports whether the administrator of OPUS has replaced a token, or deleted its user. Only where permissions
// are checked does that lock a caller out.
func (m *mover) hasEnded(a *installation.Account) bool {
	return m.From.Settings.CheckPermissions && !a.Listed && !isAnonymous(a.Login) && !m.isApplication(a.Token)
}

// findHeirs returns who gets the jobs of a token that was replaced: the only listed account with that name. It also
// disables the other tokens of such an account if that is disabled.
func (m *mover) findHeirs(ctx context.Context) (map[*installation.Account]*installation.Account, error) {
	byName, err := m.From.FilesBelongToNames(ctx)
	listed, heirs := map[string][]*installation.Account{}, map[*installation.Account]*installation.Account{}
	for _, a := range m.accounts { // the listed ones come first
		if a.Listed {
			listed[a.Name] = append(listed[a.Name], a)
			continue
		}
		if len(listed[a.Name]) != 1 {
			continue
		}
		heir := listed[a.Name][0]
		a.Disabled = a.Disabled || heir.Disabled
		if byName && m.hasEnded(a) && !isAnonymous(heir.Login) && !m.isApplication(heir.Token) {
			heirs[a], heir.Jobs = heir, heir.Jobs+a.Jobs
			m.note("user", a.Name, "the user gets %d jobs that were created with an earlier token under the same "+
				"user name; that token itself was not imported", a.Jobs)
		}
	}
	return heirs, err
}

func (m *mover) userOf(a *installation.Account) userapi.ImportedUser {
	u := userapi.ImportedUser{Name: a.Name, Account: hashOf(a.Token), Disabled: a.Disabled}
	if address, err := mail.ParseAddress(a.Name); err == nil && address.Address == a.Name {
		u.Email = a.Name
	}
	if m.From.Settings.CheckPermissions && slices.Contains(a.Roles, allCodesRole) {
		u.Groups = []string{allCodesGroup}
	}
	if slices.Contains([]string{m.From.Settings.AdminName, "job_event", "maintenance", "test_"}, a.Name) {
		m.note("user", a.Name, "the user had all permissions in OPUS, but is an ordinary user in Consort")
	}
	if slices.Contains(weakTokens, a.Token) {
		m.note("user", a.Name, "its token %q is publicly known, so it was not imported", a.Token)
		return u
	}
	if m.hasEnded(a) {
		if !m.imported[a] {
			m.note("user", a.Name, "this person is no longer an OPUS user, so the user's jobs are imported into "+
				"an account without a token")
		}
		return u
	}
	u.TokenSHA256 = hashOf(a.Token)
	if computedToken.MatchString(a.Token) {
		u.TokenExpires = time.Now().AddDate(0, 0, computedTokenDays)
		m.note("user", a.Name, "others can compute this user's token, so the token is not safe, and expires %d "+
			"days after its first import",
			computedTokenDays)
	}
	return u
}

func (m *mover) sendUsers(ctx context.Context, all []*installation.Account,
	describe func(*installation.Account) userapi.ImportedUser) error {
	for accounts := range slices.Chunk(all, userapi.MaxImportBatch) {
		m.Progress(fmt.Sprintf("users: %d", len(m.owners)))
		users := make([]userapi.ImportedUser, len(accounts))
		for i, a := range accounts {
			users[i] = describe(a)
		}
		outcomes, err := m.importUsers(ctx, users)
		if err != nil {
			return fmt.Errorf("import users: %w", err)
		}
		for i, a := range accounts {
			if m.record(&m.Users, "user", a.Name, outcomes[i]); outcomes[i].Outcome == userapi.ImportRefused {
				continue
			}
			if m.owners[a.Login] = outcomes[i].ID; a.Password && !a.Disabled {
				m.Invite = append(m.Invite, outcomes[i].ID)
			}
		}
	}
	return nil
}

// importUsers asks the server, unless this is a dry run. That knows only which names exist.
func (m *mover) importUsers(ctx context.Context, users []userapi.ImportedUser) ([]userapi.ImportOutcome, error) {
	if !m.DryRun {
		return m.To.ImportUsers(ctx, m.source, users)
	}
	list, err := m.To.Accounts(ctx)
	if err != nil {
		return nil, err
	}
	exists := map[string]bool{}
	for _, u := range list.Users {
		exists[u.Name] = true
	}
	outcomes := make([]userapi.ImportOutcome, len(users))
	for i, u := range users {
		outcomes[i] = userapi.ImportOutcome{Outcome: userapi.ImportAdded, ID: u.Name}
		if u.Application != "" {
			outcomes[i].ID += "@" + u.Application
		}
		if exists[outcomes[i].ID] {
			outcomes[i].Outcome = userapi.ImportKept
		}
	}
	return outcomes, nil
}
