package worldtest

import (
	"fmt"
	"math/rand/v2"
	"net/url"
	"os"
	"path"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"consort/shared/testenv"
	"consort/shared/userapi"
	"consort/shared/uws"
)

// TestUntidyCodes runs random codes. Whatever they leave behind, the job ends, and each path that matches an output
// arrives unchanged or is named. Another -seed gives other codes.
func TestUntidyCodes(t *testing.T) {
	t.Parallel()
	codes := 16
	if testenv.SoakTier() {
		codes = 2000
	}
	w := newOrdinaryDev(t, "testdata/untidy")
	for n := range codes {
		t.Run(fmt.Sprint(n), func(t *testing.T) {
			code := newUntidyCode(rand.New(rand.NewPCG(*seed, uint64(n))), 1+n%2, n/2%8)
			t.Cleanup(func() {
				if t.Failed() {
					t.Logf("seed %d, format %d:\n%s", *seed, code.format, code.script.String())
				}
			})
			code.check(w.userIn(t))
		})
	}

	eventually(t, "the site has removed all that the codes left", func() error {
		left, err := filepath.Glob(filepath.Join(w.dir, "data", "agent", "state", "attempts", "j*"))
		if len(left) > 0 {
			return fmt.Errorf("it still has %q", left)
		}
		return err
	})
}

// newOrdinaryDev starts "consort dev" with the definitions of a folder, and never as root, who can read every file.
func newOrdinaryDev(t *testing.T, definitions string) *world {
	t.Helper()
	w := newWorld(t)
	w.addDefinitions(t, definitions)
	var argv []string
	consort := programs(t).Consort
	if os.Geteuid() == 0 {
		const nobody = "65534"
		argv = append(testenv.Need(t, "setpriv"), "--reuid", nobody, "--regid", nobody, "--clear-groups")
		consort = programs(t).CopyTo(t, filepath.Join(w.dir, "bin")).Consort
		runProgram(t, "chmod", "a+x", filepath.Dir(w.dir))
		runProgram(t, "chown", "-R", nobody+":"+nobody, w.dir)
	}
	server := launch(t, "", append(argv, consort, "dev", "--data", filepath.Join(w.dir, "data"), "--http", "127.0.0.1:0",
		"--sftp", "127.0.0.1:0", "--definitions", w.definitions, "--open")...) // the test has another account
	w.url = server.waitReady()["http"]
	return w
}

var untidyNames = []string{
	"a", "b.fits", ".hidden", "J0437+4715", "two words", "étoile", "\xe9toile", "\u00c3\u0089toile", "flux\r",
	"two\nlines", "\x1b[31mred", "-rf", "*", `back\slash`, `"quoted'`, "<b>&", "tab\t", "=1+1", "\uffff",
	strings.Repeat("long", 55),
}

// untidyCode is a script, and what it leaves in its working folder.
type untidyCode struct {
	random *rand.Rand
	format int
	script strings.Builder
	used   map[string]bool
	files  []string          // the regular ones that can be read
	whole  map[string]string // content of what must be delivered; a folder ends in "/"
	named  []string          // what cannot be delivered
	phase  uws.Phase
	reason string // a part of the job's message
	note   string // a part of one of its notes
}

// newUntidyCode returns a code that ends in one of eight ways.
func newUntidyCode(random *rand.Rand, format, ending int) *untidyCode {
	c := &untidyCode{
		random: random, format: format, used: map[string]bool{}, whole: map[string]string{}, phase: uws.Completed,
	}
	c.line("mkdir out deep")
	for range random.IntN(8) {
		c.addAnything("out", "", 0, true)
	}
	for range random.IntN(4) {
		c.addAnything(c.deepFolder(), ".dat", 0, true)
	}
	if random.IntN(8) == 0 { // more than a note has room for
		c.line("for i in $(seq 200); do mkfifo out/pipe-$i; done")
		c.named = append(c.named, "out/pipe-1", "out/pipe-99", "out/pipe-200")
	}

	switch ending {
	case 0:
		c.phase, c.reason = uws.Error, `no file matches "*.one"`
	case 1:
		c.line("touch a.one b.one")
		c.named, c.phase, c.reason = append(c.named, "a.one", "b.one"), uws.Error, `2 files match "*.one"`
	case 2:
		c.addFile("a.one", true)
		signal := []string{"SEGV", "ABRT", "BUS"}[random.IntN(3)]
		c.line("echo 'WARNING: default configuration' >&2; ulimit -c 0; kill -s %s $$", signal)
		c.phase, c.reason = uws.Error, "SIG"+signal
	case 3: // a writer that outlives the script
		c.line("{ sleep 0.2; echo late; } >a.one &")
		c.whole["a.one"] = "late\n"
	case 4: // a process that would never end
		c.addFile("a.one", true)
		c.line("sleep 1000 &")
		c.note = "results may be incomplete"
	default:
		c.addFile(c.newPath(".", ".one"), true)
	}
	return c
}

func (c *untidyCode) line(format string, args ...any) { fmt.Fprintf(&c.script, format+"\n", args...) }

// word returns a word of the shell for any bytes.
func word(s string) string { return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'" }

func (c *untidyCode) newPath(dir, ending string) string {
	for {
		name := untidyNames[c.random.IntN(len(untidyNames))] + []string{"", "", "2", "3"}[c.random.IntN(4)]
		if p := path.Join(dir, name+ending); !c.used[p] {
			c.used[p] = true
			return p
		}
	}
}

func (c *untidyCode) deepFolder() string {
	dir := "deep"
	for range c.random.IntN(3) {
		dir = c.newPath(dir, "")
		c.line("mkdir %s", word(dir))
	}
	return dir
}

func (c *untidyCode) addFile(p string, matches bool) {
	content := strings.Repeat(fmt.Sprintln(c.random.Uint64()), c.random.IntN(3))
	c.line("printf %%s %s >./%s", word(content), word(p))
	if matches {
		c.whole[p], c.files = content, append(c.files, p)
	}
}

// addAnything adds a file, a link, a folder or a pipe. Without matches, it is in a folder that is left out as a whole.
func (c *untidyCode) addAnything(dir, ending string, depth int, matches bool) {
	p := c.newPath(dir, ending)
	deliverable := false
	switch kind := c.random.IntN(12); {
	case kind < 3 && depth < 2:
		c.addFolder(p, depth, matches)
		return
	case kind == 3 && len(c.files) > 0:
		target := c.files[c.random.IntN(len(c.files))]
		way := []string{`"$PWD"/`, strings.Repeat("../", strings.Count(p, "/"))}[c.random.IntN(2)]
		c.line("ln -s %s%s %s", way, word(target), word(p))
		if deliverable = c.format >= 2; deliverable && matches {
			c.whole[p] = c.whole[target]
		}
	case kind == 4:
		c.line("ln -s %s %s", []string{"nowhere", "/bin/sh", ".", word("./" + path.Base(p))}[c.random.IntN(4)], word(p))
	case kind == 5:
		c.line("mkfifo %s", word(p))
	case kind == 6:
		c.line("echo secret >%s; chmod 0 %[1]s", word(p))
	case kind == 7:
		c.line("mkdir %s; touch %[1]s/inside; chmod %s %[1]s", word(p), []string{"0", "400"}[c.random.IntN(2)])
	default:
		c.addFile(p, matches)
		return
	}
	if matches && !deliverable {
		c.named = append(c.named, p)
	}
}

func (c *untidyCode) addFolder(p string, depth int, matches bool) {
	c.line("mkdir %s", word(p))
	content := c.random.IntN(4)
	switch {
	case matches && c.format < 2:
		c.named, matches = append(c.named, p), false
	case matches && (depth == 0 || content == 0):
		c.whole[p+"/"] = ""
	}
	for range content {
		c.addAnything(p, "", depth+1, matches)
	}
}

func (c *untidyCode) check(u *user) {
	s := submission(fmt.Sprint("untidy-", c.format))
	s.Uploads = []userapi.Upload{upload("plan", "plan.sh", []byte(c.script.String()))}
	ref := u.submit(s)
	eventually(u, "the job has ended", func() error {
		if phase := uws.Phase(u.job(ref).Phase); !phase.Final() {
			return fmt.Errorf("it is %s", phase)
		}
		return nil
	})
	if strings.Contains(fmt.Sprint(u.job(ref).Notes), "because it cannot be read") { // an output is lost
		c.phase = uws.Error
	}
	doc := u.wait(ref, c.phase)
	// A repeated step would take minutes.
	if took := doc.EndTime.Sub(doc.CreationTime); took > time.Minute {
		u.Errorf("the job ended after %v, want within a minute", took)
	}
	if c.reason != "" && !strings.Contains(doc.Error.Message, c.reason) {
		u.Errorf("the job failed with %q, want %q in it", doc.Error.Message, c.reason)
	}

	job := u.job(ref)
	told := strings.Join(job.Notes, "\n")
	if !strings.Contains(told, c.note) {
		u.Errorf("the notes are %q, want %q in them", told, c.note)
	}
	if strings.Contains(told, "the full list is at the end of the job's standard error") {
		told += u.readLog(ref, "stderr")
	}
	for _, p := range c.named {
		if !strings.Contains(told, strconv.Quote(p)) && !strings.Contains(told, strconv.Quote(p+"/inside")) {
			u.Errorf("the job does not name %q, which it cannot deliver:\n%s", p, told)
		}
	}

	delivered := u.deliveredPaths(ref, job)
	for p, content := range c.whole {
		if got, ok := delivered[p]; !ok || got != content {
			u.Errorf("%q: delivered %v with %q, want %q; notes:\n%s", p, ok, got, content, told)
		}
		delete(delivered, p)
	}
	for p := range delivered {
		u.Errorf("%q was delivered, want it left out", p)
	}
}

// deliveredPaths returns the content of all results by the paths that they had at the site.
func (u *user) deliveredPaths(ref userapi.Ref, job *userapi.Job) map[string]string {
	all := map[string]string{}
	add := func(stored, content string) {
		p, err := url.PathUnescape(stored) // no untidy name has a "%"
		if err != nil {
			u.Errorf("the result %q is not escaped as documented: %v", stored, err)
		}
		all[p] = content
	}
	for _, r := range job.Results {
		if !r.Collection {
			add(r.FileName, u.readChecked(r.URL, r.SHA256, r.Size))
			continue
		}
		for _, m := range u.members(ref, r.ID) {
			add(m.Path, u.readChecked(m.URL, m.SHA256, m.Size))
		}
		for _, p := range u.foldersOf(ref, r.ID) {
			add(p, "")
		}
	}
	return all
}

func (u *user) foldersOf(ref userapi.Ref, result string) []string {
	u.Helper()
	page, err := u.client.Members(u.Context(), ref.ID, result, "")
	if err != nil {
		u.Fatalf("members of %s: %v", result, err)
	}
	return page.Folders
}
