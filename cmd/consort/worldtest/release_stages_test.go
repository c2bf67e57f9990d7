package worldtest

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"consort/agent"
	"consort/agent/batch"
	"consort/agent/batch/slurm/slurmtest"
	"consort/agent/journal"
	"consort/shared/testenv"
	"consort/shared/uws"
)

// crash is a place at which the release's agent is killed.
type crash struct {
	failpoint string
	stage     journal.Stage // that the journal must have then
	phase     uws.Phase     // in which the job ends
}

// After these crashes, the code ends only when today's agent runs.
var crashesBeforeEnd = []crash{
	{"after-leased", journal.Leased, uws.Completed},
	{"before-submitting", journal.Leased, uws.Completed},
	{"after-submitting", journal.Submitting, uws.Completed},
	{"agent-after-submit-before-record", journal.Submitting, uws.Completed},
	{"after-submitted", journal.Submitted, uws.Completed},
	{"after-running", journal.Running, uws.Completed},
}

var crashesAfterEnd = []crash{
	{"agent-after-exit-file", journal.Running, uws.Completed},
	{"after-ended", journal.Ended, uws.Completed},
	{"before-uploading", journal.Ended, uws.Completed},
	{"staging-mid-upload", journal.Uploading, uws.Completed},
	{"after-sealed", journal.Sealed, uws.Completed},
	{"after-committing", journal.Committing, uws.Completed},
	{"before-committed", journal.Committing, uws.Completed},
	{"after-committed", journal.Committed, uws.Completed},
	{"after-failed", journal.Failed, uws.Error},
	{"before-closed", journal.Failed, uws.Error},
	{"after-closed", journal.Closed, uws.Error}, // an aborted attempt can skip this stage
	{"after-cancelling", journal.Cancelling, uws.Aborted},
	{"after-cancelling:2", journal.Cancelling, uws.Aborted}, // the code is stopped
}

// jobKind is a way to run testdata/release-stages/work/work.sh.
type jobKind struct {
	name    string
	addSite func(*takeover)
	inSlurm bool
	submit  string // prints the job's id
	check   func(*takeover)
	slow    []string // the failpoints of the slow tier
}

const (
	runDetached = "consort run -q --detach --memory 100MiB "
	inPlace     = "mkdir ~/place; mv *.dat ~/place; "
	asJobScript = "sed -i '1a #SBATCH --time=30 --mem=100M --output=work.log' work.sh; "
)

var jobKinds = []jobKind{
	{
		name: "code", addSite: (*takeover).addSiteForCodes, check: (*takeover).checkCode,
		submit: "consort job submit work -q -f input=@input.dat -f scrap=@scrap.dat",
		slow:   []string{"after-sealed"},
	},
	{
		name: "script", addSite: (*takeover).addSiteForScripts, check: (*takeover).checkCopy,
		submit: runDetached + "sh -e work.sh",
		slow:   []string{"after-ended"},
	},
	{
		name: "script-in-place", addSite: (*takeover).addDesk, check: (*takeover).checkPlace,
		submit: inPlace + runDetached + "--chdir desk:~/place --with work.sh sh -e work.sh",
		slow:   []string{"after-submitting"},
	},
	{
		name: "sbatch", addSite: (*takeover).addDesk, inSlurm: true, check: (*takeover).checkSbatchCopy,
		submit: asJobScript + "consort run -q --detach work.sh", // "consort sbatch" would run in place here
		slow:   []string{"after-running"},
	},
	{
		name: "sbatch-in-place", addSite: (*takeover).addDesk, inSlurm: true, check: (*takeover).checkSbatchPlace,
		submit: asJobScript + inPlace + "consort sbatch --parsable --chdir desk:~/place work.sh",
		slow:   []string{"agent-after-submit-before-record"},
	},
}

// TestReleasedStages kills the agent of the current release at each stage of each kind of job. Today's agent must
// continue the same attempt from the journal and the attempt's directory.
func TestReleasedStages(t *testing.T) {
	t.Parallel()
	slurm := slurmtest.Start(t, slurmtest.Options{Nodes: 1, Cores: 16, NoAccounting: true})

	for _, kind := range jobKinds {
		for _, c := range slices.Concat(crashesBeforeEnd, crashesAfterEnd) {
			t.Run(kind.name+"/"+c.failpoint, func(t *testing.T) {
				testenv.SoakExcept(t, c.failpoint, kind.slow...)
				t.Parallel()
				w := newTakeover(t, "work")
				if kind.inSlurm {
					w.slurm = slurm.For(t)
				}
				w.continueJob(kind, c)
			})
		}
	}
}

func (w *takeover) continueJob(kind jobKind, c crash) {
	kind.addSite(w)
	w.startAgentOf(w.patchedAgent, c.failpoint)
	w.submit(kind.submit)

	if slices.Contains(crashesAfterEnd, c) {
		w.endCode(c.phase)
		w.upgradeAfter(c, 1)
	} else {
		w.upgradeAfter(c, 1)
		w.endCode(c.phase)
	}

	w.waitCleanedUp()
	job := w.job(w.id)
	if job.Phase != string(c.phase) || len(job.Attempts) != 1 {
		w.Fatalf("the job is %s, with the attempts %+v; want %s with one attempt", job.Phase, job.Attempts, c.phase)
	}
	if code := job.Attempts[0].ExitCode; c.phase == uws.Error && (code == nil || *code != 3) {
		w.Errorf("the attempt is %+v, want the exit code 3", job.Attempts[0])
	}
	w.wantStarts(w.id, 1)
	w.asAda("prov", "verify", w.id)

	w.log = "started\nfinished"
	if c.phase == uws.Aborted {
		w.log = "started"
	}
	w.wantLog("consort job logs " + w.id)
	kind.check(w)
}

// TestReleasedStagesOfParts kills the agent of the current release between two parts of a job with checkpoints.
func TestReleasedStagesOfParts(t *testing.T) {
	t.Parallel()
	crashes := []struct {
		crash
		epoch uint64
	}{
		{crash{failpoint: "after-failed", stage: journal.Failed}, 1}, // the checkpoint is not sent yet
		{crash{failpoint: "before-closed", stage: journal.Failed}, 1},
		{crash{failpoint: "after-submitting:2", stage: journal.Submitting}, 2},
	}

	for _, c := range crashes {
		t.Run("code/"+c.failpoint, func(t *testing.T) {
			testenv.SoakExcept(t, c.failpoint, "after-submitting:2")
			t.Parallel()
			w := newTakeover(t, "")
			w.addSiteForCodes()
			w.startAgentOf(w.patchedAgent, c.failpoint)
			w.submit("consort job submit count -q -p parts=2")
			w.endPart("ready")
			w.upgradeAfter(c.crash, c.epoch)

			w.waitCleanedUp()
			// The trace has the epoch of each part. The lease of epoch 2 can be lost with the killed agent.
			trace := w.sh("consort job results get " + w.id + " -d results >&2; cat results/trace")
			if trace != "1\n2" && (c.epoch == 2 || trace != "1\n3") {
				w.Errorf("the trace is %q, want the line of the first part and one more", trace)
			}
			w.asAda("prov", "verify", w.id)
		})

		t.Run("script/"+c.failpoint, func(t *testing.T) {
			testenv.SoakExcept(t, c.failpoint, "after-failed")
			t.Parallel()
			w := newTakeover(t, "parts")
			w.addSiteForScripts()
			w.startAgentOf(w.patchedAgent, c.failpoint)
			w.submit("echo start >start.dat; echo scrap >scrap.dat; " + runDetached + "--checkpoint state sample.sh")
			w.endPart("started")
			w.upgradeAfter(c.crash, c.epoch)

			w.waitCleanedUp()
			(&scriptInParts{job: w.id}).resume(w.scriptWork)
		})
	}
}

// takeover is an installation of the release with one site and one job.
type takeover struct {
	*scriptWork
	patchedAgent string
	siteDir      string
	id           string // of the job
	log          string // that the job has written
}

// newTakeover starts a coordinator of the release. The shell of ada starts in the folder of a project.
func newTakeover(t *testing.T, project string) *takeover {
	w := &takeover{scriptWork: &scriptWork{folder: "projects/" + project}}
	release := testenv.CurrentRelease(t)
	w.patchedAgent = release.PatchedAgent(t, "testdata/release-stages.patch")
	w.observatory = newObservatory(t, release)
	w.addUsers()

	projects := &world{definitions: filepath.Join(w.dir, "projects"), startLog: w.startLog}
	for _, folder := range []string{"release-stages", "release-projects", "checkpoints"} {
		projects.addDefinitions(t, "testdata/"+folder)
	}
	return w
}

func (w *takeover) addSiteForCodes() {
	site := w.enrolSite("rome", "local")
	w.siteDir = site.dir
	for code, folder := range map[string]string{"work": "projects", "count": "projects/count"} {
		w.asAda("definition", "publish", folder)
		w.asOperator("definition", "grant", code, "--site", "rome")
		w.allow(site, code)
	}
}

func (w *takeover) addSiteForScripts() {
	site := w.enrolSite("rome", "local")
	w.siteDir = site.dir
	key := w.sh("consort key")
	w.atSite(site, "", "allow", "--scripts", "--key", key, "--yes", "--wait", "0", "--config", site.configFile())
}

// addDesk adds a personal site, with Slurm if the test has one. Its agent does not run.
func (w *takeover) addDesk() {
	w.variables = []string{"HOME=" + w.dir}
	if w.slurm == nil {
		w.addOwnSite("local")
	} else {
		w.variables = append(w.variables, "SLURM_CONF="+w.slurm.ConfFile)
		w.addOwnSite("slurm")
	}
	w.sh(ownAgent + " personal stop")
	w.siteDir = w.sh("dirname " + ownAgent)
}

// startAgentOf installs a program in place of the site's agent, and starts it.
func (w *takeover) startAgentOf(program, failpoint string) {
	installed := filepath.Join(w.siteDir, "consort-agent")
	_, err := w.execute("", "install", program, installed)
	w.must(err)

	run := []string{installed, "run", "--config", filepath.Join(w.siteDir, "agent.toml"), "--log-level", "debug"}
	w.agent = launch(w, failpoint, slices.Concat([]string{"env"}, w.variables, run)...)
	w.agent.name = program
}

func (w *takeover) submit(command string) {
	eventually(w, "the site is online", func() error {
		if sites := w.asAda("site", "ls"); !strings.Contains(sites, "online") && !strings.Contains(sites, "paused") {
			return fmt.Errorf("the sites are %s", sites)
		}
		return nil
	})
	w.id = w.sh(command)
}

// endCode waits until work.sh has done its work, and ends it so that the job gets a phase.
func (w *takeover) endCode(phase uws.Phase) {
	w.waitStarted(w.id)
	switch phase {
	case uws.Completed:
		writeFile(w, w.startLog+"."+w.id, "0")
	case uws.Error:
		writeFile(w, w.startLog+"."+w.id, "3")
	default:
		w.asAda("job", "abort", w.id)
	}
}

// endPart asks the first part to stop, after it has printed a word.
func (w *takeover) endPart(word string) {
	w.wantPhase(w.id, uws.Executing)
	w.wantShown(word, operatorToken, "job", "logs", w.id)
	w.must(batch.RequestNotice(filepath.Join(w.config().Work, w.id+"-1", "meta"), batch.NoticeWallTime))
}

// upgradeAfter waits for the crash of an attempt, and then replaces all programs by those of today.
func (w *takeover) upgradeAfter(c crash, epoch uint64) {
	w.agent.waitKilledAt(c.failpoint)
	if got := w.stages()[epoch]; got != c.stage {
		w.Fatalf("the release has left attempt %d in the stage %q, want %q", epoch, got, c.stage)
	}

	w.coordinator.stop()
	w.programs, w.client = w.today, w.today.Consort
	w.startCoordinator(w, "")
	if config := w.config(); !config.IsPersonal() {
		w.must(keepScriptsOutside(w.siteDir))
	}
	w.startAgentOf(w.today.Agent, "")
}

func (w *takeover) config() agent.Config {
	config, err := agent.LoadConfig(filepath.Join(w.siteDir, "agent.toml"))
	w.must(err)
	config.Work = cmp.Or(config.Work, filepath.Join(config.State, "attempts"))
	return config
}

// stages returns the stages of the job's attempts by epoch. It reads the journal's file, because an agent locks the
// journal, and because opening the journal can change it.
func (w *takeover) stages() map[uint64]journal.Stage {
	text, err := os.ReadFile(filepath.Join(w.config().State, "journal", "log"))
	w.must(err)

	stages := map[uint64]journal.Stage{}
	for line := range strings.Lines(string(text)) {
		start := strings.Index(line, "{")
		if start < 0 || !strings.HasSuffix(line, "\n") { // the header, or a line that is being written
			continue
		}
		var change struct {
			journal.Entry
			Gone bool
		}
		w.must(json.Unmarshal([]byte(line[start:]), &change))

		if change.Job != w.id {
			continue
		}
		if change.Gone {
			delete(stages, change.Epoch)
		} else {
			stages[change.Epoch] = change.Stage
		}
	}
	return stages
}

// waitCleanedUp waits until the job has ended, and nothing of it is left at the site.
func (w *takeover) waitCleanedUp() {
	eventually(w, "the job has ended", func() error { return w.checkJob(w.id, `"ended":`) })
	eventually(w, "the agent has cleaned up", func() error {
		if w.agent.hasEnded() {
			w.Fatalf("today's agent has ended: %v", w.agent.err)
		}
		stages, processes := w.stages(), jobProcesses(w, w.id)
		folders, err := filepath.Glob(filepath.Join(w.config().Work, w.id+"-*"))
		w.must(err)
		if len(stages)+len(folders)+len(processes) > 0 {
			return fmt.Errorf("left: entries %v, directories %q, processes %q", stages, folders, processes)
		}
		return nil
	})
}

// wantLog checks that a command prints the lines of work.sh. Slurm and the shell add others to an aborted job.
func (w *takeover) wantLog(command string) {
	w.Helper()
	w.wantPrinted(command+" | grep -x -e started -e finished", w.log)
}

func (w *takeover) checkCode() {
	w.wantPrinted("consort job results get "+w.id+" -d results >&2 || true; cat results/*", "input\nscrap") // it may have failed
}

// wantCopy checks a job in a copy of its project, which must return only the given files.
func (w *takeover) wantCopy(files string) {
	messages := w.sh("consort run --attach " + w.id + " -d ~/back 2>&1 || true") // the phase is checked already
	w.wantPrinted("ls ~/back | xargs", files)
	w.wantPrinted("cat ~/back/work.out", "input\nscrap")
	if want := `stay in your folder: "scrap.dat"`; !strings.Contains(messages, want) {
		w.Errorf("the client has printed %q, want the removed file: %s", messages, want)
	}
	w.wantReads(w.id, map[string]string{"work.sh": "read", "input.dat": "read", "scrap.dat": "read"})
	w.wantValues()
}

func (w *takeover) checkCopy() { w.wantCopy("values.json work.out") }

func (w *takeover) checkSbatchCopy() {
	w.wantCopy("values.json work.log work.out")
	w.wantLog("cat ~/back/work.log")
}

func (w *takeover) checkPlace() {
	w.wantPrinted("cd ~/place; cat *.dat work.out", "input\ninput\nscrap")
	w.wantValues()
}

func (w *takeover) checkSbatchPlace() {
	w.checkPlace()
	w.wantLog("cat ~/place/work.log")
}

func (w *takeover) wantValues() {
	job := w.job(w.id)
	if job.Phase != string(uws.Completed) {
		return
	}
	if len(job.Values) != 1 || fmt.Sprintf("%s=%s", job.Values[0].Name, job.Values[0].Value) != "answer=42" {
		w.Errorf("the job has returned the values %+v, want answer=42", job.Values)
	}
}
