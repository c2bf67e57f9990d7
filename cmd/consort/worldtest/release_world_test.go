package worldtest

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"consort/agent/batch/slurm/slurmtest"
	"consort/shared/testenv"
	"consort/shared/userapi"
	"consort/shared/uws"
)

// observatory is an installation that begins with the programs of a release. It is used only as people use it: by its
// commands and over HTTP.
type observatory struct {
	*testing.T
	*standalone // the first node

	release    testenv.Release
	old, today testenv.Programs
	client     string // the program consort of the users
	server     string // the node that they ask
	adaToken   string
	sites      []*releaseSite
	slurm      *slurmtest.Cluster
}

type releaseSite struct {
	dir     string
	enter   []string // beginning of the agent's command line
	program string   // consort-agent
	agent   *process
}

// releaseHost is an address of this machine on which no other test opens ports, so a node gets its ports back.
const releaseHost = "127.0.0.25"

// newObservatory starts a coordinator of a release. config are more lines for coordinator.toml.
func newObservatory(t *testing.T, release testenv.Release, config ...string) *observatory {
	o := &observatory{T: t, release: release, old: release.Programs(t), today: programs(t)}
	o.standalone = o.newNode(config...)
	o.startCoordinator(t, "")
	o.client, o.server = o.old.Consort, o.url
	return o
}

func (o *observatory) newNode(config ...string) *standalone {
	node := &standalone{
		world: newWorld(o), programs: o.old, http: releaseHost + ":0", sftp: releaseHost + ":0",
		config: strings.Join(config, "\n"),
	}
	// The definitions of other tests may use keys that the release does not know.
	o.must(os.RemoveAll(node.definitions))
	o.must(os.Mkdir(node.definitions, 0o700))
	return node
}

func clusterConfig(t *testing.T) string {
	return fmt.Sprintf("[cluster]\npeer = %q\n", testenv.ReservePort(t, releaseHost))
}

func (o *observatory) addNode() *standalone {
	node := o.newNode(clusterConfig(o.T))
	node.startCoordinator(o, "", "--join", o.asOperator("cluster", "invite", "-q"))
	return node
}

// lead waits until all three nodes work, and makes one the leader.
func (o *observatory) lead(node *standalone) {
	eventually(o, "the node leads two healthy voters", func() error {
		var status userapi.Cluster
		text, err := o.run(operatorToken, "", "cluster", "status", "-o", "json", "--server", node.url)
		if err != nil {
			return err
		}
		o.must(json.Unmarshal([]byte(text), &status))
		if len(status.Nodes) != 3 || slices.ContainsFunc(status.Nodes, func(n userapi.Node) bool {
			return !n.Voter || !n.Reachable
		}) {
			return fmt.Errorf("the status is %s", text)
		}
		if slices.ContainsFunc(status.Nodes, func(n userapi.Node) bool { return n.Leader && n.ID == status.SeenBy }) {
			return nil
		}
		_, err = o.run(operatorToken, "", "cluster", "transfer", status.SeenBy)
		return fmt.Errorf("another node leads; transfer: %v", err)
	})
}

func (o *observatory) must(err error) {
	o.Helper()
	if err != nil {
		o.Fatal(err)
	}
}

// execute runs a command in the folder of the observatory, which is also the home folder. It returns its output.
func (o *observatory) execute(input string, argv ...string) (string, error) {
	ctx, cancel := context.WithTimeout(o.Context(), waitLimit)
	defer cancel()
	var messages strings.Builder
	cmd := exec.CommandContext(ctx, argv[0], argv[1:]...)
	cmd.Dir, cmd.Stdin, cmd.Stderr = o.dir, strings.NewReader(input), &messages
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + o.dir, "CONSORT_SERVER=" + o.server}
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%q: %w: %s%s", argv, err, out, &messages)
	}
	return strings.TrimSpace(string(out)), err
}

// run runs the client. Without a token, it uses the saved login of ada.
func (o *observatory) run(token, input string, args ...string) (string, error) {
	return o.execute(input, slices.Concat([]string{"env", "CONSORT_TOKEN=" + token, o.client}, args)...)
}

func (o *observatory) mustRun(token string, args ...string) string {
	o.Helper()
	out, err := o.run(token, "", args...)
	o.must(err)
	return out
}

func (o *observatory) asOperator(args ...string) string {
	o.Helper()
	return o.mustRun(operatorToken, args...)
}

func (o *observatory) asAda(args ...string) string {
	o.Helper()
	return o.mustRun(o.adaToken, args...)
}

// field returns a text of a JSON object.
func (o *observatory) field(object, name string) string {
	o.Helper()
	var fields map[string]any
	o.must(json.Unmarshal([]byte(object), &fields))
	text, ok := fields[name].(string)
	if !ok {
		o.Fatalf("%s has no text %q", object, name)
	}
	return text
}

// addSite enrols and starts an agent of the release, which runs gate and the examples.
func (o *observatory) addSite(name, batchSystem string, enter ...string) *releaseSite {
	site := o.enrolSite(name, batchSystem, enter...)
	if o.release != testenv.Releases(o)[0] { // the first release has no grants
		o.asOperator("definition", "grant", "gate", "--site", name)
	}
	o.allow(site, "gate", "periodogram", "fold", "probe", "many")
	o.startSite(site, o.old)
	return site
}

// enrolSite enrols an agent of the release. Its policy allows nothing yet.
func (o *observatory) enrolSite(name, batchSystem string, enter ...string) *releaseSite {
	site := &releaseSite{dir: filepath.Join(o.dir, name), enter: enter, program: o.old.Agent}
	o.atSite(site, o.field(o.asOperator("site", "add", name, "-o", "json"), "token"),
		"enroll", "--server", o.url, "--token-file", "-", "--batch", batchSystem, "--slots", "8", "--dir", site.dir)
	if batchSystem == "local" { // it would offer only as many cores as this machine has
		text, err := os.ReadFile(site.configFile())
		o.must(err)
		writeFile(o, site.configFile(), strings.Replace(string(text), "slots = 8\n", "slots = 8\ncores = 8\n", 1))
	}

	o.sites = append(o.sites, site)
	return site
}

// atSite runs a command of the site's agent.
func (o *observatory) atSite(site *releaseSite, input string, args ...string) {
	o.Helper()
	_, err := o.execute(input, slices.Concat(site.enter, []string{site.program}, args)...)
	o.must(err)
}

// allow allows the current versions of codes at a site.
func (o *observatory) allow(site *releaseSite, codes ...string) {
	o.Helper()
	for _, code := range codes {
		o.atSite(site, "", "allow", code, "--yes", "--config", site.configFile())
	}
}

func (s *releaseSite) configFile() string { return filepath.Join(s.dir, "agent.toml") }

func (o *observatory) startSite(site *releaseSite, programs testenv.Programs) {
	site.program = programs.Agent
	argv := []string{site.program, "run", "--config", site.configFile(), "--log-level", "debug"}
	site.agent = launch(o, "", slices.Concat(site.enter, argv)...)
}

func (o *observatory) submitAt(site, code string, args ...string) string {
	o.Helper()
	return o.asAda(append([]string{"job", "submit", code, "-q", "--site", site}, args...)...)
}

func (o *observatory) submitPeriodogram(args ...string) string {
	o.Helper()
	series, err := filepath.Abs(sunspots)
	o.must(err)
	return o.submitAt("local", "periodogram", append(args, "-f", "series=@"+series)...)
}

// startGate returns a job whose code runs until open is called.
func (o *observatory) startGate(site string) string {
	o.Helper()
	job := o.submitAt(site, "gate", "-p", "closed=true")
	o.wantPhase(job, uws.Executing)
	eventually(o, "the coordinator has the first line of the log", func() error {
		if text := o.get("/rest/gate/" + job + "/stdout"); text != "started\n" {
			return fmt.Errorf("the log is %q", text)
		}
		return nil
	})
	return job
}

func (o *observatory) open(job string) { writeFile(o, o.startLog+"."+job, "") }

// finish lets a job of startGate complete. Its code must have been started once.
func (o *observatory) finish(job string) {
	o.Helper()
	o.open(job)
	o.wantResult(job, "passed")
	if starts := o.codeStarts(o, job); len(starts) != 1 {
		o.Errorf("the code of %s was started %d times, want once: %q", job, len(starts), starts)
	}
}

// wantPhase waits until a job has a phase.
func (o *observatory) wantPhase(job string, want uws.Phase) {
	o.Helper()
	eventually(o, fmt.Sprintf("job %s is %s", job, want), func() error { return o.checkPhase(job, want) })
}

func (o *observatory) checkPhase(job string, want uws.Phase) error {
	return o.checkJob(job, fmt.Sprintf(`"phase":%q`, want))
}

// checkJob returns an error unless the JSON of a job contains a text.
func (o *observatory) checkJob(job, want string) error {
	if text := o.get("/api/v1/jobs/" + job); !strings.Contains(text, want) {
		return fmt.Errorf("the job is %s", text)
	}
	return nil
}

// wantResult is wantFile for the answer of gate and similar codes.
func (o *observatory) wantResult(job, want string) {
	o.Helper()
	o.wantFile(job, "answer.txt", want)
}

// wantFile waits until a job is completed, and checks that one of its files contains a text.
func (o *observatory) wantFile(job, name, want string) {
	o.Helper()
	o.asAda("job", "wait", job)
	o.asAda("job", "results", "get", job, "-d", job)
	got, err := os.ReadFile(filepath.Join(o.dir, job, name))
	if err != nil || !strings.Contains(string(got), want) {
		o.Errorf("%s of job %s is %q (%v), want %q in it", name, job, got, err, want)
	}
}

func (o *observatory) job(id string) (job userapi.Job) {
	o.Helper()
	o.must(json.Unmarshal([]byte(o.asAda("job", "get", id, "-o", "json")), &job))
	return job
}

func (o *observatory) batchID(job string) string { return o.job(job).Attempts[0].BatchID }

func (o *observatory) rowsOf(sweep string) []userapi.SweepRow {
	var list struct{ Rows []userapi.SweepRow }
	o.must(json.Unmarshal([]byte(o.get("/api/v1/sweeps/"+sweep+"/rows")), &list))
	return list.Rows
}

// wantRow waits until a row has a phase, and returns its job.
func (o *observatory) wantRow(sweep, name string, want uws.Phase) (job string) {
	o.Helper()
	eventually(o, fmt.Sprintf("row %s of %s is %s", name, sweep, want), func() error {
		rows := o.rowsOf(sweep)
		i := slices.IndexFunc(rows, func(r userapi.SweepRow) bool { return r.Name == name && r.Phase == string(want) })
		if i < 0 {
			return fmt.Errorf("the rows are %+v", rows)
		}
		job = rows[i].Job
		return nil
	})
	return job
}

// wantKeptRows waits until some rows have completed. They must still have the given jobs.
func (o *observatory) wantKeptRows(sweep string, jobs map[string]string) {
	o.Helper()
	for row, want := range jobs {
		if got := o.wantRow(sweep, row, uws.Completed); got != want {
			o.Errorf("row %s of %s has the job %s, want the job of the release, %s", row, sweep, got, want)
		}
	}
}

// fetchWheel saves the Python package that the coordinator serves, and returns its path.
func (o *observatory) fetchWheel() string {
	address := regexp.MustCompile(`/python/\S+\.whl`).FindString(o.get("/python"))
	request, err := http.NewRequest(http.MethodGet, o.url+address, nil)
	o.must(err)
	_, wheel := o.exchange(o.world.http, request)

	path := filepath.Join(o.dir, filepath.Base(address))
	writeFile(o, path, string(wheel))
	return path
}
