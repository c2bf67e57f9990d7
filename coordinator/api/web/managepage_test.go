package web_test

import (
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"consort/coordinator/coordtest"
	"consort/shared/userapi"
)

type manageWorld struct{ *coordtest.World }

func newManageWorld(t *testing.T) manageWorld {
	t.Parallel()
	return manageWorld{coordtest.NewWorld(t)}
}

func (w manageWorld) open(path string) string {
	w.T.Helper()
	return w.Want(http.StatusOK, w.GetAs(coordtest.Operator, path)).Text()
}

// save sends a form, and returns the page that follows.
func (w manageWorld) save(path string, pairs ...string) string {
	w.T.Helper()
	return w.open(w.PostAs(coordtest.Operator, path, http.StatusSeeOther, pairs...).Header.Get("Location"))
}

func (w manageWorld) refused(path string, pairs ...string) string {
	w.T.Helper()
	return w.PostAs(coordtest.Operator, path, http.StatusBadRequest, pairs...).Text()
}

func (w manageWorld) account(name string) *userapi.Account {
	w.T.Helper()
	a, err := w.API().Account(w.T.Context(), name)
	if err != nil {
		w.T.Fatal(err)
	}
	return a
}

var pages = []string{"users", "users/alice", "groups", "groups/users", "access", "sites", "sites/paris", "codes", "codes/trial", "audit"}

func TestRights(t *testing.T) {
	w := newManageWorld(t)
	w.save("/admin/users/bob", "do", "save", "roles", "auditor")
	for _, path := range pages {
		w.open("/admin/" + path)
		w.Want(http.StatusForbidden, w.GetAs(coordtest.Alice, "/admin/"+path))
		if text := w.Want(http.StatusOK, w.GetAs(coordtest.Bob, "/admin/"+path)).Text(); strings.Contains(text, `<button name="do"`) ||
			strings.Contains(text, `class="primary"`) || strings.Contains(text, `class="danger"`) {
			t.Errorf("%s offers an auditor a change", path)
		}
	}
	w.PostAs(coordtest.Bob, "/admin/users/bob", http.StatusForbidden, "do", "save", "roles", "operator")
	for _, path := range []string{"users", "groups", "sites", "codes"} {
		w.Want(http.StatusNotFound, w.GetAs(coordtest.Operator, "/admin/"+path+"/unknown"))
	}
}

func TestUsersAndGroups(t *testing.T) {
	w := newManageWorld(t)
	const name, page = "Zoë <b>?", "/admin/users/Zo%C3%AB%20%3Cb%3E%3F"
	w.save("/admin/groups", "name", "radio")
	coordtest.CheckHas(t, w.save("/admin/users", "name", name, "email", "zoe@example.org"), "Zoë &lt;b&gt;?", "zoe@example.org")
	coordtest.CheckHas(t, w.refused("/admin/users", "name", "alice", "full-name", "Typed"), "already", `value="Typed"`)

	coordtest.CheckHas(t, w.refused(page, "do", "save", "roles", "boss", "space", "2 TB"), "nknown role", `value="boss"`, `value="2 TB"`)
	text := w.save(page, "do", "save", "roles", "author, auditor", "groups", "radio", "jobs", "none", "space", "1234567 B")
	shown := regexp.MustCompile(`name="space" value="([^"]*)"`).FindStringSubmatch(text)[1]
	w.save(page, "do", "save", "roles", "author auditor", "groups", "radio", "jobs", "none", "space", shown)
	if a := w.account(name); fmt.Sprint(a.Roles, a.Groups, a.MaxJobs, a.MaxBytes) != "[auditor author] [radio] 0 1234567" {
		t.Errorf("%+v; want two roles, the group, no limit of jobs, and each digit of the space", a)
	}
	coordtest.CheckHas(t, w.save("/admin/groups/radio", "do", "save", "share", "3", "jobs", "20"), `value="3"`, `value="20"`, page)

	link := regexp.MustCompile(`/password\?key=[\w-]+`).FindString(w.PostAs(coordtest.Operator, page, http.StatusOK, "do", "invite").Text())
	w.Want(http.StatusOK, w.Get(link))

	token := regexp.MustCompile(`name="token" value="(\w+)"`).FindStringSubmatch(w.open("/admin/users/bob"))[1]
	w.save("/admin/users/bob", "do", "revoke", "token", token)
	w.Want(http.StatusUnauthorized, w.GetAs(coordtest.Bob, "/api/v1/jobs"))

	for _, path := range []string{"/admin/groups/radio", page} {
		coordtest.CheckHas(t, w.PostAs(coordtest.Operator, path, http.StatusOK, "do", "remove").Text(), "Change nothing")
		if text := w.save(path, "do", "remove", "sure", "yes"); strings.Contains(text, path) {
			t.Errorf("the list still has %s", path)
		}
	}
	coordtest.CheckHas(t, w.open("/admin/audit?user=Zo%C3%AB+%3Cb%3E%3F"), "remove user Zoë &lt;b&gt;?", "create user")
}

func TestLongListsHavePages(t *testing.T) {
	w := newManageWorld(t)
	for i := range 105 {
		if err := w.API().AddUser(t.Context(), userapi.SaveUser{Name: fmt.Sprintf("student-%03d", i)}); err != nil {
			t.Fatal(err)
		}
	}
	first := w.open("/admin/users?q=STUDENT")
	coordtest.CheckHas(t, first, "Found: 105", "student-099", "?from=100&amp;q=STUDENT")
	coordtest.CheckHas(t, w.open("/admin/users?q=STUDENT&from=100"), "student-104", "Previous")
	older := regexp.MustCompile(`href="(\?cursor=[^"&]*)`).FindStringSubmatch(w.open("/admin/audit"))
	if strings.Contains(first, "student-100") || older == nil {
		t.Fatal("want pages of 100 users, and of 100 entries")
	}
	coordtest.CheckHas(t, w.open("/admin/audit"+older[1]), "student-000")
}

func TestSitesAndCodes(t *testing.T) {
	w := newManageWorld(t)
	for path, state := range map[string]string{"/admin/sites/paris": "drained", "/admin/codes/trial": "closed"} {
		coordtest.CheckHas(t, w.refused(path, "do", "access", "users", "alice\r\nalic"), "no user", "alice\r\nalic<")
		w.save(path, "do", "access", "users", "alice\r\n\r\n bob ", "groups", "anonymous")
		coordtest.CheckHas(t, w.open("/admin/access"), path, "alice, bob, group anonymous")
		coordtest.CheckHas(t, w.save(path, "do", "close", "message", "new disks"), state, "new disks", `value="open"`)
		coordtest.CheckHas(t, w.save(path, "do", "open"), `value="close"`)
	}
	coordtest.CheckHas(t, w.save("/admin/sites/paris", "do", "revoke", "sure", "yes"), "revoked")
	for _, path := range []string{"/admin/sites/paris", "/admin/codes/trial"} {
		if text := w.save(path, "do", "remove", "sure", "yes") + w.open("/admin/access"); strings.Contains(text, path+`"`) {
			t.Errorf("a list still has %s", path)
		}
	}
}
