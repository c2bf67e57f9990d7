package main

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io"
	"io/fs"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"
	"unicode/utf8"

	"consort/agent"
	"consort/agent/policy"
	"consort/coordinator"
	"consort/coordinator/auth"
	"consort/shared/testenv"
)

const (
	repository = "../.."
	python     = "/usr/bin/python3" // Debian's, which has the packages of python3-*
)

func readPage(t *testing.T, page string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(repository, page))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// readPages returns several pages as one text.
func readPages(t *testing.T, pages ...string) string {
	t.Helper()
	var all strings.Builder
	for _, page := range pages {
		all.WriteString(readPage(t, page))
	}
	return all.String()
}

// snippet is a shell block of a page that the tests run. The comment above it, "<!-- run: EXPRESSION -->", gives the
// expression that its output must match.
type snippet struct {
	text string
	want *regexp.Regexp
}

var snippetPattern = regexp.MustCompile("(?m)^<!-- run: (.*) -->\n```sh\n((?s:.*?))^```$")

func snippets(t *testing.T, page string) []snippet {
	t.Helper()
	var all []snippet
	for _, m := range snippetPattern.FindAllStringSubmatch(page, -1) {
		want, err := regexp.Compile("(?m)" + m[1])
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, snippet{m[2], want})
	}
	if marks := strings.Count(page, "<!-- run"); marks != len(all) {
		t.Fatalf("%d blocks are marked to be run, %d are readable", marks, len(all))
	}
	return all
}

// TestReadmeWorks runs the shell blocks of the README and of the tour with the real program.
//
// The test is not parallel, because the tour must kill the server while a short job runs.
func TestReadmeWorks(t *testing.T) {
	needReadmeClients(t)
	dev := startDev(t)
	for _, page := range []string{
		"docs/tour.md", "docs/users/sweeps.md", "docs/users/json-api.md", "docs/users/virtual-observatory.md",
		"docs/reference/uws.md", "README.md", // last, because it adds a site
	} {
		t.Run(page, func(t *testing.T) { runSnippets(t, dev, page) })
	}
	checkMetricNames(t, dev)
}

// TestReadmeNeedsNoBubblewrap runs the blocks of the README with all programs of the machine but that one.
func TestReadmeNeedsNoBubblewrap(t *testing.T) {
	needReadmeClients(t)
	others := t.TempDir()
	for _, dir := range filepath.SplitList(os.Getenv("PATH")) {
		entries, _ := os.ReadDir(dir) // PATH can name a missing folder
		for _, e := range entries {
			if e.Name() != "bwrap" {
				_ = os.Symlink(filepath.Join(dir, e.Name()), filepath.Join(others, e.Name())) // the first one counts
			}
		}
	}
	t.Setenv("PATH", others)
	if path, err := exec.LookPath("bwrap"); err == nil {
		t.Fatalf("want no bwrap in PATH, got %s", path)
	}

	runSnippets(t, startDev(t), "README.md")
}

// needReadmeClients skips a test unless the blocks of the README can run.
func needReadmeClients(t *testing.T) {
	t.Helper()
	testenv.Need(t, "sh", "curl", "awk", testenv.Python(t))
}

// runSnippets pastes all blocks of a page at once into one shell, and compares the output of each.
func runSnippets(t *testing.T, dev *devServer, page string) {
	steps := snippets(t, readPage(t, page))
	second := testenv.ReserveAddress(t)
	var all []string
	for _, s := range steps {
		text := strings.ReplaceAll(s.text, "http://127.0.0.1:8080", dev.url)
		all = append(all, strings.ReplaceAll(text, "127.0.0.1:8090", second))
	}
	sh := startShell(t, dev.dir, append(os.Environ(), "NO_PROXY=127.0.0.1", "no_proxy=127.0.0.1", "HOME="+dev.dir,
		"PIP_NO_INDEX=1"), "sh", "-u")
	sh.run(t, all, steps)
}

// devServer is "consort dev" as a process, in a folder that looks like the repository.
type devServer struct {
	dir          string // contains bin/consort and examples
	url, metrics string
	cmd          *exec.Cmd
}

var readyPattern = regexp.MustCompile(`^ready http=(\S+) sftp=(\S+) peer=\S+ metrics=(\S+)$`)

// startDev builds the program and starts it on free ports. bin/consort is a script that sets the address of the server.
func startDev(t *testing.T, flags ...string) *devServer {
	t.Helper()
	d := &devServer{dir: t.TempDir()}
	program := testenv.Build{}.Programs(t).Consort
	examples, err := filepath.Abs(filepath.Join(repository, "examples"))
	if err != nil {
		t.Fatal(err)
	}
	err = errors.Join(os.Symlink(examples, filepath.Join(d.dir, "examples")), os.Mkdir(filepath.Join(d.dir, "bin"), 0o700))
	if err != nil {
		t.Fatal(err)
	}

	d.cmd = exec.Command(program, "dev", "--data", filepath.Join(d.dir, "data"),
		"--http", "127.0.0.1:0", "--sftp", "127.0.0.1:0", "--metrics", "127.0.0.1:0")
	d.cmd.Args = append(d.cmd.Args, flags...)
	d.cmd.Env = append(os.Environ(), "XDG_CONFIG_HOME="+filepath.Join(d.dir, ".config")) // it creates the key for scripts
	d.cmd.Stderr = t.Output()
	stdout, err := d.cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := d.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if d.cmd != nil {
			d.interrupt(t)
		}
	})
	line, err := bufio.NewReader(stdout).ReadString('\n')
	m := readyPattern.FindStringSubmatch(strings.TrimSpace(line))
	if err != nil || m == nil {
		t.Fatalf("the first line is %q: %v", line, err)
	}
	d.url, d.metrics = m[1], m[3]
	script := fmt.Sprintf("#!/bin/sh\nexport CONSORT_SERVER=${CONSORT_SERVER:-%s}\nexec %q \"$@\"\n", d.url, program)
	d.addScript(t, "consort", script)
	d.addScript(t, "consort-agent", fmt.Sprintf("#!/bin/sh\nexec %q \"$@\"\n", testenv.Build{}.Programs(t).Agent))
	return d
}

// addScript puts a script into bin. No test can start a process meanwhile: the process would inherit the open file,
// and the script could fail with "text file busy".
func (d *devServer) addScript(t *testing.T, name, script string) {
	t.Helper()
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()

	if err := os.WriteFile(filepath.Join(d.dir, "bin", name), []byte(script), 0o700); err != nil {
		t.Fatal(err)
	}
}

// interrupt sends the signal of Ctrl-C. The server must stop without an error within 10 s.
func (d *devServer) interrupt(t *testing.T) {
	t.Helper()
	cmd := d.cmd
	d.cmd = nil
	if err := cmd.Process.Signal(os.Interrupt); err != nil {
		t.Fatal(err)
	}
	ended := make(chan error, 1)
	go func() { ended <- cmd.Wait() }()
	select {
	case err := <-ended:
		if err != nil {
			t.Errorf("Ctrl-C: %v", err)
		}
	case <-time.After(time.Minute):
		t.Errorf("Ctrl-C: still running after a minute")
		_ = cmd.Process.Kill()
		<-ended
	}
}

// shell is one sh that runs all blocks, so that they share variables.
type shell struct {
	in  io.Writer
	out *bufio.Scanner
}

const blockEnd = "-- end of block --"

// startShell starts a command that runs a shell.
func startShell(t *testing.T, dir string, env []string, argv ...string) *shell {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 15*time.Minute)
	cmd := exec.CommandContext(ctx, argv[0], argv[1:]...)
	cmd.Dir, cmd.Env = dir, env
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	// Programs in the background belong to the same process group. They keep the pipe open until they end.
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	in, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	cmd.Stderr = t.Output()
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = cmd.Cancel()
		cancel()
		_ = cmd.Wait() // it was killed
	})
	return &shell{in, bufio.NewScanner(out)}
}

// run pastes the blocks of the steps at once, and compares the output of each.
func (s *shell) run(t *testing.T, blocks []string, steps []snippet) {
	t.Helper()
	s.paste(t, blocks...)
	for i, step := range steps {
		if out := s.output(t); !step.want.MatchString(out) {
			t.Fatalf("%s\ngave\n%s\nwanted %s", blocks[i], out, step.want)
		}
	}
}

// paste sends all blocks to the shell at once.
func (s *shell) paste(t *testing.T, blocks ...string) {
	t.Helper()
	var all strings.Builder
	for _, b := range blocks {
		fmt.Fprintf(&all, "%s\necho; echo '%s'\n", b, blockEnd)
	}
	if _, err := io.WriteString(s.in, all.String()); err != nil {
		t.Fatal(err)
	}
}

// output returns the standard output of the next block.
func (s *shell) output(t *testing.T) string {
	t.Helper()
	var out strings.Builder
	for s.out.Scan() {
		if s.out.Text() == blockEnd {
			return out.String()
		}
		out.WriteString(s.out.Text() + "\n")
	}
	t.Fatalf("the shell ended after\n%s", out.String())
	return ""
}

var metricPattern = regexp.MustCompile(`(?m)^# TYPE (consort_\w+) `)

// checkMetricNames compares the names that docs/reference/metrics.md lists with those of a server that has run jobs.
func checkMetricNames(t *testing.T, dev *devServer) {
	resp, err := (&http.Client{Timeout: time.Minute}).Get("http://" + dev.metrics + "/metrics")
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	var have []string
	for _, m := range metricPattern.FindAllStringSubmatch(string(body), -1) {
		have = append(have, m[1])
	}
	const page = "docs/reference/metrics.md"
	have = append(have, "consort_attention") // which has series only while there are problems
	compareNames(t, page, append(firstCells(t, page, "Metrics"), firstCells(t, page, "Metrics of the federation")...), have)
}

// firstCells returns the first cells of the tables in a section, if they are in backticks.
func firstCells(t *testing.T, page, section string) []string {
	t.Helper()
	text := readPage(t, page)
	_, text, ok := strings.Cut(text, "\n## "+section+"\n")
	if !ok {
		t.Fatalf("%s has no section %q", page, section)
	}
	text, _, _ = strings.Cut(text, "\n## ")
	var cells []string
	for _, m := range regexp.MustCompile("(?m)^\\| `([^`]+)`").FindAllStringSubmatch(text, -1) {
		cells = append(cells, m[1])
	}
	return cells
}

// compareNames reports names that are only documented, and names that are only in the code.
func compareNames(t *testing.T, where string, documented, real []string) {
	t.Helper()
	for _, name := range documented {
		if !slices.Contains(real, name) {
			t.Errorf("%s: %s is documented and does not exist", where, name)
		}
	}
	for _, name := range real {
		if !slices.Contains(documented, name) {
			t.Errorf("%s: %s is not documented", where, name)
		}
	}
}

// TestKeysAreDocumented compares the documented keys of configuration files with the structs in the code.
func TestKeysAreDocumented(t *testing.T) {
	for _, c := range []struct{ page, dir, typ string }{
		{"docs/reference/coordinator-toml.md", "coordinator", "File"},
		{"docs/reference/agent-toml.md", "agent", "configFile"},
		{"docs/reference/policy-toml.md", "agent/policy", "Policy"},
	} {
		compareNames(t, c.page, firstCells(t, c.page, "Keys"), tomlKeys(t, c.dir, c.typ))
	}
}

// tablesElsewhere has the folders of tables whose structs are in another package than that of their file.
var tablesElsewhere = map[string]string{"files.s3": "coordinator/filestore/s3"}

// tomlKeys lists the TOML keys of a struct: "a", "b.c" for tables and arrays of tables, "b.NAME.c" for tables whose
// names the user chooses. It reads the source, because the type may not be exported.
func tomlKeys(t *testing.T, dir, typ string) []string {
	t.Helper()
	structs := structsOf(t, filepath.Join(repository, dir))
	if structs[typ] == nil {
		t.Fatalf("%s has no struct %s", dir, typ)
	}
	var all []string
	var walk func(prefix string, s *ast.StructType)
	walk = func(prefix string, s *ast.StructType) {
		for _, f := range s.Fields.List {
			if f.Tag == nil {
				continue
			}
			name, _, _ := strings.Cut(reflect.StructTag(strings.Trim(f.Tag.Value, "`")).Get("toml"), ",")
			if name == "" || name == "-" {
				continue
			}
			inner, suffix := f.Type, ""
			switch outer := f.Type.(type) {
			case *ast.ArrayType:
				inner = outer.Elt
			case *ast.MapType:
				inner, suffix = outer.Value, ".NAME"
			case *ast.StarExpr:
				inner = outer.X
			}
			if id, ok := inner.(*ast.Ident); ok && structs[id.Name] != nil {
				walk(prefix+name+suffix+".", structs[id.Name])
				continue
			}
			if other, ok := inner.(*ast.SelectorExpr); ok && tablesElsewhere[prefix+name] != "" {
				walk(prefix+name+".", structsOf(t, filepath.Join(repository, tablesElsewhere[prefix+name]))[other.Sel.Name])
				continue
			}
			all = append(all, prefix+name)
		}
	}
	walk("", structs[typ])
	return all
}

func structsOf(t *testing.T, dir string) map[string]*ast.StructType {
	t.Helper()
	structs := map[string]*ast.StructType{}
	for _, path := range goSources(t, dir) {
		if filepath.Dir(path) != filepath.Clean(dir) {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		ast.Inspect(file, func(n ast.Node) bool {
			if spec, ok := n.(*ast.TypeSpec); ok {
				if s, ok := spec.Type.(*ast.StructType); ok {
					structs[spec.Name.Name] = s
				}
			}
			return true
		})
	}
	return structs
}

// goSources returns the Go files below a folder, without tests.
func goSources(t *testing.T, dir string) []string {
	t.Helper()
	return findFiles(t, dir, func(path string) bool {
		return strings.HasSuffix(path, ".go") && !strings.HasSuffix(path, "_test.go")
	})
}

// findFiles returns the wanted files below a folder, except those in hidden folders and in node_modules.
func findFiles(t *testing.T, dir string, wanted func(path string) bool) []string {
	t.Helper()
	var all []string
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && (strings.HasPrefix(d.Name(), ".") && d.Name() != ".." || d.Name() == "node_modules"),
			d.IsDir() && path == filepath.Join(repository, "venv"): // of the README
			return fs.SkipDir
		case !d.IsDir() && wanted(path):
			all = append(all, path)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return all
}

// TestFailpointsAreDocumented compares the documented failpoints with the code.
func TestFailpointsAreDocumented(t *testing.T) {
	real := map[string]bool{}
	call := regexp.MustCompile(`failpoint\.Here\("([^"]+)"\)`)
	for _, path := range goSources(t, repository) {
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range call.FindAllSubmatch(text, -1) {
			real[string(m[1])] = true
		}
	}
	compareNames(t, "docs/developers/testing.md, Failpoints and the kill matrix",
		firstCells(t, "docs/developers/testing.md", "Failpoints and the kill matrix"), slices.Sorted(maps.Keys(real)))
}

// TestDocumentedFilesAreValid loads the configuration files in the documentation as the programs do.
func TestDocumentedFilesAreValid(t *testing.T) {
	pattern := regexp.MustCompile("(?m)^<!-- file: (\\S+) -->\n```toml\n((?s:.*?))^```$")
	load := map[string]func(path string) error{
		"coordinator.toml": checkCoordinatorFile,
		"agent.toml":       func(path string) error { _, err := agent.LoadConfig(path); return err },
		"policy.toml":      func(path string) error { _, err := policy.Load(path); return err },
	}
	seen := map[string]bool{}
	for _, page := range documentPages(t) {
		for _, m := range pattern.FindAllStringSubmatch(readPage(t, page), -1) {
			seen[m[1]] = true
			path := filepath.Join(t.TempDir(), m[1])
			if err := os.WriteFile(path, []byte(m[2]), 0o600); err != nil {
				t.Fatal(err)
			}
			if err := load[m[1]](path); err != nil {
				t.Errorf("%s: %v", page, err)
			}
		}
	}
	for name := range load {
		if !seen[name] {
			t.Errorf("no page shows a %s", name)
		}
	}
}

// checkCoordinatorFile loads a file after the reader has replaced HASH. Before, it must be refused: everybody could know
// the token of an example.
func checkCoordinatorFile(path string) error {
	file, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	if bytes.Contains(file, []byte("[[token]]")) {
		if _, err := coordinator.LoadFile(path); err == nil {
			return errors.New("the file can be used with the token of the example")
		}
	}
	file = bytes.ReplaceAll(file, []byte(`"HASH"`), []byte(`"`+auth.HashToken("a token")+`"`))
	if err := os.WriteFile(path, file, 0o600); err != nil {
		return err
	}
	_, err = coordinator.LoadFile(path)
	return err
}

// documentPages returns README.md, CHANGELOG.md and all pages below docs, relative to the repository.
func documentPages(t *testing.T) []string {
	t.Helper()
	all := []string{"README.md", "CHANGELOG.md"}
	isPage := func(path string) bool { return strings.HasSuffix(path, ".md") }
	for _, path := range findFiles(t, filepath.Join(repository, "docs"), isPage) {
		all = append(all, strings.TrimPrefix(path, repository+"/"))
	}
	return all
}

// TestLinksInDocuments checks that files and headings exist to which documents link.
func TestLinksInDocuments(t *testing.T) {
	known := map[string][]string{}
	anchorsOf := func(page string) []string {
		if known[page] == nil {
			known[page] = anchors(readPage(t, page))
		}
		return known[page]
	}
	for _, page := range documentPages(t) {
		for _, link := range localLinks(readPage(t, page)) {
			path, anchor, _ := strings.Cut(link, "#")
			target := page
			if path != "" {
				target = filepath.Join(filepath.Dir(page), path)
			}
			if _, err := os.Stat(filepath.Join(repository, target)); err != nil {
				t.Errorf("%s: link to %s: %v", page, link, err)
			} else if anchor != "" && !slices.Contains(anchorsOf(target), anchor) {
				t.Errorf("%s: link to %s: the heading does not exist", page, link)
			}
		}
	}
}

// localLinks returns the targets of the links of a page, except those with a scheme.
func localLinks(page string) []string {
	code := regexp.MustCompile("(?ms)^```.*?^```$") // codes["x"](y) is no link
	link := regexp.MustCompile(`(?m)\]\(([^)\s]+)\)|^\[\d+\]: (\S+)$`)
	var all []string
	for _, m := range link.FindAllStringSubmatch(code.ReplaceAllString(page, ""), -1) {
		if target := m[1] + m[2]; !strings.Contains(target, "://") {
			all = append(all, target)
		}
	}
	return all
}

// anchors returns the link targets of the headings of a page, as code hosts make them.
func anchors(page string) []string {
	var all []string
	dropped := regexp.MustCompile(`[^\p{L}\p{N}_-]`)
	for _, m := range regexp.MustCompile(`(?m)^#+ (.*)$`).FindAllStringSubmatch(page, -1) {
		name := strings.ReplaceAll(strings.ToLower(m[1]), " ", "-")
		all = append(all, dropped.ReplaceAllString(name, ""))
	}
	return all
}

// TestDocumentsHaveShortLines checks every Markdown file of the repository. Long lines are hard to read in an editor and
// in diffs. A table row cannot be wrapped, so it may be longer.
func TestDocumentsHaveShortLines(t *testing.T) {
	const longest = 120
	for _, path := range findFiles(t, repository, func(path string) bool { return strings.HasSuffix(path, ".md") }) {
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		for i, line := range strings.Split(string(text), "\n") {
			if n := utf8.RuneCountInString(line); n > longest && !strings.HasPrefix(line, "|") {
				t.Errorf("%s:%d has %d columns; the limit is %d", path, i+1, n, longest)
			}
		}
	}
}

// TestTokenHashCommand checks that the command in docs/operators/setup.md makes a correct hash of a token.
func TestTokenHashCommand(t *testing.T) {
	testenv.Need(t, "sh", "sha256sum", "cut")
	m := regexp.MustCompile("(?m)^<!-- hash -->\n```sh\n(.*)\n(.*)\n```$").FindStringSubmatch(readPage(t,
		"docs/operators/setup.md"))
	if m == nil {
		t.Fatal("docs/operators/setup.md has no block after <!-- hash -->")
	}
	dir := t.TempDir()
	cmd := exec.Command("sh", "-euc", m[1]+"\n"+m[2])
	cmd.Dir = dir
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	hash, err := cmd.Output()
	if err != nil {
		t.Fatalf("%v: %s", err, stderr.String())
	}
	file, err := os.ReadFile(filepath.Join(dir, "token"))
	if err != nil {
		t.Fatal(err)
	}
	if want := auth.HashToken(strings.TrimSpace(string(file))); strings.TrimSpace(string(hash)) != want {
		t.Errorf("%q, want %q", hash, want)
	}
}
