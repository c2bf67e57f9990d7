package main

import (
	"bufio"
	"fmt"
	"go/ast"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"consort/agent/batch/slurm/slurmtest"
	"consort/coordinator/auth"
	"consort/shared/testenv"
)

// verifyUnit has systemd check the unit, without a running systemd.
const verifyUnit = `export XDG_RUNTIME_DIR=$HOME
./consort-agent service --print >~/consort-agent.service
systemd-analyze --user verify ~/consort-agent.service 2>&1 && echo valid`

// exposedAgent checks and starts an agent whose files are in the home folder, which the compute nodes mount.
const exposedAgent = `cp agent.key ~; sed '/^sandbox/d' policy.toml >~/policy.toml
sed "s|/local/consort|$HOME|" agent.toml >~/agent.toml
./consort-agent doctor --config ~/agent.toml
timeout 2 ./consort-agent run --config ~/agent.toml 2>&1`

// movedAgent protects the files of exposedAgent.
const movedAgent = `./consort-agent move --config ~/agent.toml /local/safe
/local/safe/consort-agent doctor --config /local/safe/agent.toml`

// TestSiteAdminPageWorks runs the commands of docs/sites/join.md, and of the pages that continue it, on a login node
// of a real Slurm cluster.
//
// The test is not parallel, because it accepts no warning of the agent, not even about a slow machine.
func TestSiteAdminPageWorks(t *testing.T) {
	testenv.Need(t, "bwrap", "setpriv", "curl", "sha256sum", "jq", "systemd-analyze")
	cluster := slurmtest.Start(t, slurmtest.Options{NoAccounting: true})
	c := startCoordinator(t)
	steps := snippets(t, readPages(t,
		"docs/sites/join.md", "docs/sites/daily.md", "docs/sites/allow.md", "docs/sites/troubleshooting.md"))

	var blocks []string
	for _, s := range steps {
		text := strings.ReplaceAll(s.text, "https://consort.example.org", c.url)
		blocks = append(blocks, "{\n"+text+"} <<'answer'\nyes\nanswer") // for questions
	}
	blocks[0] = c.invite(t, steps[0].text)
	for _, more := range []struct{ text, want string }{
		{verifyUnit, `^valid\s*$`},
		{"grep WARN agent.log", `^\s*$`},
		{exposedAgent, `problem +protection +a job can read \S+ and write [\s\S]*WARN.* can read the site's key`},
		{movedAgent, `^Moved\.[\s\S]*ok +protection`},
	} {
		blocks = append(blocks, more.text)
		steps = append(steps, snippet{want: regexp.MustCompile(more.want)})
	}

	loginNode(t, cluster, c.dir).run(t, blocks, steps)
}

// testCoordinator is "consort coordinator" as a process. Every user can read its folder, which has both programs.
type testCoordinator struct{ dir, url string }

func startCoordinator(t *testing.T, moreKeys ...string) *testCoordinator {
	t.Helper()
	c := &testCoordinator{dir: openDir(t, os.Getuid())}
	testenv.Build{}.Programs(t).CopyTo(t, c.dir)
	config := filepath.Join(c.dir, "coordinator.toml")
	writeOwn(t, config, strings.Join(moreKeys, "")+fmt.Sprintf(`data = "data"
http = "127.0.0.1:0"
sftp = "127.0.0.1:0"
examples = true
token = [{ name = "alice", sha256 = %q }, { name = "root", sha256 = %q, operator = true }]
`, auth.HashToken("alice-token"), auth.HashToken("root-token")))

	cmd := exec.Command(filepath.Join(c.dir, "consort"), "coordinator", "--config", config)
	cmd.Stderr = t.Output()
	stdout, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { (&devServer{cmd: cmd}).interrupt(t) })

	line, err := bufio.NewReader(stdout).ReadString('\n')
	m := regexp.MustCompile(`^ready http=(\S+) `).FindStringSubmatch(line)
	if err != nil || m == nil {
		t.Fatalf("the first line is %q: %v", line, err)
	}
	c.url = m[1]
	return c
}

// invite returns a block that pastes the lines of "consort site add" unchanged, and stops the agent when it has started.
// Apart from token, digest and address, the lines must be the block of the page.
func (c *testCoordinator) invite(t *testing.T, block string) string {
	t.Helper()
	cmd := exec.Command(filepath.Join(c.dir, "consort"), "site", "add", "meudon", "--server", c.url)
	cmd.Env = append(os.Environ(), "CONSORT_TOKEN=root-token", "no_proxy=127.0.0.1")
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("site add: %v", err)
	}
	lines := string(out)

	general := strings.ReplaceAll(lines, c.url, "https://consort.example.org")
	general = regexp.MustCompile(`[0-9a-f]{64}`).ReplaceAllString(general, "<64 hexadecimal digits>")
	general = regexp.MustCompile(`echo [A-Z0-9]+ `).ReplaceAllString(general, "echo <token> ")
	if general != block {
		t.Fatalf("the page has\n%s\nand the lines are\n%s", block, general)
	}
	return "cat >~/lines <<'END'\n" + lines + "END\n" + pasteLines
}

// pasteLines runs the lines in a process group, which gets a signal as from Ctrl-C.
const pasteLines = `setsid sh ~/lines >~/output 2>&1 </dev/null &
until grep -q 'agent started' ~/output || ! kill -0 $!; do sleep 0.1; done
kill -TERM -$!
cd ~/consort
until ! pgrep -g $! >/dev/null; do wait $!; sleep 0.1; done
cat ~/output`

// loginNode starts a shell of an ordinary user on a login node. The compute nodes see the same files, but not those in
// new folders below "/".
func loginNode(t *testing.T, cluster *slurmtest.Cluster, programs string) *shell {
	t.Helper()
	user, argv := os.Getuid(), []string{}
	if user == 0 {
		const nobody = 65534
		user = nobody
		argv = []string{"setpriv", fmt.Sprint("--reuid=", nobody), fmt.Sprint("--regid=", nobody), "--clear-groups"}
	}
	home := openDir(t, user)
	token := filepath.Join(home, ".consort-token")
	writeOwn(t, token, "alice-token")
	if err := os.Chown(token, user, -1); err != nil {
		t.Fatal(err)
	}

	argv = append(argv, "bwrap", "--die-with-parent", "--size", fmt.Sprint(int64(8<<30)), "--tmpfs", "/")
	entries, err := os.ReadDir("/")
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		path := "/" + e.Name()
		if target, err := os.Readlink(path); err == nil {
			argv = append(argv, "--symlink", target, path)
		} else {
			argv = append(argv, "--dev-bind", path, path)
		}
	}
	return startShell(t, home, []string{
		"HOME=" + home, "PATH=" + programs + ":/usr/local/bin:/usr/bin:/bin", "SLURM_CONF=" + cluster.ConfFile,
		"NO_PROXY=127.0.0.1", "no_proxy=127.0.0.1",
	}, append(argv, "sh", "-u")...)
}

// openDir creates a folder that belongs to a user, and that every user can read. Folders of t.TempDir are private.
func openDir(t *testing.T, user int) string {
	t.Helper()
	dir, err := os.MkdirTemp("", "site-admin-")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := os.RemoveAll(dir); err != nil {
			t.Error(err)
		}
	})
	if err := os.Chmod(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	if err := syscall.Chown(dir, user, -1); err != nil {
		t.Fatal(err)
	}
	return dir
}

func writeOwn(t *testing.T, path, text string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

// TestSentFieldsAreDocumented compares the fields of all messages of an agent with docs/reference/site-messages.md.
func TestSentFieldsAreDocumented(t *testing.T) {
	structs := structsOf(t, filepath.Join(repository, "shared/siteapi"))
	sent := map[string]bool{}
	for name := range structs {
		others := []string{"Report", "ManifestPart", "FragmentPayload", "FileAnswer", "JobAnswer"}
		if strings.HasSuffix(name, "Request") || slices.Contains(others, name) {
			addFields(structs, name, sent)
		}
	}

	_, section, _ := strings.Cut(readPage(t, "docs/reference/site-messages.md"), "the fields of all messages:\n")
	section, _, _ = strings.Cut(section, "\n\nPartitions")
	var documented []string
	for _, m := range regexp.MustCompile("`([^`]+)`").FindAllStringSubmatch(section, -1) {
		documented = append(documented, m[1])
	}
	compareNames(t, "docs/reference/site-messages.md", documented, slices.Sorted(maps.Keys(sent)))
}

// TestRequestsToSitesAreDocumented compares what coordinators can ask of an agent with the sites' security page.
func TestRequestsToSitesAreDocumented(t *testing.T) {
	structs := structsOf(t, filepath.Join(repository, "shared/siteapi"))
	asked := map[string]bool{}
	for _, name := range []string{"PollResponse", "StaysResponse", "KeptResponse"} {
		addFields(map[string]*ast.StructType{name: structs[name]}, name, asked) // without the structs in it
	}

	_, section, _ := strings.Cut(readPage(t, "docs/sites/security.md"), "| the coordinators send |")
	table, _, _ := strings.Cut(section, "\n\n")
	documented := map[string]bool{}
	for _, row := range strings.Split(table, "\n")[2:] {
		for name := range strings.SplitSeq(strings.Split(row, "|")[2], ",") {
			documented[strings.Trim(name, "` ")] = true
		}
	}
	compareNames(t, "docs/sites/security.md", slices.Sorted(maps.Keys(documented)), slices.Sorted(maps.Keys(asked)))
}

// addFields adds the JSON names of the fields of a struct, and of the structs in it.
func addFields(structs map[string]*ast.StructType, name string, names map[string]bool) {
	for _, f := range structs[name].Fields.List {
		if f.Tag != nil { // an embedded struct may have none
			json, _, _ := strings.Cut(reflect.StructTag(strings.Trim(f.Tag.Value, "`")).Get("json"), ",")
			names[json] = true
		}
		ast.Inspect(f.Type, func(n ast.Node) bool {
			if id, ok := n.(*ast.Ident); ok && structs[id.Name] != nil {
				addFields(structs, id.Name, names)
			}
			return true
		})
	}
}

// TestMistakesHaveRealMessages checks that the programs still have the messages of the pages for troubleshooting.
func TestMistakesHaveRealMessages(t *testing.T) {
	var code strings.Builder
	for _, path := range goSources(t, repository) {
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		code.Write(text)
	}
	for _, c := range []struct{ page, section string }{
		{"docs/sites/troubleshooting.md", "Common mistakes"},
		{"docs/operators/troubleshooting.md", "The coordinator does not start"},
	} {
		for _, message := range firstCells(t, c.page, c.section) {
			if !strings.Contains(code.String(), message) {
				t.Errorf("%s: no program prints %q", c.page, message)
			}
		}
	}
}
