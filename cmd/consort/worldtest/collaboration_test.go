package worldtest

import (
	"cmp"
	"context"
	"html"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"consort/coordinator/openid/openidtest"
	"consort/shared/testenv"
)

const collaborationPage = "docs/operators/collaboration.md"

// roleBlock matches a block of that page, with who runs it and what it prints.
var roleBlock = regexp.MustCompile("(?s)<!-- as: (\\w+)(?:; prints: ([^\n]*))? -->\n```\\w+\n(.*?)```")

// loginProvider is where the people of a collaboration log in. ada and fay are members at first, and gus is none.
type loginProvider struct {
	issuer string
	logIn  func(name string) *visitor
	expel  func(name string)
}

// collaboration follows the page with a coordinator and two agents.
type collaboration struct {
	*keycloakWorld
	provider loginProvider
	sites    []string
	archive  string
}

func TestCollaborationPage(t *testing.T) {
	testenv.Need(t, "bwrap", "astcrop", "curl")
	t.Parallel()
	w := &keycloakWorld{standalone: newStandalone(t, "", ""), t: t}
	fake := openidtest.New(t)
	writeFile(t, filepath.Join(w.dir, "openid-secret"), "secret")

	groups := map[string][]string{"ada": {"/hess/members"}, "fay": {"/hess/members"}}
	followCollaborationPage(w, loginProvider{
		issuer: fake.URL,
		logIn: func(name string) *visitor {
			fake.SetPerson(name, groups[name]...)
			return w.visitor().open("/login/openid?next=/jobs")
		},
		expel: func(name string) { delete(groups, name) },
	})
}

func TestKeycloakForCollaboration(t *testing.T) {
	testenv.Soak(t)
	testenv.Need(t, "bwrap", "astcrop", "curl")
	w := newKeycloakWorld(t)
	const ids = `id() { kcadm.sh get "$@" -r observatory --fields id --format csv --noquotes; }
		members=groups/$(id group-by-path/hess/members); `
	w.admin(ids + `mappers=clients/$(id clients -q clientId=consort)/protocol-mappers/models
		kcadm.sh update $mappers/$(id $mappers) -r observatory -s 'config."full.path"=true'
		kcadm.sh update users/$(id users -q username=fay)/$members -r observatory -n -b '{}'`)

	followCollaborationPage(w, loginProvider{
		issuer: regexp.MustCompile(`issuer = "(.*)"`).FindStringSubmatch(w.manual)[1],
		logIn:  func(name string) *visitor { return w.visitor().open("/login/openid?next=/jobs").logIn(name) },
		expel: func(name string) {
			w.admin(ids + `kcadm.sh delete users/$(id users -q username=` + name + `)/$members -r observatory`)
		},
	})
}

func followCollaborationPage(w *keycloakWorld, provider loginProvider) {
	t := w.t
	c := &collaboration{keycloakWorld: w, provider: provider, sites: []string{"meudon", "heidelberg"}}
	c.archive = filepath.Join(w.dir, "data/hess")
	runProgram(t, "mkdir", "-p", c.archive, filepath.Join(w.dir, "work"))
	runProgram(t, "cp", testenv.RepositoryPath("examples/pipeline/m51/m51.fits"), c.archive)
	writeFile(t, filepath.Dir(c.archive)+"/open.fits", "SIMPLE  = open")

	page, err := os.ReadFile(testenv.RepositoryPath(collaborationPage))
	if err != nil {
		t.Fatal(err)
	}
	places := strings.NewReplacer("https://consort.example.org", w.url, "/data/hess", c.archive,
		"https://login.example.org/realms/observatory", provider.issuer)
	for _, block := range roleBlock.FindAllStringSubmatch(places.Replace(string(page)), -1) {
		printed := c.runBlock(block[1], block[3])
		want := strings.ReplaceAll(regexp.QuoteMeta(block[2]), "JOB", `j\w+`)
		if !regexp.MustCompile(want).MatchString(printed) {
			t.Fatalf("the block has printed the text above, want %q in it", block[2])
		}
	}

	direct := "astcrop " + c.archive + "/m51.fits --hdu=0 --mode=img --center=258,258 --width=101 --quiet -o direct.fits"
	c.ok("public", direct+`; test "$(aststatistics direct.fits --median)" = "$(cat result/median.txt)"
		astfits out/cutout.fits --hdu=0 --datasum >a; astfits direct.fits --hdu=1 --datasum >b; cmp a b`)
	c.ok("public", "consort prov show $(cat identifier); consort prov export --format rocrate --depth all --yes "+
		"--to public.zip $(cat identifier); grep -q ro-crate-metadata public.zip")
	c.checkOutsiders()
}

// runBlock runs a block of the page, and returns what it has printed.
func (c *collaboration) runBlock(role, text string) (printed string) {
	switch role {
	case "configuration":
		c.startWith(text)
		return ""
	case "site":
		for _, site := range c.sites {
			printed += c.ok(site, "cd ~; "+text)
		}
		c.waitForSites("cutout")
		return printed
	case "member":
		if _, err := os.Stat(filepath.Join(c.dir, "home/ada")); err != nil {
			c.logInTerminal("ada")
		}
		return c.ok("ada", text)
	}
	return c.ok(role, text)
}

// startWith begins a new cluster, because its authority is set only once, and enrols the sites.
func (c *collaboration) startWith(configuration string) {
	c.agent.kill() // it has just been started, and may not handle Ctrl-C yet
	c.coordinator.stop()
	if err := os.RemoveAll(filepath.Join(c.dir, "coordinator")); err != nil {
		c.t.Fatal(err)
	}
	c.config = configuration
	c.startCoordinator(c.t, "")

	for _, site := range c.sites {
		token := c.ok("operator", `consort -q site add -o json `+site+` | sed -n 's/.*"token": "\([^"]*\)".*/\1/p'`)
		c.ok(site, "echo "+token+" | consort-agent enroll --server "+c.url+" --token-file - --batch local --dir ~")
		launch(c.t, "", c.programs.Agent, "run", "--config", filepath.Join(c.dir, "home", site, "agent.toml"))
	}
}

// waitForSites waits until both sites have told the coordinator that they accept a code.
func (c *collaboration) waitForSites(code string) {
	inputs := map[string]string{"cutout": "-f observation=m51 -p x=1 -p y=1", "peek": "-p paths=."}
	for _, site := range c.sites {
		eventually(c.t, site+" accepts "+code, func() error {
			_, err := c.run("operator", "consort job submit --dry-run "+code+" "+inputs[code]+" --site "+site)
			return err
		})
	}
}

// run runs shell commands for a person. All people have their own home, and share one working directory.
func (c *collaboration) run(person, lines string) (string, error) {
	ctx, cancel := context.WithTimeout(c.t.Context(), 5*waitLimit)
	defer cancel()
	cmd := exec.CommandContext(ctx, "bash", "-ec", "mkdir -p -m 700 ~; "+lines)
	cmd.Dir = filepath.Join(c.dir, "work")
	cmd.Env = c.environment(person)
	out, err := cmd.CombinedOutput()
	c.t.Logf("%s$ %s\n%.3000s", person, lines, out)
	return strings.TrimSpace(string(out)), err
}

func (c *collaboration) environment(person string) []string {
	env := []string{
		"HOME=" + filepath.Join(c.dir, "home", person), "PATH=" + filepath.Dir(c.programs.Consort) + ":/usr/bin:/bin",
		"CONSORT_SERVER=" + c.url,
	}
	if person == "operator" {
		env = append(env, "CONSORT_TOKEN="+operatorToken)
	}
	return env
}

func (c *collaboration) ok(person, lines string) string {
	c.t.Helper()
	out, err := c.run(person, lines)
	if err != nil {
		c.t.Fatalf("the commands above have failed: %v", err)
	}
	return out
}

var hiddenField = regexp.MustCompile(`<input type="hidden" name="([^"]*)" value="([^"]*)"`)

// logInTerminal runs "consort login", and confirms it in a browser after a login at the provider.
func (c *collaboration) logInTerminal(name string) {
	c.ok(name, "true")
	argv := append([]string{"env", "-i"}, c.environment(name)...)
	login := launch(c.t, "", append(argv, c.programs.Consort, "login", c.url)...)
	var address string
	testenv.WaitFor(c.t, "the login shows its URL", func() bool {
		address = regexp.MustCompile(`/login/program\S+\n`).FindString(login.log.String() + login.out.String())
		return address != ""
	})

	browser := c.provider.logIn(name).wantUser(name).open(strings.TrimSpace(address))
	_, form, _ := strings.Cut(browser.page, `<form class="stack login"`)
	fields := url.Values{}
	for _, field := range hiddenField.FindAllStringSubmatch(form, -1) {
		fields.Set(field[1], html.UnescapeString(field[2]))
	}
	request, err := http.NewRequest(http.MethodPost, c.url+"/login/program", strings.NewReader(fields.Encode()))
	if err != nil {
		c.t.Fatal(err)
	}
	request.Header = http.Header{"Content-Type": {"application/x-www-form-urlencoded"}, "Origin": {c.url}}
	browser.read(browser.client.Do(request)).find("(Logged in)")
	login.wait()
}

// peekCode returns the names of the FITS files that its job can read below some paths.
const peekCode = `mkdir peek; cat >peek/definition.toml <<'END'
format = 2
name = "peek"
version = "1"
title = "Peek"
parameter = [{ name = "paths" }]
input = [{ name = "file", file = "file", required = false }]
output = [{ name = "found", main = true, file = "found" }]
run.command = ["sh", "-c", "grep -Rsl '^SIMPLE  =' $0 $XDG_CACHE_HOME >found; true", "{param.paths}"]
END
consort definition publish peek`

// checkOutsiders lets a non-member, a former member and the public try to get a byte of the archive.
func (c *collaboration) checkOutsiders() {
	data := filepath.Dir(c.archive)
	c.ok("operator", peekCode)
	for _, site := range c.sites {
		c.ok(site, `cd ~; printf '\n[[data]]\nurl = "https://archive.example.org/"\npath = "`+data+`"\n' >>policy.toml
			consort-agent allow peek --yes`)
	}
	c.waitForSites("peek")

	c.logInTerminal("gus")
	c.logInTerminal("fay")
	const cutout = "consort -q job submit cutout -f observation=m51 -p x=9 -p y=9"
	own := c.ok("fay", cutout+" --wait")
	draft := c.ok("fay", cutout+" --draft")
	c.ok("operator", "consort user set fay --role author:cutout")
	c.provider.expel("fay")
	c.provider.logIn("fay")
	c.ok("fay", "consort job results get "+own+" -d kept; test -s kept/cutout.fits")

	median := c.ok("public", "cat median.id")
	core := regexp.MustCompile(`job:(j\w{26})"`).FindAllStringSubmatch(
		c.ok("public", `curl -fsS "$CONSORT_SERVER/provsap?DEPTH=ALL&ID=`+median+`"`), -1)
	upstream := ""
	for _, found := range core {
		if found[1] != median {
			upstream = cmp.Or(upstream, found[1])
		}
	}
	c.ok("public", "consort job get "+upstream+" | grep -q hess/m51.fits")

	const peek = "consort job submit peek -p paths=file --dry-run -f file="
	for _, person := range []string{"gus", "fay", "public"} {
		for _, line := range []string{
			cutout,
			cutout + " --reuse",
			"consort job run " + draft,
			"consort job submit --like " + own,
			"consort job submit --like " + upstream,
			"consort job submit --like " + median,
			"consort job results get " + upstream + " -d taken",
			"consort job logs " + upstream,
			"curl -fsS $CONSORT_SERVER/rest/median/" + median + "/parameters/image",
			peek + "https://archive.example.org/hess/m51.fits",
			peek + "https://archive.example.org/hess/",
			peek + "consort:" + upstream + "/image",
			peek + "consort:" + upstream + "/observation",
			peek + "consort:" + own + "/observation",
			peek + "consort:" + median + "/image",
		} {
			out, err := c.run(person, line)
			if err == nil || strings.Contains(out, "--help") {
				c.t.Errorf("%s: %s: got %v, want the server to refuse it", person, line, err)
			}
		}
	}

	for person, site := range map[string]string{"gus": "meudon", "fay": "heidelberg"} {
		found := c.ok(person, "consort -q job submit peek -p 'paths="+data+" "+filepath.Join(c.dir, "home", site)+
			"' -f file=https://archive.example.org/open.fits --site "+site+" --wait -d "+person+" >/dev/null; cat "+person+"/found")
		if strings.Contains(found, "m51") || strings.Contains(found, "in.fits") || strings.Contains(found, "cutout") ||
			!strings.Contains(found, data+"/open.fits") {
			c.t.Errorf("a job of %s at %s can read the files above, want only open.fits", person, site)
		}
	}
}
