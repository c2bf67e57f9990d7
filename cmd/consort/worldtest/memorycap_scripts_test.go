package worldtest

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"consort/agent/policy"
	"consort/shared/packages"
	"consort/shared/testenv"
	"consort/shared/userapi"
	"consort/shared/uws"
)

// atOnce sends a request many times at once, and checks each answer. A body is sent as JSON.
func (u *user) atOnce(method, path string, body any, status int, text string) {
	const requests = 40

	var encoded []byte
	if body != nil {
		encoded, _ = json.Marshal(body)
	}

	var all sync.WaitGroup
	for range requests {
		all.Go(func() {
			u.expect(method+" "+path, status, text)(u.send(method, path, "application/json", strings.NewReader(string(encoded))))
		})
	}
	all.Wait()
}

// runInLargeFolder runs a script whose folder.list has 10 MB. Long paths get there sooner than many files.
func runInLargeFolder(u *user, s *standalone, script string) (job string) {
	home := u.TempDir()
	work := filepath.Join(home, "work")
	deep := filepath.Join(work, strings.Repeat(strings.Repeat("d", 230)+"/", 4))
	if err := os.MkdirAll(deep, 0o700); err != nil {
		u.Fatal(err)
	}

	writeFile(u, filepath.Join(work, "run.sh"), script)
	for i := range 10_000 {
		writeFile(u, filepath.Join(deep, fmt.Sprint(i)), "")
	}

	consort := func(args ...string) string {
		cmd := exec.CommandContext(u.Context(), s.programs.Consort, args...)
		cmd.Dir, cmd.Stderr = work, u.Output()
		cmd.Env = []string{"HOME=" + home, "PATH=/usr/bin:/bin", "CONSORT_SERVER=" + s.url, "CONSORT_TOKEN=" + u.token}
		out, err := cmd.Output()
		if err != nil {
			u.Fatalf("consort %s: %v", args, err)
		}
		return strings.TrimSpace(string(out))
	}

	allowed := cappedPolicy()
	allowed.Allow = append(allowed.Allow, policy.Rule{Scripts: true, Keys: []string{consort("key")}})
	s.agent.stop()
	writePolicy(u, filepath.Join(s.agentDir(), "policy.toml"), allowed)
	s.startAgent(u, "")
	u.wait(u.run("probe"), uws.Completed) // the coordinator knows the new policy

	job = consort("run", "--yes", "--detach", "run.sh")
	consort("job", "wait", job)
	return job
}

func readLargeStudy(u *user, s *standalone) {
	const script = "true\n"
	job := runInLargeFolder(u, s, script)

	const study = "/api/v1/provenance/study"
	file := userapi.StudyFile{Job: job, SHA256: sha256Of([]byte(script)), Size: int64(len(script))}
	u.atOnce("POST", study+"/files", userapi.StudyFiles{Files: []userapi.StudyFile{file}}, 200, script)
	u.atOnce("GET", study+"?id="+job, nil, 200, job)

	u.atOnce("POST", "/api/v1/scripts/"+scriptOf(u, job)+"/sources", userapi.ScriptSources{}, 200, "id")
	u.atOnce("GET", "/api/v1/jobs?input=run.sh", nil, 200, job)

	u.atOnce("POST", "/api/v1/jobs/"+job+"/public/plan", userapi.MakePublic{}, 200, "confirmation")

	// These routes walk the study in the same way.
	u.expect("the records", 200, job)(u.send("GET", study+"/jobs?id="+job, "", nil))
	u.expect("the page", 200, job)(u.send("GET", "/cite/"+job, "", nil))
	until := time.Now().AddDate(0, 2, 0).Format(time.RFC3339)
	u.expect("keeping it", 200, "changed")(u.postJSON("/provenance/study/keep", fmt.Sprintf(`{"id":%q,"until":%q}`, job, until)))
}

func scriptOf(u *user, id string) string {
	var job userapi.Job
	_, text := u.send("GET", "/api/v1/jobs/"+id, "", nil)
	if err := json.Unmarshal([]byte(text), &job); err != nil {
		u.Fatal(err)
	}
	return job.Definition + "@" + job.DefinitionVersion
}

func sendLargePackageLists(u *user) {
	trial := userapi.ScriptTrial{
		Source: copyDefinition + "[packages]\nconda = ['python']\n",
		Lock:   "format = 1\n[[environment]]\nplatform = 'linux-64'\npackages = [" + repeated("{}", 100_000) + "]\n",
	}
	u.atOnce("POST", "/api/v1/scripts/check", trial, 400, packages.LockFile)

	var list userapi.PackageList
	for i := range packages.MaxPackages {
		list.Packages = append(list.Packages, userapi.DefinitionFile{Path: "p.conda", SHA256: fmt.Sprintf("%064x", i), Size: 1})
	}
	u.atOnce("POST", "/api/v1/definitions/copy/packages/check", list, 200, "p.conda")
}

// checkCoveredRoutes fails for each route that is listed as covered, but has had no request.
func checkCoveredRoutes(u *user, metrics string) {
	scraper := &user{u.T, &world{url: "http://" + metrics, http: u.http}, nil}
	_, counted := scraper.send("GET", "/metrics", "", nil)

	for route, excuse := range testenv.MemoryCapRoutes(u) {
		method, path, _ := strings.Cut(route, " ")
		if excuse == "" && !strings.Contains(counted, fmt.Sprintf("method=%q,route=%q", method, path)) {
			u.Errorf("%s lists %s as covered, but the test has not called it", testenv.MemoryCapFile, route)
		}
	}
}
