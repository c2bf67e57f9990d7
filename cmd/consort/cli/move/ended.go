package move

import (
	"context"
	"encoding/hex"
	"fmt"
	"slices"

	"consort/cmd/consort/cli/move/installation"
	"consort/shared/userapi"
)

// endAccounts ends what an earlier run has imported, and OPUS has replaced or deleted since. It changes only imported
// tokens, and users who provably came from this installation.
func (m *mover) endAccounts(ctx context.Context) error {
	earlier, err := m.To.EarlierImports(ctx)
	if err != nil {
		return fmt.Errorf("list the imported accounts: %w", err)
	}

	byKey, isListed := map[string]*installation.Account{}, map[string]bool{}
	for _, a := range m.accounts {
		byKey[m.keyOf(a.Name, hashOf(a.Token))] = a
		isListed[a.Name] = isListed[a.Name] || a.Listed && !m.isApplication(a.Token)
	}
	m.imported = map[*installation.Account]bool{}
	for _, u := range earlier.Users {
		a := byKey[u.Key]
		account, isFromHere := m.accountOf(u, a)
		if a != nil {
			m.imported[a] = true
		}
		switch {
		case !isFromHere, a != nil && !m.hasEnded(a):
		case a != nil && len(u.Tokens) == 0 && !slices.Contains(weakTokens, a.Token): // it had ended before its import
		case isListed[u.Name]:
			err = m.endTokens(ctx, "user", u.Name, u.Tokens, "OPUS has replaced or deleted the token of "+u.ID)
		case u.Operator:
			err = m.endTokens(ctx, "user", u.Name, u.Tokens, "the account was deleted in OPUS, but "+u.ID+
				" is an operator, and is kept")
		default:
			if a != nil {
				a.Disabled = true
			}
			err = m.disable(ctx, u, account)
		}
		if err != nil {
			return fmt.Errorf("disable the account %s: %w", u.ID, err)
		}
	}
	return m.endApplications(ctx, earlier.Applications)
}

func (m *mover) keyOf(name, account string) string {
	key := userapi.ImportedUser{Name: name, Account: account}.Key(m.source)
	return hex.EncodeToString(key[:])
}

// accountOf returns the Account with which a user was imported from this installation: the hash of its token. a is nil
// if OPUS knows nothing of the user any more.
func (m *mover) accountOf(u userapi.EarlierUser, a *installation.Account) (account string, found bool) {
	if a != nil {
		return hashOf(a.Token), true
	}
	var hashes []string
	for _, t := range u.Tokens {
		hashes = append(hashes, t.SHA256)
	}
	for _, token := range weakTokens {
		hashes = append(hashes, hashOf(token))
	}
	for _, hash := range hashes {
		if m.keyOf(u.Name, hash) == u.Key {
			return hash, true
		}
	}
	return "", false
}

// disable disables a user only once, so that an operator can enable it again. So does a run with an OPUS that has it.
func (m *mover) disable(ctx context.Context, u userapi.EarlierUser, account string) error {
	if u.Disabled {
		return nil
	}
	if !m.DryRun {
		outcomes, err := m.To.ImportUsers(ctx, m.source, []userapi.ImportedUser{{Name: u.Name, Account: account, Disabled: true}})
		if err != nil {
			return err
		}
		if outcomes[0].Outcome == userapi.ImportRefused {
			m.record(&m.Users, "user", u.Name, outcomes[0])
			return nil
		}
	}
	m.DisabledUsers++
	m.note("user", u.Name, "the account was deleted in OPUS, so the user %s is disabled; the user's jobs are kept", u.ID)
	return nil
}

func (m *mover) endTokens(ctx context.Context, kind, name string, tokens []userapi.EarlierToken, why string) error {
	for _, t := range tokens {
		if !t.Valid {
			continue
		}
		if !m.DryRun {
			if err := m.To.RevokeToken(ctx, t.ID); err != nil {
				return err
			}
		}
		m.EndedTokens++
		m.note(kind, name, "%s; the imported token %s is revoked, along with the tokens that were created with it", why, t.ID)
	}
	return nil
}

// endApplications ends the tokens that an application of APP_TOKENS no longer has. The token of an application that is
// not there at all may come from elsewhere, or the settings may be incomplete.
func (m *mover) endApplications(ctx context.Context, tokens []userapi.EarlierToken) error {
	isKnown, isActive := map[string]bool{}, map[string]bool{}
	for _, a := range m.From.Settings.Applications {
		isKnown[m.nameOf(a)] = true
		isActive[hashOf(a.Token)] = a.Active
	}
	for _, t := range tokens {
		switch {
		case !t.Valid, isActive[t.SHA256]:
		case isKnown[t.Application]:
			const why = "OPUS has replaced or switched off a token"
			if err := m.endTokens(ctx, "application", t.Application, []userapi.EarlierToken{t}, why); err != nil {
				return fmt.Errorf("revoke a token of the application %s: %w", t.Application, err)
			}
		default:
			m.note("application", t.Application, "the application is not in APP_TOKENS; to revoke its imported "+
				"token, run: consort token revoke %s", t.ID)
		}
	}
	return nil
}
