package auth_test

import (
	"testing"

	"consort/coordinator/auth"
	"consort/coordinator/state"
	"consort/shared/ids"
)

func TestWhoHasScripts(t *testing.T) {
	g := auth.New(auth.Config{Anonymous: true}, state.NewAccounts(
		&state.User{Name: "ada"}, &state.User{Name: "ada@app", Application: "app"}, &state.User{Name: "gone", Disabled: true}))
	for p, want := range map[auth.Principal]bool{
		{Name: "ada"}: true, {Anonymous: true, Unrestricted: true}: true,
		{Name: "ada", Portal: "https://example.org"}: false, {Name: "ada@app"}: false, {Name: "gone"}: false, {Anonymous: true}: false,
	} {
		own := auth.Definition(ids.ScriptName(p.Owner(), "fit"))
		for _, err := range []error{g.AllowScripts(p), g.Allow(p, auth.CreateJob, own), g.Allow(p, auth.ReadDefinition, own)} {
			if (err == nil) != want {
				t.Errorf("%+v gets %v, want the right: %t", p, err, want)
			}
		}
	}
}
