package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"maps"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"consort/shared/testenv"
)

const module = "consort"

// packageInfo is the part of the output of "go list -json" that the checks need. The imports of tests are only listed
// for packages of this module.
type packageInfo struct {
	ImportPath                string
	Imports                   []string
	TestImports, XTestImports []string
}

// importGraph contains packages by import path.
type importGraph map[string]packageInfo

// rule is a rule for imports.
type rule struct {
	reason string
	check  func(importGraph) []string // returns the imports that break the rule
}

// rules are the rules for imports. They apply to the code of programs. Tests of the coordinator may also
// import the agent.
var rules = []rule{
	{"agent and coordinator both use shared: it must not bring one side into the other",
		forbid(under("shared"), outside("shared"))},
	{"a site can be upgraded without the coordinators, and the other way round, because they share only messages",
		both(forbid(under("agent"), under("coordinator")), forbid(under("coordinator"), under("agent")))},
	{"the agent is tested against the protocol, not against one coordinator, so that it works with all of them",
		forbidTests(either(under("agent"), under("shared")), under("coordinator"))},
	{"commands only parse flags and start things: no other package may import them",
		forbid(outside("cmd"), under("cmd"))},
	{"only coordinator/state may use Badger: changes by others would not be in the log",
		forbid(outside("coordinator/state"), either(external("github.com/dgraph-io"),
			either(under("coordinator/state/badgerfiles"), under("coordinator/state/scan"))))},
	{"only coordinator/replica may use Raft: other packages propose changes and read",
		forbid(outside("coordinator/replica"), external("github.com/hashicorp/raft", "github.com/hashicorp/raft-wal"))},
	{"use cases are free of HTTP, so that every API can use them and their tests need no server",
		forbid(outside("coordinator/api"), external("github.com/gofiber", "github.com/valyala/fasthttp"))},
	// The package needs time's types; that it never asks for the time is held by its own TestPurity.
	{"the state is a function of the log: with a network or random numbers, nodes would become different",
		forbid(under("coordinator/state"), external("net", "crypto/rand", "math/rand", "math/rand/v2", "os/exec"))},
	{"packages of the lowest layer must not import other packages of the coordinator",
		forbid(isLeaf, under("coordinator"))},
	{"in the coordinator, imports go down, so that each layer can be understood without those above it",
		checkLayers},
	{"in the agent, imports go down too", goDown("agent", agentLayers)},
	{"in the client, imports go down too", goDown("cmd/consort/cli", clientLayers)},
	{"only the loop saves the record of an attempt, so its parts and the slots must not know the journal",
		forbid(either(below("agent/attempt"), under("agent/slots")), exactly("agent/journal"))},
	{"the loop of an attempt must not ask what kind of job it has: package steps chooses",
		both(forbid(outside("agent/attempt/steps"), below("agent/attempt/launch")),
			forbid(without(outside("agent/attempt/steps"), under("agent/attempt/workspace")), below("agent/attempt/workspace")))},
	{"the agent runs on login nodes, so it must be small: without database, Raft and web server",
		forbidLinking(module+"/cmd/consort-agent",
			"github.com/hashicorp/raft", "github.com/dgraph-io/badger/v4", "github.com/gofiber/fiber/v2", "html/template")},
	{"only the help pages embed the manual, so that it is not in the agent, nor in a client without the server",
		forbid(outside("coordinator/api/web/helppage"), under("docs"))},
}

// layers are the packages of the coordinator from top to bottom. Packages below coordinator/api belong to its layer.
var layers = [][]string{
	{"coordinator/coordtest"},
	{"coordinator"},
	{"coordinator/api"},
	{"coordinator/sweeps/export", "coordinator/testjobs", "coordinator/sitestatus", "coordinator/studies", "coordinator/running"},
	{"coordinator/scheduler", "coordinator/housekeeping", "coordinator/provenance", "coordinator/sweeps",
		"coordinator/imports", "coordinator/attention", "coordinator/credentials"},
	{"coordinator/scheduler/queue"},
	{"coordinator/jobs"},
	{"coordinator/attempts", "coordinator/datalink", "coordinator/projectfiles"},
	// accounts changes what auth reads.
	{"coordinator/accounts", "coordinator/sites", "coordinator/definitions", "coordinator/shape",
		"coordinator/notify", "coordinator/cluster", "coordinator/backup", "coordinator/uploads", "coordinator/usage"},
	{"coordinator/sftpserver", "coordinator/auth", "coordinator/openid"},
	{"coordinator/filestore/local", "coordinator/filestore/s3"},
	{"coordinator/filestore"},
	{"coordinator/content"},
	{"coordinator/replica", "coordinator/gossip"},
	{"coordinator/state"},
	{"coordinator/command"},
	{"coordinator/peer", "coordinator/watch", "coordinator/pki", "coordinator/downloads", "coordinator/state/badgerfiles",
		"coordinator/state/scan", "coordinator/preview", "coordinator/openid/openidtest"},
}

// agentLayers are the packages of the agent from top to bottom.
var agentLayers = [][]string{
	{"agent/personal"},
	{"agent/doctor"},
	{"agent/allow"},
	{"agent"},
	{"agent/attempt", "agent/attempt/trial"},
	{"agent/attempt/live", "agent/attempt/upload"},
	{"agent/attempt/steps"},
	{"agent/attempt/launch/wrapper", "agent/attempt/launch/jobscript"},
	{"agent/attempt/launch"},
	{"agent/attempt/workspace/ownerdir"},
	{"agent/attempt/workspace/published", "agent/attempt/workspace/project"},
	{"agent/attempt/workspace"},
	{"agent/attempt/inputs", "agent/attempt/observe"},
	{"agent/attempt/job"},
	{"agent/attempt/jobdir", "agent/slots", "agent/suspect", "agent/software", "agent/environment"},
	{"agent/login", "agent/stay", "agent/kept", "agent/systemd", "agent/inplace", "agent/shellenv", "agent/journal",
		"agent/environment/layered"},
	{"agent/batch/slurm", "agent/batch/pbs", "agent/batch/oar", "agent/batch/gridengine", "agent/batch/htcondor",
		"agent/batch/local"},
	{"agent/batch/program", "agent/sandbox"},
	{"agent/batch"},
	{"agent/client", "agent/staging"},
	{"agent/jobfile", "agent/transfer", "agent/policy", "agent/audit", "agent/status", "agent/unpack",
		"agent/partrecord", "agent/journal/wal", "agent/batch/outlook", "agent/attempt/cause", "agent/attempt/sharing",
		"agent/rest", "agent/readwatch", "agent/disk"},
}

// clientLayers are the packages of the command line from top to bottom.
var clientLayers = [][]string{
	{"cmd/consort/cli"},
	{"cmd/consort/cli/crate"},
	{"cmd/consort/cli/status", "cmd/consort/cli/reproduce", "cmd/consort/cli/move"},
	{"cmd/consort/cli/ownscript"},
	{"cmd/consort/cli/receive"},
	{"cmd/consort/cli/selection"},
	{"cmd/consort/cli/history", "cmd/consort/cli/citation", "cmd/consort/cli/news", "cmd/consort/cli/joblog",
		"cmd/consort/cli/runoptions"},
	{"cmd/consort/cli/project", "cmd/consort/cli/hashindex", "cmd/consort/cli/ownscript/lists", "cmd/consort/cli/leaks",
		"cmd/consort/cli/samedata", "cmd/consort/cli/remote", "cmd/consort/cli/screen", "cmd/consort/cli/streams",
		"cmd/consort/cli/move/installation", "cmd/consort/cli/makefile"},
}

// apiLayers are the packages of coordinator/api from top to bottom. "routes" stands for all other packages there,
// which must not import each other.
var apiLayers = []string{
	"coordinator/api", "coordinator/api/opus", "routes", "coordinator/api/live", "coordinator/api/page",
	"coordinator/api/provformat",
	"coordinator/api/response", "coordinator/api/request", "coordinator/api/httperror",
	"coordinator/api/route",
}

// isLeaf reports whether a package is in the lowest layer.
func isLeaf(path string) bool {
	return slices.Contains(layers[len(layers)-1], strings.TrimPrefix(path, module+"/"))
}

// checkLayers returns imports that do not go down, and packages without a layer.
func checkLayers(g importGraph) []string {
	var broken []string
	for from, to := range edges(g, under("coordinator"), under("coordinator")) {
		a, b := layerOf(from), layerOf(to)
		switch {
		case a < 0:
			broken = append(broken, from+" has no layer: add it to layers in this test")
		case a > b || a == b && !(under("coordinator/api")(from) && apiLayer(from) < apiLayer(to)):
			broken = append(broken, from+" imports "+to)
		}
	}
	return broken
}

// goDown is checkLayers for another folder, whose packages for tests may import any other.
func goDown(folder string, layers [][]string) func(importGraph) []string {
	layerOf := func(path string) int {
		name := strings.TrimPrefix(path, module+"/")
		return slices.IndexFunc(layers, func(l []string) bool { return slices.Contains(l, name) })
	}
	forTests := func(path string) bool { return strings.HasSuffix(path, "test") }

	return func(g importGraph) (broken []string) {
		for from, to := range edges(g, without(under(folder), forTests), under(folder)) {
			if layerOf(from) < 0 || layerOf(to) < 0 {
				broken = append(broken, from+" or "+to+" has no layer: add it to the layers in this test")
			} else if layerOf(from) >= layerOf(to) {
				broken = append(broken, from+" imports "+to)
			}
		}
		return broken
	}
}

func layerOf(path string) int {
	if under("coordinator/api")(path) {
		path = module + "/coordinator/api"
	}
	return slices.IndexFunc(layers, func(l []string) bool {
		return slices.Contains(l,
			strings.TrimPrefix(path, module+"/"))
	})
}

func apiLayer(path string) int {
	if i := slices.Index(apiLayers, strings.TrimPrefix(path, module+"/")); i >= 0 {
		return i
	}
	return slices.Index(apiLayers, "routes")
}

// A predicate selects packages by their import path.
type predicate func(path string) bool

// under selects the package at a path of this module, and all packages below it.
func under(path string) predicate { return external(strings.TrimSuffix(module+"/"+path, "/")) }

// outside selects the other packages of this module, except scripts: benchmarks also measure the libraries themselves.
func outside(path string) predicate {
	return func(p string) bool { return under("")(p) && !under(path)(p) && !under("scripts")(p) }
}

func exactly(path string) predicate { return func(p string) bool { return p == module+"/"+path } }

func below(path string) predicate { return without(under(path), exactly(path)) }

func without(p, q predicate) predicate { return func(path string) bool { return p(path) && !q(path) } }

func either(p, q predicate) predicate { return func(path string) bool { return p(path) || q(path) } }

// external selects the packages at some import paths, and all packages below them. The paths may be of other modules.
func external(paths ...string) predicate {
	return func(p string) bool {
		return slices.ContainsFunc(paths, func(path string) bool { return p == path || strings.HasPrefix(p, path+"/") })
	}
}

// edges returns the imports from one set of packages to another.
func edges(g importGraph, from, to predicate) iter.Seq2[string, string] {
	return func(yield func(string, string) bool) {
		for _, path := range slices.Sorted(maps.Keys(g)) {
			if !from(path) {
				continue
			}
			for _, imported := range g[path].Imports {
				if to(imported) && !yield(path, imported) {
					return
				}
			}
		}
	}
}

// forbid returns a check that no package of one set imports one of another set.
func forbid(from, to predicate) func(importGraph) []string {
	return func(g importGraph) []string {
		var broken []string
		for a, b := range edges(g, from, to) {
			broken = append(broken, a+" imports "+b)
		}
		return broken
	}
}

// forbidTests is forbid for the imports of tests.
func forbidTests(from, to predicate) func(importGraph) []string {
	return func(g importGraph) []string {
		tests := importGraph{}
		for path, p := range g {
			tests[path] = packageInfo{ImportPath: path, Imports: slices.Concat(p.TestImports, p.XTestImports)}
		}
		return forbid(from, to)(tests)
	}
}

func both(a, b func(importGraph) []string) func(importGraph) []string {
	return func(g importGraph) []string { return append(a(g), b(g)...) }
}

// forbidLinking returns a check that a program does not contain some packages. It returns the chain of imports to them.
func forbidLinking(program string, packages ...string) func(importGraph) []string {
	return func(g importGraph) []string {
		if _, ok := g[program]; !ok {
			return []string{program + " does not exist"}
		}
		importer := map[string]string{program: ""} // by which each package was found first
		for queue := []string{program}; len(queue) > 0; queue = queue[1:] {
			for _, next := range g[queue[0]].Imports {
				if _, seen := importer[next]; !seen {
					importer[next] = queue[0]
					queue = append(queue, next)
				}
			}
		}
		var broken []string
		for _, p := range packages {
			if _, linked := importer[p]; !linked {
				continue
			}
			chain := p
			for at := importer[p]; at != ""; at = importer[at] {
				chain = at + " → " + chain
			}
			broken = append(broken, chain)
		}
		return broken
	}
}

// violations returns all imports that break a rule, with the reason for the rule.
func violations(g importGraph) []string {
	var all []string
	for _, r := range rules {
		for _, broken := range r.check(g) {
			all = append(all, fmt.Sprintf("%s\n\trule: %s", broken, r.reason))
		}
	}
	return all
}

// loadImportGraph returns the packages that match a pattern on a system, and all that they import.
func loadImportGraph(t *testing.T, system, pattern string) importGraph {
	t.Helper()
	testenv.DependOn(repository)
	cmd := exec.Command("go", "list", "-deps", "-json=ImportPath,Imports,TestImports,XTestImports", pattern)
	cmd.Env = append(cmd.Environ(), "GOOS="+system)
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("go list: %v\n%s", err, stderr.String())
	}
	g := importGraph{}
	for decoder := json.NewDecoder(bytes.NewReader(out)); ; {
		var p packageInfo
		err := decoder.Decode(&p)
		if errors.Is(err, io.EOF) {
			return g
		}
		if err != nil {
			t.Fatal(err)
		}
		g[p.ImportPath] = p
	}
}

func TestImportsGoDown(t *testing.T) {
	for _, v := range violations(loadImportGraph(t, "linux", module+"/...")) {
		t.Error(v)
	}
}

func TestOnlyTheClientIsLinkedOutsideLinux(t *testing.T) {
	check := forbid(under(""), either(under("agent"), under("coordinator")))
	for _, system := range []string{"darwin", "windows"} {
		for _, broken := range check(loadImportGraph(t, system, module+"/cmd/consort")) {
			t.Errorf("%s: %s\n\trule: agent and coordinator need Linux, so only files for Linux may import them", system, broken)
		}
	}
}

// TestImportRules checks the rules themselves: it adds forbidden imports, one at a time, to a correct graph.
func TestImportRules(t *testing.T) {
	const state, replica, api, jobs = "consort/coordinator/state", "consort/coordinator/replica",
		"consort/coordinator/api", "consort/coordinator/jobs"
	base := func() importGraph {
		return importGraph{
			"consort/cmd/consort-agent": {Imports: []string{"consort/agent", "github.com/spf13/cobra"}},
			"consort/agent":             {Imports: []string{"consort/shared/siteapi", "consort/agent/policy"}},
			"consort/coordinator":       {Imports: []string{api, api + "/uws", jobs, replica, state}},
			api: {Imports: []string{api + "/httperror", api + "/request",
				"github.com/gofiber/fiber/v2"}},
			api + "/uws":                     {Imports: []string{api + "/request", jobs, "github.com/gofiber/fiber/v2"}},
			"consort/coordinator/provenance": {Imports: []string{jobs}},
			jobs: {Imports: []string{"consort/coordinator/content",
				"consort/coordinator/watch", state}},
			replica: {Imports: []string{"github.com/hashicorp/raft", "github.com/hashicorp/raft-wal",
				"consort/coordinator/peer"}},
			state: {Imports: []string{"consort/coordinator/command",
				"github.com/dgraph-io/badger/v4"}},
			"github.com/spf13/cobra":      {Imports: []string{"text/template"}},
			"consort/shared/siteapi":      {Imports: []string{"consort/shared/ids"}},
			"consort/coordinator/content": {XTestImports: []string{"consort/agent/staging"}},
			"consort/coordinator/watch":   {},
		}
	}
	if v := violations(base()); len(v) > 0 {
		t.Fatalf("a correct graph breaks rules: %v", v)
	}
	for _, c := range []struct{ from, to, want string }{
		{"consort/shared/siteapi", "consort/agent", "it must not bring one side"},
		{"consort/shared/siteapi", "consort/examples", "it must not bring one side"},
		{"consort/agent", state, "a site can be upgraded"},
		{jobs, "consort/agent/policy", "a site can be upgraded"},
		{jobs, "consort/cmd/consort/cli", "no other package may import them"},
		{jobs, "github.com/dgraph-io/badger/v4", "may use Badger"},
		{api, "github.com/dgraph-io/badger/v4", "may use Badger"},
		{jobs, state + "/badgerfiles", "may use Badger"},
		{state, "github.com/hashicorp/raft", "may use Raft"},
		{"consort/coordinator", "github.com/hashicorp/raft-wal", "may use Raft"},
		{jobs, "github.com/gofiber/fiber/v2", "free of HTTP"},
		{"consort/coordinator", "github.com/valyala/fasthttp", "free of HTTP"},
		{state, "net/http", "function of the log"},
		{state, "crypto/rand", "function of the log"},
		{"consort/coordinator/watch", state, "packages of the lowest layer"},
		{state, replica, "imports go down"},
		{state, jobs, "imports go down"},
		{"consort/coordinator/scheduler", api, "imports go down"},
		{jobs, "consort/coordinator/scheduler", "imports go down"},
		{jobs, "consort/coordinator/provenance", "imports go down"},
		{jobs, "consort/coordinator", "imports go down"},
		{api + "/uws", api, "imports go down"},
		{api + "/uws", api + "/jsonapi", "imports go down"},
		{api + "/httperror", api + "/request", "imports go down"},
		{"consort/coordinator/novel", state, "has no layer"},
		{"consort/agent/attempt/workspace", "consort/agent/attempt", "go down too"},
		{"consort/agent/attempt/workspace/published", "consort/agent/attempt/workspace/project", "go down too"},
		{"consort/agent/novel", "consort/agent/policy", "has no layer"},
		{"consort/agent/attempt/launch", "consort/agent/journal", "must not know the journal"},
		{"consort/agent/attempt", "consort/agent/attempt/launch/jobscript", "package steps chooses"},
		{"consort/agent/attempt", "consort/agent/attempt/workspace/project", "package steps chooses"},
		{"consort/agent", "html/template", "login nodes"},
		{"consort/agent", "consort/docs", "only the help pages"},
		{"github.com/spf13/cobra", "github.com/dgraph-io/badger/v4",
			"consort-agent → github.com/spf13/cobra → github.com/dgraph-io"},
	} {
		g := base()
		p := g[c.from]
		p.Imports = append(slices.Clone(p.Imports), c.to)
		g[c.from] = p
		if v := strings.Join(violations(g), "\n"); !strings.Contains(v, c.want) {
			t.Errorf("%s imports %s: want %q among %q", c.from, c.to, c.want, v)
		}
	}
	g := base()
	g["consort/agent"] = packageInfo{TestImports: []string{"consort/coordinator/coordtest"}}
	if v := violations(g); len(v) != 1 || !strings.Contains(v[0], "tested against the protocol") {
		t.Errorf("a test of the agent that imports the coordinator: %q", v)
	}
}
