package state

import (
	"fmt"
	"testing"

	"consort/coordinator/command"
)

func credentialOf(name, prefix string, file int) *command.SaveCredential {
	return &command.SaveCredential{User: "ada", Credential: &command.Credential{
		Name: name, Kind: "token", Prefixes: []string{prefix},
		Secret: &command.Parameter{Secret: true, Sha256: fmt.Sprintf("%064x", file), Size: 284},
	}}
}

func TestCredentialRecords(t *testing.T) {
	w := newTestStore(t)
	wantReferences := func(when string, want ...bool) {
		t.Helper()
		err := w.s.View(func(v *View) error {
			for i, isUsed := range want {
				_, err := v.txn.Get(keyReference(fmt.Sprintf("%064x", i+1), userHolder("ada")))
				if (err == nil) != isUsed {
					t.Errorf("%s: file %d has a reference: %v, want %v", when, i+1, err == nil, isUsed)
				}
			}
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	first := credentialOf("eso", "https://a.example/", 1)
	w.ok(&command.FeatureLevel{Level: command.LevelFirstRelease})
	w.expect(command.Result_REFUSED, first)
	w.ok(&command.FeatureLevel{Level: command.LevelSecondRelease})
	w.expect(command.Result_NOT_FOUND, first)
	w.ok(&command.SaveUser{Name: "ada", Create: true})
	w.ok(first)
	w.ok(first)
	wantReferences("stored twice", true)

	inLog, noSite := credentialOf("b", "https://b.example/", 9), credentialOf("b", "https://b.example/", 9)
	inLog.Credential.Secret.Values, noSite.Credential.Sites = []string{"secret"}, []string{"nowhere"}
	for _, c := range []*command.SaveCredential{inLog, noSite, credentialOf("b", "https://a.example", 9), {User: "ada"}} {
		w.expect(command.Result_INVALID, c)
	}

	second := credentialOf("eso", "https://a.example/", 2)
	second.IfSha256 = first.Credential.Secret.Sha256
	w.ok(second)
	w.ok(second)
	w.reopen()
	wantReferences("renewed", false, true)
	w.ok(&command.DeleteCredential{User: "ada", Name: "eso"})
	w.ok(&command.DeleteCredential{User: "ada", Name: "eso"})
	w.expect(command.Result_CHANGED, second)
	wantReferences("deleted", false, false)

	for i := range maxCredentials {
		w.ok(credentialOf(fmt.Sprint("c", i), fmt.Sprint("https://a.example/", i), i+1))
	}
	w.expect(command.Result_TOO_LARGE, credentialOf("more", "https://b.example/", 99))
	w.ok(&command.Remove{Kind: command.Remove_USER, Name: "ada"})
	wantReferences("after the removal of the user", make([]bool, maxCredentials)...)
}
