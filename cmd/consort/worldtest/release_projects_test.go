package worldtest

import (
	"encoding/json"
	"fmt"
	"maps"
	"path/filepath"
	"strings"
	"testing"

	"consort/agent/batch/slurm/slurmtest"
	"consort/shared/filestamp"
	"consort/shared/testenv"
	"consort/shared/uws"
)

// projectCase is work with "consort run" that the releases from the fourth one on can store. Each case has a folder in
// testdata/release-projects.
type projectCase interface {
	// store uses the programs of the release. It returns ended jobs, about which all answers must stay the same.
	store(*scriptWork) (ended []string)
	// resume uses today's programs.
	resume(*scriptWork)
}

// The shared sites have temporary home directories. The site oslo is drained until the upgrade is complete.
const (
	runAtRome = "consort run -q --memory 100MiB --site rome "
	runAtOslo = "consort run -q --memory 100MiB --site oslo "
)

// upgradeProjects lets the release store all cases, upgrades all programs once, and continues the cases. To run a single
// case, use -run TestReleases/projects///NAME.
func upgradeProjects(t *testing.T, release testenv.Release) {
	type namedCase struct {
		name string
		projectCase
	}
	cases := []namedCase{
		{"steps", &threeSteps{}},
		{"wheel", &releasedWheel{}},
		{"sealed", &sealedScripts{}},
		{"secrets", &storedSecrets{}},
		{"home", &temporaryHome{}},
		{"trust", &trustedCrate{}},
		{"array", &failedArray{}},
		{"queue", &queuedScripts{}},
		{"running", &runningScript{}},
	}
	w := newProjects(t, release)
	if !w.isBeforeFifthRelease() {
		cases = append(cases, []namedCase{
			{"decisions", &statusDecisions{}},
			{"sweep", &halfFinishedSweep{}},
			{"streams", &redirectedStreams{}},
			{"datasets", &sharedStores{}},
			{"shell", &shellEnvironment{}},
			{"chain", &slurmChain{}},
			{"withdrawn", &withdrawnJob{}},
			{"packs", &packedRows{}},
		}...)
	}
	cases = append(cases, namedCase{"parts", &scriptInParts{}}) // the last one, because it drains rome

	var ended []string
	isStored := map[string]bool{}
	t.Run("store", func(t *testing.T) {
		for _, c := range cases {
			t.Run(c.name, func(t *testing.T) {
				ended = append(ended, c.store(w.inProject(t, c.name))...)
				isStored[c.name] = true
			})
		}
	})

	w.upgradeAll(ended)

	t.Run("resume", func(t *testing.T) {
		for _, c := range cases {
			if isStored[c.name] {
				t.Run(c.name, func(t *testing.T) { c.resume(w.inProject(t, c.name)) })
			}
		}
	})
}

// newProjects starts a coordinator of the release, three shared sites, and a personal site.
func newProjects(t *testing.T, release testenv.Release) *scriptWork {
	w := &scriptWork{observatory: newObservatory(t, release)}
	w.addUsers()
	projects := &world{definitions: filepath.Join(w.dir, "projects"), startLog: w.startLog}
	projects.addDefinitions(t, "testdata/release-projects")

	w.slurm = slurmtest.Start(t, slurmtest.Options{Nodes: 1, Cores: 16, NoAccounting: true})
	w.variables = []string{"SLURM_CONF=" + w.slurm.ConfFile}
	w.addOwnSite("slurm")

	for name, site := range map[string]*releaseSite{
		"rome":   w.enrolSite("rome", "local"),
		"oslo":   w.enrolSite("oslo", "local"),
		"meudon": w.enrolSite("meudon", "slurm", w.slurm.Enter()...),
	} {
		w.atSite(site, "", "allow", "--scripts", "--key", w.key, "--yes", "--wait", "0", "--config", site.configFile())
		w.startSite(site, w.old)
		eventually(t, name+" accepts scripts", func() error {
			_, err := w.run("", "", "run", "--dry-run", "--only-named", "--memory", "100MiB", "--site", name, "true")
			return err
		})
	}
	w.asOperator("site", "drain", "oslo")
	return w
}

// inProject returns the work for a subtest, with a shell that starts in the folder of a case.
func (w *scriptWork) inProject(t *testing.T, name string) *scriptWork {
	o := *w.observatory
	o.T = t
	o.slurm = w.slurm.For(t)
	return &scriptWork{observatory: &o, variables: w.variables, folder: "projects/" + name}
}

func (w *scriptWork) upgradeAll(ended []string) {
	backup := filepath.Join(w.dir, "consort.backup")
	w.asOperator("cluster", "backup", backup)
	before := w.oldAnswers(w.questionsAbout(ended...))
	w.upgradeCoordinator(backup, before, before)

	w.upgradeAgentsAndClient()
	w.upgradeOwnSite()
	w.asOperator("cluster", "upgrade")
	w.asOperator("site", "resume", "rome")
	w.asOperator("site", "resume", "oslo")
}

// renameProject gives the project's folder another name, if the file system lets the client follow that.
func (w *scriptWork) renameProject() {
	if filestamp.Identity(w.dir) == "" {
		return
	}
	w.sh(`mv "$PWD" "$PWD-renamed"`)
	w.folder += "-renamed"
}

// waitPrinted waits until shell commands print a text.
func (w *scriptWork) waitPrinted(lines, want string) {
	w.Helper()
	eventually(w, fmt.Sprintf("%s prints %q", lines, want), func() error {
		if got := w.sh(lines); got != want {
			return fmt.Errorf("it prints %q", got)
		}
		return nil
	})
}

// jobOf runs a command that prints a job as JSON, and returns the job's id.
func (w *scriptWork) jobOf(command string) string {
	w.Helper()
	return w.field(w.sh(command), "id")
}

// decode runs a command that prints JSON.
func (w *scriptWork) decode(command string, into any) {
	w.Helper()
	text := w.sh(command)
	if err := json.Unmarshal([]byte(text), into); err != nil {
		w.Fatalf("%s: got %q, want JSON: %v", command, text, err)
	}
}

// waitStarted waits until a script has printed the line "started".
func (w *scriptWork) waitStarted(job string) {
	w.Helper()
	w.wantPhase(job, uws.Executing)
	eventually(w, "the script has started", func() error {
		if log := w.asAda("job", "logs", job); !strings.Contains(log, "started") {
			return fmt.Errorf("the log is %q", log)
		}
		return nil
	})
}

func (w *scriptWork) wantStarts(job string, want int) {
	w.Helper()
	if starts := w.codeStarts(w, job); len(starts) != want {
		w.Errorf("the script of %s was started %d times, want %d: %q", job, len(starts), want, starts)
	}
}

// wantReads checks the files that a job has used according to its provenance, and their access, such as "read".
func (w *scriptWork) wantReads(job string, want map[string]string) {
	w.Helper()
	var document struct{ Used map[string]map[string]any }
	w.decode("consort prov export "+job, &document)

	got := map[string]string{}
	for _, usage := range document.Used {
		if access, isFile := usage["fed:access"]; isFile {
			file, _, _ := strings.Cut(fmt.Sprint(usage["prov:role"]), " (") // a remark can follow
			got[file] = fmt.Sprint(access)
		}
	}
	if !maps.Equal(got, want) {
		w.Errorf("job %s has used the files %v, want %v", job, got, want)
	}
}
