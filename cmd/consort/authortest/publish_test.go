package authortest

import (
	"archive/zip"
	"bytes"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"consort/coordinator"
	"consort/coordinator/coordtest"
	"consort/shared/siteapi"
	"consort/shared/testenv"
	"consort/shared/userapi"
)

const publish = "definition publish"

func TestAuthorsOwnTheirCodes(t *testing.T) {
	w := newWorld(t)
	first := folder(t, source("mine", "1", `aliases = ["Old_Name", "old", "Future"]`), "")
	second := folder(t, source("mine", "2", ""), "")
	w.bob.want(6, "needs the role author", publish, first)
	w.Want(401, w.upload("", "/api/v1/definitions"))
	limited := w.alice
	limited.token = w.alice.ok("token add --name jobs --scope jobs")
	limited.want(6, "scope all", publish, first)
	w.alice.want(0, "mine@1", publish, first)
	w.bob.ok("job submit Old_Name")

	w.operator.ok("user set bob --role author")
	w.bob.want(6, "only the authors of mine", publish, second)
	w.bob.want(6, "only the authors of mine", publish, second, "--draft")
	w.bob.want(6, "only the authors of probe", publish, folder(t, source("probe", "9", ""), ""))
	for _, name := range []string{"old", "future"} {
		w.operator.want(1, "is an alias", publish, folder(t, source(name, "1", ""), ""))
	}
	for _, alias := range []string{"mine", "Mine", "old", "OLD_NAME"} {
		w.bob.want(1, "alias "+alias, publish, folder(t, source("his", "1", `aliases = ["`+alias+`"]`), ""))
	}
	w.bob.want(6, "only the authors", "definition withdraw old --reason x")
	w.PostAs(coordtest.Bob, "/publish/mine/status", 403, "status", "withdrawn", "reason", "x")
	w.Want(403, w.upload(coordtest.Bob, "/publish", "do", "publish",
		"text:definition.toml", source("mine", "2", ""), "text:bin/run.sh", "#!/bin/sh"))
	if account := w.bob.ok("user show"); strings.Contains(account, "author:") {
		t.Errorf("a refused upload gave a role:\n%s", account)
	}

	w.operator.ok("user set bob --role author:mine")
	w.bob.want(0, "mine@2", publish, second)
	w.bob.want(6, "is a new name", publish, folder(t, source("his", "1", ""), ""))
	w.operator.want(0, "mine@2", "audit --user bob")
}

// TestDevNeedsPublishFlag: otherwise each user of a machine could run programs as the one who tries Consort there.
func TestDevNeedsPublishFlag(t *testing.T) {
	w := &world{World: coordtest.NewWorld(t, func(c *coordinator.Config) { c.Auth.AnonymousOperator = true })}
	for _, path := range []string{"/api/v1/definitions", "/publish"} {
		w.WantWords(w.Want(403, w.upload("", path)).Text(), "consort dev --publish")
	}
}

// TestReadingACodeIsHarmless: its files must not become settings of git or of a home folder.
func TestReadingACodeIsHarmless(t *testing.T) {
	w, home := newWorld(t), t.TempDir()
	w.alice.want(1, "must not be in .git", publish,
		folder(t, strings.ReplaceAll(source("mine", "1", ""), "bin/run.sh", "a/.Git/config"), ""))
	write(t, filepath.Join(home, "notes"), "")
	w.bob.want(1, "is not empty", "definition show probe --files", home)
}

// TestUnsetVariables has commands of a script whose variables are empty.
func TestUnsetVariables(t *testing.T) {
	w := newWorld(t)
	for line, want := range map[string]string{
		"job rm --yes --definition @": "NAME@VERSION", "job rm --yes --definition probe@": "NAME@VERSION",
		"job submit probe --like=": "--like is empty",
	} {
		var messages strings.Builder
		if status, _ := w.bob.run(t.Context(), &messages, line); status == 0 || !strings.Contains(messages.String(), want) {
			t.Errorf("%s: status %d: %s", line, status, &messages)
		}
	}
}

func TestHostileUploads(t *testing.T) {
	w := newWorld(t)
	const script = "#!/bin/sh\nrefused-bytes"
	good := source("mine", "1", "")
	for _, path := range []string{"../x", "/etc/x", "a/../../x", ".consort/x", "definition.toml/x"} {
		w.Want(400, w.upload(coordtest.Alice, "/api/v1/definitions",
			"definition.toml", strings.ReplaceAll(good, "bin/run.sh", path), path, script))
	}
	for want, pairs := range map[string][]string{
		"is missing":      {"definition.toml", good},
		"does not list":   {"definition.toml", good, "bin/run.sh", script, "more", ""},
		"more than once":  {"definition.toml", good, "bin/run.sh", script, "bin/run.sh", ""},
		"definition.toml": {"definition.toml", source("mine", "1-draft1", ""), "bin/run.sh", script},
	} {
		w.WantWords(w.Want(400, w.upload(coordtest.Alice, "/api/v1/definitions", pairs...)).Text(), want)
	}
	for _, query := range []string{"draft", "draft=maybe", "darft=true"} {
		w.Want(400, w.upload(coordtest.Alice, "/api/v1/definitions?"+query, "definition.toml", good, "bin/run.sh", script))
	}
	w.Want(400, w.upload(coordtest.Alice, "/api/v1/definitions", "definition.toml", "a = "+strings.Repeat("[", 900_000)))
	var many []string
	for i := range 10_001 {
		many = append(many, strconv.Itoa(i), "")
	}
	w.Want(413, w.upload(coordtest.Alice, "/api/v1/definitions", many...))
	if w.OnDisk("refused-bytes") {
		t.Error("a refused file was stored")
	}
}

func TestPublishedVersionsNeverChange(t *testing.T) {
	w := newWorld(t)
	first, changed := folder(t, source("mine", "1", ""), "echo one"), folder(t, source("mine", "1", ""), "echo two")
	write(t, filepath.Join(first, "notes.txt"), "not-listed")
	w.alice.want(0, "consort-agent allow mine@1", publish, first)
	w.alice.want(0, "mine@1", publish, first)
	w.alice.want(1, "these files have changed: bin/run.sh; set a new version", publish, changed)
	w.alice.want(0, "the same", "definition diff", first)
	w.alice.want(1, "-echo one\n+echo two", "definition diff", changed)
	w.alice.want(1, "-echo two\n+echo one", "definition diff", changed, "mine@1")
	w.alice.want(0, "still get version 1", publish, folder(t, source("mine", "0.9", ""), ""))

	dir := t.TempDir()
	w.bob.ok("definition show mine --files", dir)
	wantFile(t, "#!/bin/sh\necho one\n", dir, "bin/run.sh")
	w.bob.want(1, "nothing was written", "definition show mine --files", changed)
	if w.OnDisk("not-listed") {
		t.Error("a file was uploaded that the definition does not list")
	}
}

func TestDrafts(t *testing.T) {
	w := newWorld(t)
	one, two := folder(t, source("mine", "1", ""), "echo one"), folder(t, source("mine", "1", ""), "echo two")
	w.alice.want(0, "mine@1-draft1", publish, one, "--draft")
	w.alice.want(0, "mine@1-draft1", publish, one, "--draft")
	job := w.alice.ok("job submit mine@draft")
	w.alice.want(0, "mine@1-draft2", publish, two, "--draft")
	w.bob.want(1, "no such definition", "job submit mine")
	if strings.Contains(w.bob.ok("definition ls"), "mine") {
		t.Error("others see a code that has only drafts")
	}

	w.Site.Poll(1, 0)
	w.alice.ok("definition grant mine --site paris")
	w.alice.want(0, "does not allow the draft mine 1-draft1", "job why", job)
	poll := w.Site.PollRequest(1, 30)
	poll.Accepts = []siteapi.AcceptRule{{Versions: []string{"1"}, Drafts: true}}
	var leases []siteapi.Lease
	testenv.WaitFor(t, "a lease", func() bool { leases = w.SendPoll(w.Site, poll).Leases; return len(leases) > 0 })
	if leases[0].Definition.Version != "1-draft1" {
		t.Errorf("the job runs %v", leases[0].Definition)
	}

	w.alice.ok(publish, two)
	w.alice.ok(publish, folder(t, source("mine", "2", ""), ""), "--draft")
	w.alice.want(0, "mine 2-draft3", "definition show mine@draft")
	w.bob.want(0, "mine 1\n", "job get", w.bob.ok("job submit mine"))
	w.bob.want(1, "no such definition", "job submit mine@1-draft2")
	if strings.Contains(w.bob.ok("definition show mine"), "draft") {
		t.Error("others see the drafts among the versions")
	}

	var draft userapi.Definition
	w.JSON(coordtest.Alice, "/definitions/mine@1-draft1", &draft)
	file := "/files/" + draft.Files[0].SHA256
	w.operator.ok("user set bob --role author")
	for _, path := range []string{
		"/api/v1/definitions/mine@draft", "/api/v1/definitions/mine@1-draft1" + file, "/rest/mine@draft", "/codes/mine@draft",
		"/publish/mine@draft", "/publish/mine@draft/zip", "/provsap?ID=jdl:mine.v1-draft1",
		"/api/v1/jobs/" + job + "/provenance",
	} {
		w.Want(200, w.GetAs(coordtest.Alice, path))
		w.Want(404, w.GetAs(coordtest.Bob, path))
	}
	w.Want(404, w.GetAs(coordtest.Bob, "/api/v1/definitions/mine"+file))
	editor := w.Want(422, w.upload(coordtest.Bob, "/publish", "base", "mine@draft", "keep:bin/run.sh", "")).Text()
	if strings.Contains(editor, "run.sh") || strings.Contains(editor, "mine") {
		t.Errorf("the editor shows bob a part of alice's draft: %s", editor)
	}
}

func TestDeprecateAndWithdraw(t *testing.T) {
	w := newWorld(t)
	second := folder(t, source("mine", "2", ""), "")
	w.alice.ok(publish, folder(t, source("mine", "1", ""), ""))
	w.alice.ok(publish, second)
	queued, pending := w.bob.ok("job submit mine"), w.bob.ok("job submit mine --draft")

	const notice = "mine 2 is withdrawn: wrong-sign"
	w.alice.want(0, "is now 1", "definition withdraw mine@2 --reason wrong-sign")
	for _, line := range []string{"submit mine@2", "submit mine@2 --draft", "submit mine@2 --dry-run", "run " + pending,
		"submit --like " + queued} {
		w.bob.want(1, notice, "job "+line)
	}
	w.alice.want(1, notice, publish, second)
	w.TakeLeaseOf(queued).Commit(siteapi.Facts{}, coordtest.MainOutput("42"))

	w.alice.ok("definition deprecate mine --reason slow")
	w.bob.want(0, "Warning: mine 1 is deprecated: slow", "job submit mine --like", queued)
	w.WantWords(w.GetAs(coordtest.Bob, "/codes/mine").Text(), "mine 1 is deprecated: slow")

	w.alice.ok("definition withdraw mine --reason ended")
	w.bob.want(1, "is withdrawn", "job submit mine")
	if strings.Contains(w.bob.ok("definition ls"), "mine") {
		t.Error("a withdrawn code is listed")
	}
	w.bob.want(0, notice, "job get", queued)
	w.WantWords(w.GetAs(coordtest.Bob, "/jobs/"+queued).Text(), notice)
	w.WantWords(w.GetAs(coordtest.Bob, "/rest/mine").Text(), queued)
	w.bob.want(0, "mine", "prov show", queued)
	w.bob.want(0, "answer.txt", "job results get -d", t.TempDir(), queued)
	w.bob.want(0, "run.sh", "definition show mine@2 --files", t.TempDir())

	w.alice.want(1, "name the version", "definition withdraw mine --undo")
	w.alice.ok("definition withdraw mine@2 --undo")
	w.bob.ok("job run", pending)
}

func TestPageForAuthors(t *testing.T) {
	w := newWorld(t)
	get := func(path string) string { return w.Want(200, w.GetAs(coordtest.Alice, path)).Text() }
	post := func(status int, pairs ...string) string {
		t.Helper()
		a := w.Want(status, w.upload(coordtest.Alice, "/publish", pairs...))
		return a.Header.Get("Location") + a.Text()
	}
	w.Want(403, w.GetAs(coordtest.Bob, "/publish"))
	const binary = "#!/bin/sh\n\x00"
	w.WantWords(post(303, "do", "publish", "folder|dir/definition.toml", source("mine", "1", ""),
		"folder|dir/bin/run.sh", binary, "folder|dir/notes", "not-listed"), "/publish/mine@1")
	w.WantWords(get("/publish/mine@1"), `name="keep:bin/run.sh"`)
	if w.OnDisk("not-listed") {
		t.Error("a file was stored that the definition does not list")
	}

	edit := func(status int, do, text string) string {
		t.Helper()
		return post(status, "do", do, "base", "mine@1", "keep:bin/run.sh", "", "file:bin/run.sh", "",
			"text:definition.toml", strings.ReplaceAll(text, "\n", "\r\n"))
	}
	w.WantWords(edit(200, "check", source("mine", "1", "")), "mine 1 is correct", "All files are the same")
	w.WantWords(edit(422, "publish", source("mine", "2", "</textarea>")),
		"definition.toml:8", "&lt;/textarea&gt;", "keep:")
	w.WantWords(edit(409, "publish", source("mine", "1", "# kept")), "set a new version", "# kept")
	w.WantWords(edit(303, "try", source("mine", "2", "")), "/codes/mine@2-draft1")
	edit(303, "publish", source("mine", "2", "# <b>"))
	w.WantWords(get("/publish/mine@2/diff?old=1"), "<del>-version", "&lt;b&gt;")
	w.WantWords(get("/publish/mine@2/opus"), "voprov:ActivityDescription")

	packed := []byte(get("/publish/mine@2/zip"))
	archive, err := zip.NewReader(bytes.NewReader(packed), int64(len(packed)))
	if err != nil {
		t.Fatal(err)
	}
	if got, err := fs.ReadFile(archive, "mine/bin/run.sh"); string(got) != binary {
		t.Errorf("the kept file is %q: %v", got, err)
	}

	w.PostAs(coordtest.Alice, "/publish/mine@2/status", 303, "status", "withdrawn", "reason", "ended", "all", "on")
	w.WantWords(get("/publish"), "/publish/mine@2", "withdrawn")
	description, err := os.ReadFile(opusFile)
	if err != nil {
		t.Fatal(err)
	}
	w.WantWords(post(200, "opus|a.xml", string(description)), "stack-frames 2.1 is correct", "parameter PATH is left out")
}

// TestPublishAtAnyNode: the role, the version and its files are at once usable through other nodes.
func TestPublishAtAnyNode(t *testing.T) {
	nodes := coordtest.NewCluster(t, 3)
	at := func(node int, token string) user { return user{t: t, server: nodes[node].URL, token: token} }
	at(0, coordtest.Operator).ok("user set alice --role author")
	code := folder(t, source("mine", "1", ""), "")
	at(1, coordtest.Alice).want(0, "mine@1-draft1", publish, code, "--draft")
	at(2, coordtest.Alice).want(0, "the same", "definition diff mine@draft", code)
}
