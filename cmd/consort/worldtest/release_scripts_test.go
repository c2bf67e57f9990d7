package worldtest

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"

	"consort/shared/testenv"
	"consort/shared/uws"
)

const (
	runNights = "cd ~/nights; consort run --memory 100MiB --name nights "
	runSquare = "cd ~/square; consort run --memory 100MiB --name square "
	runFast   = "cd ~/fast; consort run --yes --memory 500MiB --name products "
	ownAgent  = "~/.consort/*/desk.ada/consort-agent"
)

// scriptWork is what the releases from the third one on store for "consort run": on the server, on the laptop of ada,
// and at her personal site.
type scriptWork struct {
	*observatory
	variables []string // of the shell of ada
	folder    string   // in which that shell starts, below her home folder

	key, installations string
	detached           string            // a job that has not ended
	keptJobs           map[string]string // of the sweep "nights", by row
	squared            string            // the job of the first row of the sweep "square"
}

// upgradeScripts upgrades the coordinator, the client and a personal site in the middle of a sweep of "consort run".
func upgradeScripts(t *testing.T, release testenv.Release) {
	w := &scriptWork{variables: testenv.NeedChannel(t)}
	w.observatory = newObservatory(t, release)
	w.addUsers()
	w.must(os.CopyFS(w.dir, os.DirFS("testdata/release-scripts")))
	w.addOwnSite("local")
	w.usePackages()
	// A build takes long, because it needs compilers.
	hasArchive := testenv.SoakTier() && !w.isBeforeFifthRelease()
	if hasArchive {
		w.buildArchive()
	}
	w.installations = w.sh(listInstallations)
	w.beginNights()

	backup := filepath.Join(w.dir, "consort.backup")
	w.asOperator("cluster", "backup", backup)
	before := w.oldAnswers(w.questionsAbout(w.squared, w.keptJobs["clear"]))
	w.upgradeCoordinator(backup, before, before)

	w.client = w.today.Consort
	if w.isBelowFloor() {
		w.wantShown("consort site connect --upgrade", w.adaToken, "site", "ls")
	}
	w.upgradeOwnSite()
	w.asOperator("cluster", "upgrade")

	w.wantPrinted("consort key", w.key)
	w.continueNights()
	w.usePackagesAgain()
	if hasArchive {
		w.useArchiveAgain()
	}
	w.wantPrinted(listInstallations, w.installations)
}

// sh runs shell commands of ada, with the programs of the client's version.
func (w *scriptWork) sh(lines string) string {
	w.Helper()
	path := "PATH=" + filepath.Dir(w.client) + ":" + os.Getenv("PATH")
	shell := []string{"bash", "-ec", "cd ~/" + w.folder + "; " + lines}
	out, err := w.execute("", slices.Concat([]string{"env", path}, w.variables, shell)...)
	w.must(err)
	return out
}

func (w *scriptWork) wantPrinted(lines, want string) {
	w.Helper()
	if got := w.sh(lines); got != want {
		w.Errorf("%s: got %q, want %q", lines, got, want)
	}
}

// addOwnSite adds the personal site "desk".
func (w *scriptWork) addOwnSite(batchSystem string) {
	w.Cleanup(func() {
		stop := exec.Command("bash", "-c", "touch ~/dawn; tail ~/.consort/*/*/agent.log; "+ownAgent+" personal stop")
		stop.Env = append(os.Environ(), "HOME="+w.dir)
		out, err := stop.CombinedOutput()
		w.Logf("stop the personal site: %v\n%s", err, out)
	})

	w.key = w.sh("consort key")
	options := "--batch " + batchSystem + " --restart none --work $HOME/scratch"
	w.sh(`echo "$(consort site add --personal desk) ` + options + `" >~/site-lines
		mkdir ~/scratch
		eval "$(head -1 ~/site-lines) cp $(which consort-agent) ."
		bash ~/site-lines`)
}

func (w *scriptWork) upgradeOwnSite() {
	w.sh(ownAgent + " personal stop; install $(which consort-agent) " + ownAgent + "; bash ~/site-lines")
}

const listInstallations = "ls ~/scratch/*/packages/*/*.json"

func (w *scriptWork) usePackages() {
	w.sh(runSquare + "--each n=2 square.sh {n}")
	w.sh("echo y | consort prov export sweep:square --format rocrate --depth all --data --to ~/square.crate.zip")
	w.squared = w.wantRow("square", "2", uws.Completed)
}

func (w *scriptWork) usePackagesAgain() {
	w.sh("consort reproduce --check ~/square.crate.zip")

	w.sh(runSquare + "--each n=2,3 square.sh {n}")
	w.wantPrinted("cat ~/square/square/{2,3}/out.txt", "4\n9")
	if got := w.wantRow("square", "2", uws.Completed); got != w.squared {
		w.Errorf("the completed row with packages has the job %s, want %s", got, w.squared)
	}

	// Without a channel, a new job can get its packages only from the cached lock file.
	w.sh("cd ~/square; MAMBA_CHANNEL_ALIAS=file://$HOME/missing consort run --memory 100MiB -d ~/four square.sh 4")
	w.wantPrinted("cat ~/four/out.txt", "16")
}

// buildArchive leaves a lock file of format 2, which names a source archive, and the installation that was built from it.
func (w *scriptWork) buildArchive() {
	w.sh("cd ~/fast; git init -q; git add .")
	w.sh(runFast + "--each n=1 multiply.py {n}")
}

func (w *scriptWork) useArchiveAgain() {
	first := w.wantRow("products", "1", uws.Completed)
	w.sh(runFast + "--each n=1,2 multiply.py {n}")
	w.wantPrinted("cat ~/fast/products/{1,2}/out.txt", "42\n84")
	w.wantKeptRows("products", map[string]string{"1": first})
}

const allNights = "--each night=clear,calm,cloudy,long observe.sh {night}"

// beginNights leaves a row that was downloaded, one that has only completed, a failed one and a running one.
func (w *scriptWork) beginNights() {
	w.sh(runNights + "--each night=clear observe.sh {night}")
	w.sh(runNights + "--detach " + allNights)
	w.wantRow("nights", "cloudy", uws.Error)
	w.keptJobs = map[string]string{
		"clear": w.wantRow("nights", "clear", uws.Completed),
		"calm":  w.wantRow("nights", "calm", uws.Completed),
		"long":  w.wantRow("nights", "long", uws.Executing),
	}

	w.detached = w.sh(`mkdir ~/single; cd ~/single; cp ../nights/observe.sh .; echo old >out.txt
		consort run -q --memory 100MiB --detach observe.sh longer`)
}

func (w *scriptWork) continueNights() {
	w.sh("touch ~/dawn; " + runNights + allNights)
	w.wantPrinted("cat ~/nights/nights/*/out.txt", "calm\nclear\ncloudy\nlong")
	w.wantKeptRows("nights", w.keptJobs)

	w.sh("cd ~/single; consort run --attach " + w.detached)
	w.wantPrinted("cat ~/single/out.txt", "longer")
	w.wantPrinted("sort ~/observed | xargs", "calm clear cloudy cloudy long longer")
}
