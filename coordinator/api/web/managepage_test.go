package web_test

import (
	"fmt"
	"html"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"

	"consort/coordinator/coordtest"
	"consort/shared/userapi"
)

type manageWorld struct {
	*coordtest.World
	browser *coordtest.Browser // of the operator
}

func newManageWorld(t *testing.T) manageWorld {
	t.Parallel()
	w := coordtest.NewWorld(t)
	return manageWorld{w, coordtest.NewBrowser(t, w.Node).Login(coordtest.Operator)}
}

func (w manageWorld) open(path string) string {
	w.T.Helper()
	return w.browser.Open(http.StatusOK, path)
}

// save sends a form, and returns the page that follows.
func (w manageWorld) save(path string, pairs ...string) string {
	w.T.Helper()
	return w.open(w.Want(http.StatusSeeOther, w.tab(path).send(pairs...)).Header.Get("Location"))
}

func (w manageWorld) refused(path string, pairs ...string) string {
	w.T.Helper()
	return w.Want(http.StatusBadRequest, w.tab(path).send(pairs...)).Text()
}

// manageTab is a page that the operator has opened.
type manageTab struct {
	w             manageWorld
	address, html string
}

func (w manageWorld) tab(address string) manageTab {
	w.T.Helper()
	return manageTab{w, address, w.open(address)}
}

var storedField = regexp.MustCompile(`name="((?:was|form)\.[\w-]+)" value="([^"]*)"`)

// send sends a form of the page. The fields with stored values that pairs does not name are left as they were shown.
func (tab manageTab) send(pairs ...string) *coordtest.Answer {
	fields := map[string]string{}
	for _, found := range storedField.FindAllStringSubmatch(tab.html, -1) {
		fields[found[1]] = html.UnescapeString(found[2])
		fields[strings.TrimPrefix(found[1], "was.")] = fields[found[1]]
	}
	for pair := range slices.Chunk(pairs, 2) {
		fields[pair[0]] = pair[1]
	}
	var all []string
	for name, value := range fields {
		all = append(all, name, value)
	}
	path, _, _ := strings.Cut(tab.address, "?")
	return tab.w.browser.Send(coordtest.Form(path, all...))
}

// wantAt sends a form, which must be refused with a message at a field.
func (tab manageTab) wantAt(status int, field string, pairs ...string) {
	tab.w.T.Helper()
	if text := tab.w.Want(status, tab.send(pairs...)).Text(); !strings.Contains(text, `id="refusal-`+field+`"`) {
		tab.w.T.Errorf("%s, sent with %q, has no message at the field %s:\n%s", tab.address, pairs, field, text)
	}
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
	coordtest.CheckHas(t, w.Want(http.StatusConflict, w.tab("/admin/users").send("name", "alice", "full-name", "Typed")).Text(), "already", `value="Typed"`)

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
		coordtest.CheckHas(t, w.Want(http.StatusNotFound, w.tab(path).send("do", "access", "users", "alice\r\nalic")).Text(),
			`id="refusal-users"`, "no user", "alice\nalic<")
		w.save(path, "do", "access", "users", "alice\r\n\r\n bob ", "groups", "anonymous")
		coordtest.CheckHas(t, w.open("/admin/access"), path, "alice, bob, group anonymous")
		coordtest.CheckHas(t, w.save(path, "do", "close", "message", "new disks"), state, "new disks", `value="open"`)
		coordtest.CheckHas(t, w.save(path, "do", "open"), `value="close"`)
	}
	coordtest.CheckHas(t, w.save("/admin/sites/paris", "do", "revoke", "sure", "yes"), "Revoked")
	for _, path := range []string{"/admin/sites/paris", "/admin/codes/trial"} {
		if text := w.save(path, "do", "remove", "sure", "yes") + w.open("/admin/access"); strings.Contains(text, path+`"`) {
			t.Errorf("a list still has %s", path)
		}
	}
}
