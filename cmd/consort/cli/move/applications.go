package move

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"consort/cmd/consort/cli/move/installation"
	"consort/shared/opus"
	"consort/shared/userapi"
)

func (m *mover) isApplication(token string) bool {
	return slices.ContainsFunc(m.From.Settings.Applications, func(a installation.Application) bool {
		return a.Token == token
	})
}

// moveApplications moves APP_TOKENS, and the accounts that have jobs with these tokens.
func (m *mover) moveApplications(ctx context.Context) error {
	m.applications = map[string]string{}
	names := map[string]string{}
	for _, a := range m.From.Settings.Applications {
		names[a.Token] = m.nameOf(a)
		if names[a.Token] != a.Name {
			m.note("application", a.Name, "the application is named %s in Consort", names[a.Token])
		}
		isEarlier := func(other installation.Application) bool { return other.Name == a.Name && other.Token < a.Token }
		if slices.ContainsFunc(m.From.Settings.Applications, isEarlier) {
			m.note("application", a.Name, "the application has several tokens, which all act for the same users "+
				"in Consort, so each token gives access to the same jobs")
		}
		codes := m.codesOf(a)
		switch {
		case !a.Active:
			m.note("application", a.Name, "the application is not active, so its token was not imported")
		case slices.Contains(weakTokens, a.Token):
			m.note("application", a.Name, "its token %q is publicly known, so it was not imported", a.Token)
		case len(codes) == 0:
			m.note("application", a.Name, "none of the application's codes exists, so its token was not imported")
		case m.DryRun && m.groups[names[a.Token]].Name != "": // each application has a group
			m.Applications.Kept++
		case m.DryRun:
			m.Applications.Added++
		default:
			outcome, err := m.To.ImportApplication(ctx,
				userapi.ImportedApplication{Name: names[a.Token], TokenSHA256: hashOf(a.Token), Codes: codes})
			if err != nil {
				return fmt.Errorf("import the application %s: %w", a.Name, err)
			}
			if m.record(&m.Applications, "application", a.Name, outcome); outcome.Outcome == userapi.ImportRefused {
				continue
			}
			names[a.Token] = cmp.Or(outcome.ID, names[a.Token])
			m.applications[a.Token] = names[a.Token]
		}
	}
	accounts := slices.DeleteFunc(slices.Clone(m.accounts), func(a *installation.Account) bool {
		return names[a.Token] == "" || isAnonymous(a.Login) || a.Jobs == 0 && !a.Disabled
	})
	err := m.sendUsers(ctx, accounts, func(a *installation.Account) userapi.ImportedUser {
		return userapi.ImportedUser{Name: a.Name, Application: names[a.Token]}
	})
	for _, a := range accounts {
		if name := m.owners[a.Login]; err == nil && name != "" && a.Disabled && !m.DryRun {
			err = m.To.ChangeUser(ctx, name, userapi.SaveUser{Disabled: &a.Disabled})
		}
	}
	return err
}

// nameOf returns the name of an application here. Different names stay different, or their users would be merged.
func (m *mover) nameOf(a installation.Application) string {
	name := opus.DefinitionName(a.Name) // the rule for names is the same
	for _, other := range m.From.Settings.Applications {
		if other.Name != a.Name && name != a.Name && opus.DefinitionName(other.Name) == name {
			return opus.DefinitionName(name[:min(len(name), 20)] + "-" + hashOf(a.Name)[:6])
		}
	}
	return name
}

// codesOf returns the definitions that the users of an application could run.
func (m *mover) codesOf(a installation.Application) (names []string) {
	for _, old := range slices.Sorted(maps.Keys(m.codes)) {
		allowed := !m.From.Settings.CheckPermissions || slices.Contains(a.Codes, old) || slices.Contains(a.Codes, allCodesRole)
		if c := m.codes[old]; allowed && c.exists {
			names = append(names, c.name)
		}
	}
	return names
}
