package worldtest

import (
	"fmt"
	"html"
	"io"
	"net"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"consort/shared/testenv"
	"consort/shared/userapi"
)

const keycloakFolder = "/opt/consort-tests/keycloak" // of scripts/keycloak-install

// keycloakRealm has invented people. The password of each is the name.
const keycloakRealm = `{"realm": "observatory", "enabled": true,
"groups": [{"name": "radio-astronomy"}, {"name": "hess", "subGroups": [{"name": "members"}]}],
"roles": {"realm": [{"name": "observer"}]}, "users": [%s, %s, %s]}`

func keycloakUser(name, more string) string {
	return fmt.Sprintf(`{"username": %q, "enabled": true, "firstName": %[1]q, "lastName": "Test", "emailVerified": true,
		"email": "%[1]s@example.org", "credentials": [{"type": "password", "value": %[1]q}] %s}`, name, more)
}

// keycloakWorld is a coordinator that was connected to Keycloak by the steps of the manual.
type keycloakWorld struct {
	*standalone
	t      *testing.T
	manual string // its table [openid]
}

func newKeycloakWorld(t *testing.T) *keycloakWorld {
	testenv.Need(t, keycloakFolder+"/bin/kc.sh")
	w := &keycloakWorld{standalone: newStandalone(t, "", ""), t: t}
	address := testenv.ReserveAddress(t)
	_, port, _ := net.SplitHostPort(address)
	runProgram(t, "cp", "-r", keycloakFolder, w.dir) // it writes into its folder
	launch(t, "", "env", "KC_BOOTSTRAP_ADMIN_USERNAME=admin", "KC_BOOTSTRAP_ADMIN_PASSWORD=admin",
		w.dir+"/keycloak/bin/kc.sh", "start-dev", "--db", "dev-mem", "--http-host", "127.0.0.1", "--http-port", port)
	eventuallyWithin(t, 10*waitLimit, "Keycloak answers", func() error {
		answer, err := http.Get("http://" + address + "/realms/master")
		if err != nil {
			return err
		}
		defer answer.Body.Close()
		if answer.StatusCode != http.StatusOK {
			return fmt.Errorf("status %d", answer.StatusCode)
		}
		return nil
	})

	const member = `, "groups": ["radio-astronomy"]`
	realm := fmt.Sprintf(keycloakRealm,
		keycloakUser("ada", `, "groups": ["radio-astronomy", "/hess/members"], "realmRoles": ["observer"]`),
		keycloakUser("fay", member), keycloakUser("gus", ""))
	w.admin("kcadm.sh config credentials --server http://" + address + " --realm master --user admin --password admin\n" +
		"kcadm.sh create realms -f - <<'END'\n" + realm + "\nEND")

	page, err := os.ReadFile(testenv.RepositoryPath("docs/operators/logins.md"))
	if err != nil {
		t.Fatal(err)
	}
	addresses := strings.NewReplacer("https://consort.example.org", w.url, "https://keycloak.example.org", "http://"+address)
	blocks := regexp.MustCompile("(?s)## Keycloak.*?```sh\n(.*?)```.*?```toml\n(.*?)```").
		FindStringSubmatch(addresses.Replace(string(page)))
	w.admin(blocks[1])
	w.manual = blocks[2]
	return w
}

// admin runs commands of Keycloak's administrator.
func (w *keycloakWorld) admin(script string) {
	w.t.Helper()
	runProgram(w.t, "env", "-C", w.dir, "KC_OPTS=-Duser.home="+w.dir,
		"PATH="+filepath.Join(w.dir, "keycloak/bin")+":"+os.Getenv("PATH"), "sh", "-ec", script)
}

// restart starts the coordinator with the table of the manual, in which some texts are replaced.
func (w *keycloakWorld) restart(oldAndNew ...string) {
	w.coordinator.stop()
	w.config = strings.NewReplacer(oldAndNew...).Replace(w.manual)
	w.startCoordinator(w.t, "")
}

// wantAdvice waits until the log and the list of what needs attention have a text.
func (w *keycloakWorld) wantAdvice(text string) {
	w.t.Helper()
	eventually(w.t, "the operator reads: "+text, func() error {
		list, err := w.operator(w.t).Attention(w.t.Context())
		if err != nil || !strings.Contains(fmt.Sprint(list), text) || !strings.Contains(w.coordinator.log.String(), text) {
			return fmt.Errorf("attention has %+v, %v", list, err)
		}
		return nil
	})
}

// visitor is a browser without scripts.
type visitor struct {
	*keycloakWorld
	client *http.Client
	page   string
	user   string // at Consort, by the last answer
}

func (w *keycloakWorld) visitor() *visitor {
	jar, _ := cookiejar.New(nil) // it has no option that can be wrong
	return &visitor{keycloakWorld: w, client: &http.Client{Jar: jar}}
}

func (v *visitor) read(answer *http.Response, err error) *visitor {
	v.t.Helper()
	if err != nil {
		v.t.Fatal(err)
	}
	defer answer.Body.Close()
	text, err := io.ReadAll(answer.Body)
	if err != nil {
		v.t.Fatal(err)
	}
	v.page, v.user = string(text), answer.Header.Get("X-Vo-Authenticated")
	return v
}

func (v *visitor) open(path string) *visitor { return v.read(v.client.Get(v.url + path)) }

// find returns the address that the group of a pattern matches on the page.
func (v *visitor) find(pattern string) string {
	v.t.Helper()
	found := regexp.MustCompile(pattern).FindStringSubmatch(v.page)
	if found == nil {
		v.t.Fatalf("want a page with %s, got:\n%s", pattern, v.page)
	}
	return html.UnescapeString(found[1])
}

// logIn fills in Keycloak's form. If the form asks another person to log in again, it first restarts the login.
func (v *visitor) logIn(name string) *visitor {
	v.t.Helper()
	const action = `action="(http[^"]*/login-actions/authenticate[^"]*)"`
	if !strings.Contains(v.page, `name="username"`) {
		form, _ := url.Parse(v.find(action))
		restart, _ := form.Parse(v.find(`location.href='([^']*/restart[^']*)'`))
		v.read(v.client.Get(restart.String()))
	}
	return v.read(v.client.PostForm(v.find(action), url.Values{"username": {name}, "password": {name}}))
}

func (v *visitor) wantUser(name string) *visitor {
	v.t.Helper()
	if v.user != name {
		v.t.Fatalf("the user is %q, want %q:\n%s", v.user, name, v.page)
	}
	return v
}

// checkGroups maps a subgroup as the manual does. client is the path of the client for kcadm.sh.
func (w *keycloakWorld) checkGroups(client string, logIn func(name string) *visitor) {
	t := w.t
	t.Log("groups from the provider, in a claim that only the user info has")
	w.admin(`kcadm.sh create ` + client + `/protocol-mappers/models -r observatory -b '{"name": "paths",
		"protocol": "openid-connect", "protocolMapper": "oidc-group-membership-mapper",
		"config": {"claim.name": "paths", "full.path": "true", "userinfo.token.claim": "true"}}'`)
	const last = `require_values = ["radio-astronomy"]`
	w.restart(last, last+"\ngroups_claim = 'paths'\n[openid.groups]\n'/hess/members' = 'hess'")
	operator := w.operator(t)
	if err := operator.AddGroup(t.Context(), userapi.SaveGroup{Name: "hess"}); err != nil {
		t.Fatal(err)
	}
	wantGroups := func(want string) {
		t.Helper()
		logIn("ada").wantUser("ada")
		account, err := operator.Account(t.Context(), "ada")
		if err != nil || strings.Join(account.Memberships(), " ") != want {
			t.Fatalf("after her login, ada's account is %+v, %v; want the groups %q", account, err, want)
		}
	}

	wantGroups("hess")
	const field = " -r observatory --fields id --format csv --noquotes"
	w.admin(`kcadm.sh delete -r observatory users/$(kcadm.sh get users -q username=ada` + field +
		`)/groups/$(kcadm.sh get group-by-path/hess/members` + field + `)`)
	wantGroups("")
}

func TestKeycloak(t *testing.T) {
	testenv.Soak(t)
	w := newKeycloakWorld(t)
	const button = "/login/openid?next=/jobs"
	logIn := func(name string) *visitor { return w.visitor().open(button).logIn(name) }

	t.Log("a configuration that does not fit")
	w.restart(`"radio-astronomy"`, `"/radio-astronomy"`)
	logIn("ada").wantUser("").find("(does not give access)")
	w.wantAdvice("but require_values is")
	w.restart(`"groups"`, `"realm_access.roles"`, `"radio-astronomy"`, `"observer"`)
	logIn("ada").wantUser("")
	w.wantAdvice("is missing")

	t.Log("a nested claim")
	const client = `clients/$(kcadm.sh get clients -r observatory -q clientId=consort --fields id --format csv --noquotes)`
	w.admin(`kcadm.sh create ` + client + `/protocol-mappers/models -r observatory -b '{"name": "roles",
		"protocol": "openid-connect", "protocolMapper": "oidc-usermodel-realm-role-mapper",
		"config": {"claim.name": "realm_access.roles", "multivalued": "true", "id.token.claim": "true"}}'`)
	logIn("ada").wantUser("ada")
	logIn("fay").wantUser("")

	t.Log("the manual's configuration, and a logout")
	w.restart()
	logIn("gus").wantUser("")
	v := logIn("ada").wantUser("ada")
	v.read(v.client.PostForm(w.url+"/logout", nil)).open(button).wantUser("").logIn("ada").wantUser("ada")

	w.checkGroups(client, logIn)

	t.Log("lightweight access tokens")
	w.admin(`kcadm.sh update ` + client + ` -r observatory -s 'attributes."client.use.lightweight.access.token.enabled"=true'`)
	logIn("ada").wantUser("ada")
	logIn("gus").wantUser("")

	t.Log("an invitation in a browser in which Keycloak remembers somebody else")
	w.restart("create_users = true", "", "require_", "# require_")
	operator := w.operator(t)
	if err := operator.AddUser(t.Context(), userapi.SaveUser{Name: "faye"}); err != nil {
		t.Fatal(err)
	}
	invitation, err := operator.InviteUser(t.Context(), "faye")
	if err != nil {
		t.Fatal(err)
	}
	v = logIn("gus").wantUser("")
	w.wantAdvice("userinfo endpoint gave no claims")
	v.read(v.client.Get(invitation.Link))
	v.open(v.find(`href="(/login/openid\?invitation=[^"]*)"`)).wantUser("").logIn("fay").wantUser("faye")
	logIn("gus").wantUser("")
}
