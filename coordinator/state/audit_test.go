package state

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"consort/coordinator/command"
)

// by applies a command of a user.
func (w *testStore) by(principal string, body proto.Message) {
	w.t.Helper()
	c := command.New(principal, body)
	c.Client = "192.0.2.1"
	if r := w.command(c); r.Code != command.Result_OK {
		w.t.Fatalf("%T: %v %s", body, r.Code, r.Message)
	}
}

// audit returns the entries of the audit log as text, the newest first.
func (w *testStore) audit(q AuditQuery) []string {
	w.t.Helper()
	var page *AuditPage
	w.view(func(v *View) (err error) { page, err = v.Audit(q); return err })
	var lines []string
	for _, e := range page.Entries {
		line := fmt.Sprintf("%s: %s %s %s (%s) %s", e.By, e.Action, e.Kind, e.Name, e.User, e.Details)
		lines = append(lines, strings.TrimSpace(line))
	}
	return lines
}

func TestRecordLogin(t *testing.T) {
	w := newTestStore(t).setUp()
	w.ok(&command.SaveUser{Name: "ada", Create: true})
	w.by("ada", &command.RecordLogin{User: "ada", Method: LoginByPassword})
	w.by("", &command.RecordLogin{User: "ada", Method: LoginByBasic, Failed: true, Failures: 3})
	w.by("", &command.RecordLogin{Method: LoginByPassword, Failed: true, Failures: 1})
	w.expect(command.Result_NOT_FOUND, &command.RecordLogin{User: "bob", Method: LoginByPassword, Failed: true})
	w.expect(command.Result_NOT_FOUND, &command.RecordLogin{Method: LoginByPassword})
	w.expect(command.Result_INVALID, &command.RecordLogin{User: "ada", Method: "magic"})
	diff(t, []string{
		": failed login user ada (ada) by basic; failed attempts since the last entry: 3",
		"ada: login user ada (ada) by password; repeats within an hour have no entry",
	}, w.audit(AuditQuery{User: "ada", Logins: true, Limit: 10}))
	diff(t, []string{": failed login user  () by password"}, w.audit(AuditQuery{Limit: 1}))
}

// TestAudit checks which commands are in the audit log, and that those of owners are not.
func TestAudit(t *testing.T) {
	w := newTestStore(t).setUp()
	setUp := len(w.audit(AuditQuery{Limit: 100}))
	w.by("root", &command.SaveGroup{Name: "radio", Create: true, MaxBytes: proto.Int64(1e9)})
	w.by("root", &command.SaveUser{Name: "ada", Create: true, Email: proto.String("canary"), Groups: names("radio")})
	w.by("root", &command.SaveUser{Name: "ada", Groups: names("radio")}) // changes nothing
	w.by("root", &command.SaveUser{Name: "ada", Roles: names(RoleAuditor), Groups: names()})
	token := addToken(1, "ada")
	token.Name = "notebook"
	w.by("ada", token)
	w.by("root", &command.RevokeToken{User: "ada", Id: token.Id})
	w.by("root", &command.SetAccess{Kind: command.SetAccess_SITE, Name: "obs", Users: []string{"ada"}})
	w.by("root", &command.SetAccess{Kind: command.SetAccess_SITE, Name: "obs"})
	w.by("root", &command.RevokeSite{Name: "obs"})

	for n := range 3 {
		job := createJob(n)
		job.Parameters = []*command.Parameter{{Name: "p", Values: []string{"canary"}}}
		job.Label = "canary"
		w.by("alice", job)
	}
	w.by("alice", &command.AbortJob{Id: jobID(0)}) // is in the history of the job
	w.by("alice", &command.DeleteJobs{Ids: []string{jobID(0)}})
	w.by("root", &command.UpdateJob{Id: jobID(1), Label: proto.String("canary")})
	w.by("root", &command.DeleteJobs{Ids: []string{jobID(1)}})
	w.by(command.PrincipalScheduler, &command.DeleteJobs{Ids: []string{jobID(2)}})
	w.purgeAll(64)

	got := w.audit(AuditQuery{Limit: 100})
	diff(t, []string{
		"root: delete job " + jobID(1) + " (alice) of probe@1.0",
		"root: change job " + jobID(1) + " (alice) of probe@1.0",
		"alice: delete job " + jobID(0) + " (alice) of probe@1.0",
		"root: revoke site obs ()",
		"root: open site obs ()",
		"root: restrict site obs () users: ada",
		"root: revoke token token00001 (ada) notebook",
		"ada: create token token00001 (ada) notebook; scope: all",
		"root: change user ada (ada) roles: auditor; groups: none",
		"root: create user ada (ada) email changed; groups: radio",
		"root: create group radio () max bytes: 1 GB",
	}, got[:len(got)-setUp])
	if len(w.audit(AuditQuery{User: "ada", Limit: 100})) != 4 {
		t.Errorf("about ada: %v", w.audit(AuditQuery{User: "ada", Limit: 100}))
	}
	diff(t, got[len(got)-setUp:], []string{
		"site:obs: enrol site obs ()", ": invite site obs ()", ": publish definition probe@1.0 ()",
	})
}

// TestAuditPages reads the log in pages, from a time on, and after old entries were removed.
func TestAuditPages(t *testing.T) {
	w := newTestStore(t)
	first := addToken(0, "ada")
	first.Configured = true
	w.ok(first) // two entries
	for n := range 10 {
		w.ok(&command.SaveUser{Name: fmt.Sprint("user", n), Create: true})
	}
	read := func(q AuditQuery) (all []*AuditEntry) {
		for q.Limit = 1; ; {
			var page *AuditPage
			w.view(func(v *View) (err error) { page, err = v.Audit(q); return err })
			all = append(all, page.Entries...)
			if q.Cursor = page.Next; q.Cursor == "" {
				return all
			}
		}
	}
	all := read(AuditQuery{})
	if len(all) != 12 || all[0].Name != "user9" || len(read(AuditQuery{User: "ada"})) != 2 {
		t.Errorf("entries: %v", all)
	}
	if since := read(AuditQuery{SinceUs: all[3].TimeUs}); len(since) != 4 {
		t.Errorf("since the fourth: %v", since)
	}

	for _, cursor := range []string{"x", "a.1", "a.1.-1", "a.1.2 ", "a.01.2", "a.99999999999999999999.1"} {
		w.view(func(v *View) error {
			if _, err := v.Audit(AuditQuery{Cursor: cursor}); !errors.Is(err, ErrCursor) {
				t.Errorf("cursor %q: %v", cursor, err)
			}
			return nil
		})
	}

	expire := &command.ExpireAudit{BeforeUs: all[3].TimeUs, Limit: 5}
	w.ok(new(command.ExpireAudit)) // removes nothing
	for done := false; !done; {
		done = w.ok(expire).Done
	}
	if left := read(AuditQuery{}); len(left) != 4 || len(read(AuditQuery{User: "ada"})) != 0 {
		t.Errorf("left: %v", left)
	}
	if w.s.Accounts().User("ada") == nil {
		t.Error("the user was removed with its entry")
	}
}

// TestAuditHasNoSecrets: of a field that is not known to be public, the audit log has only the name.
func TestAuditHasNoSecrets(t *testing.T) {
	u := &User{PasswordHash: "canary", OidcSubject: "canary", Email: "canary", FullName: "canary", Disabled: true}
	got := describeChanges(new(User).ProtoReflect(), u.ProtoReflect())
	diff(t, "full name changed; email changed; disabled: true; password changed; oidc subject changed", got)
	token := &Token{Sha256: []byte("canary"), Scope: ScopeRead}
	diff(t, "scope: read", describeChanges(new(Token).ProtoReflect(), token.ProtoReflect()))
}
