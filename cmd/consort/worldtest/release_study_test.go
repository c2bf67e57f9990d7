package worldtest

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"consort/agent/batch"
	"consort/cmd/consort/cli/move"
	"consort/shared/opus/opustest"
	"consort/shared/testenv"
	"consort/shared/userapi"
	"consort/shared/uws"
)

const (
	uploaded    = "the first half\nthe other half\n"
	folderKey   = "folders-42"
	studyBackup = "backups"
)

// study is what the releases after the first one can store.
type study struct {
	*observatory
	site    *releaseSite
	archive *closedArchive
	opus    *opustest.Sample

	rows                  map[string]string // the jobs of the sweep "nights"
	folders, stays, keyed string            // completed jobs
	running, chained      string
	inParts, behindLogin  string       // jobs that wait, because the site is drained
	upload                string       // path of an unfinished one
	link                  userapi.Link // to the job stays
	wheel, pythonJobs     string
}

// upgradeStudy upgrades in the middle of a study, with all kinds of work that the first release did not have.
func upgradeStudy(t *testing.T, release testenv.Release) {
	testenv.Need(t, "bwrap") // without a sandbox, a site gets no credential
	testenv.Python(t)
	s := &study{observatory: newObservatory(t, release, "anonymous = true"), archive: newClosedArchive(t)}
	s.prepare()
	s.addEndedWork()
	s.asOperator("cluster", "backup", studyBackup, "--incremental")
	s.addOpenWork()
	s.asOperator("cluster", "backup", studyBackup, "--incremental")

	inBackup := s.oldAnswers(s.questions())
	inFolder := s.oldAnswers([]string{s.upload, "ada upload ls -o json"})
	maps.Copy(inFolder, inBackup)
	s.upgradeCoordinator(studyBackup, inBackup, inFolder)
	s.wantSameJobs()

	s.upgradeAgentsAndClient()
	s.asOperator("site", "resume", "local")
	s.raiseLevel()
	s.wantSameJobs()
	s.continueSweeps()
	s.continueJobs()
	s.continueImport()
	if s.isBelowFloor() {
		s.wheel = s.fetchWheel()
	}
	if got := s.runScript("after"); got != s.pythonJobs {
		t.Errorf("the script found the job and sweep %s, want those of the release, %s", got, s.pythonJobs)
	}
	if s.isBeforeThirdRelease() {
		s.publishNewExample()
	}
	s.wantAnswers(inBackup.about(s.folders, s.keyed, s.rows["clear"], "operator prov export"))

	s.asOperator("cluster", "backup", studyBackup, "--incremental", "--keep", "2")
	s.asOperator("cluster", "check-backup", studyBackup)
}

func (s *study) prepare() {
	s.addUsers()
	s.publish()
	s.site = s.addSite("local", "local")
	for _, folder := range []string{"stays/simulate", "stays/analyse", "checkpoints/count", "untidy/folders"} {
		s.must(os.CopyFS(filepath.Join(s.dir, folder), os.DirFS("testdata/"+folder)))
		s.asAda("definition", "publish", folder)
		s.allow(s.site, filepath.Base(folder))
	}

	path := filepath.Join(s.site.dir, "policy.toml")
	text, err := os.ReadFile(path)
	s.must(err)
	s.site.agent.stop()
	writeFile(s, path, fmt.Sprintf("%s\n[stay]\nmax_size = '1 MB'\n[fetch]\nurls = ['%s/']\n", text, s.archive.url))
	s.startSite(s.site, s.old)

	s.must(os.MkdirAll(filepath.Join(s.dir, "store", "empty"), 0o700))
	for _, name := range []string{"a", "b", "store/chunk"} {
		writeFile(s, filepath.Join(s.dir, name+".txt"), name+"\n")
	}
}

func (s *study) addEndedWork() {
	s.folders = s.submitFolders("--wait", "--key", folderKey)
	s.keyed = s.submitPeriodogram("--wait", "--key", idempotencyKey)
	s.stays = s.submitAt("local", "simulate", "--wait", "-p", "seed=7")
	s.must(s.checkJob(s.stays, `"stay":`))
	s.addLink()

	s.opus = opustest.NewSample(s, s.TempDir(), "https://opus.example.org", "")
	s.importOpus()

	s.wheel = s.fetchWheel()
	s.pythonJobs = s.runScript("before")
}

func (s *study) addOpenWork() {
	s.running = s.startGate("local")
	s.chained = s.submitAt("local", "gate", "-f", "note=consort:"+s.running+"/answer")
	s.addSweeps()

	s.upload = "/api/v1/uploads/" + s.field(s.tus(http.MethodPost, "/api/v1/uploads", "Upload-Length", len(uploaded), ""), "id")
	s.tus(http.MethodPatch, s.upload, "Upload-Offset", 0, uploaded[:len(uploaded)/2])

	s.inParts = s.submitAt("local", "count", "-p", "parts=2")
	attempt := filepath.Join(s.site.dir, "state", "attempts", s.inParts+"-1")
	eventually(s, "the code is ready for the signal", func() error {
		_, err := os.Stat(filepath.Join(attempt, "work", "ready"))
		return err
	})
	s.asOperator("site", "drain", "local")
	s.must(batch.RequestNotice(filepath.Join(attempt, "meta"), batch.NoticeWallTime))
	eventually(s, "the first part has ended", func() error { return s.checkJob(s.inParts, `"state":"stopped"`) })

	_, err := s.run(s.adaToken, firstToken+"\n",
		"credential", "add", "eso", "--prefix", s.archive.url+"/token/", "--site", "local")
	s.must(err)
	s.behindLogin = s.submitAt("local", "gate", "-f", "note="+s.archive.url+"/token/cube")
}

// addSweeps leaves a sweep with a completed, a failed and a running row, and another one whose rows wait for these.
func (s *study) addSweeps() {
	isOpen := "test -e " + s.startLog + ".nights"
	writeFile(s, filepath.Join(s.dir, "nights.csv"), "row,line\n"+
		"clear,cat $@ >answer.txt\n"+
		"cloudy,"+isOpen+" && echo cloudy >answer.txt\n"+
		"long,until "+isOpen+" || ! test -e "+s.startLog+"; do sleep 0.5; done; echo long >answer.txt\n")
	s.submitSweeps()
	for _, sweep := range []string{"nights", "copies"} {
		s.wantRow(sweep, "clear", uws.Completed)
		s.wantRow(sweep, "cloudy", uws.Error)
	}
	s.wantRow("nights", "long", uws.Executing)

	s.rows = map[string]string{}
	for _, row := range s.rowsOf("nights") {
		s.rows[row.Name] = row.Job
	}
}

func (s *study) questions() []string {
	all := s.questionsAbout(s.folders, s.keyed, s.chained, s.inParts, s.behindLogin, s.rows["clear"], s.rows["cloudy"])
	for _, name := range []string{"nights", "copies", "named", "words"} {
		all = append(all, "/api/v1/sweeps/"+name, "/api/v1/sweeps/"+name+"/rows", "ada sweep table "+name)
	}
	for _, j := range s.opus.Jobs {
		all = append(all, "operator prov export "+s.importedJob(j.Label)+" --format n")
	}
	return append(all,
		"/api/v1/jobs/"+s.stays, "/rest/simulate/"+s.stays+"/provn", "/api/v1/jobs/"+s.folders+"/results/changed/members",
		"ada sweep ls -o json", "ada credential ls -o json", "ada usage --by month,code,site -o json",
		"operator usage --by user,group -o csv", "operator user ls -o json", "operator access ls -o json")
}

func (s *study) submitFolders(flags ...string) string {
	s.Helper()
	return s.submitAt("local", "folders", append(flags, "-p", `line=cat "$@" store.zarr/chunk.txt >answer.txt`,
		"-f", "store=@store", "-f", "frames=@b.txt", "-f", "frames=@a.txt")...)
}

func (s *study) submitSweeps() {
	s.asAda("sweep", "submit", "folders", "--name", "nights", "--rows", "nights.csv",
		"-f", "frames=@b.txt", "-f", "frames=@a.txt")
	s.asAda("sweep", "submit", "gate", "--name", "copies", "--each", "note=sweep:nights/answer")
}

// tus sends a request of the protocol for resumable uploads.
func (s *study) tus(method, path, header string, value int, body string) string {
	s.Helper()
	request, err := http.NewRequest(method, s.url+path, strings.NewReader(body))
	s.must(err)
	request.Header = http.Header{
		"Authorization": {"Bearer " + s.adaToken}, "Tus-Resumable": {"1.0.0"}, header: {strconv.Itoa(value)},
	}
	if body != "" {
		request.Header.Set("Content-Type", "application/offset+octet-stream")
	}
	status, answer := s.exchange(s.world.http, request)
	if status >= http.StatusMultipleChoices {
		s.Fatalf("%s %s: got %d %s, want a success", method, path, status, answer)
	}
	return string(answer)
}

func (s *study) importOpus() string {
	return s.asOperator("opus", "import", s.opus.Folder, "--settings", s.opus.Settings, "--zone", "Europe/Paris", "-o", "json")
}

func (s *study) importedJob(label string) string {
	s.Helper()
	var list []userapi.Summary
	s.must(json.Unmarshal([]byte(s.asOperator("job", "ls", "--owner", "*", "--label", label, "-o", "json")), &list))
	if len(list) != 1 {
		s.Fatalf("got the jobs %+v, want one with the label %s", list, label)
	}
	return list[0].ID
}

// runScript runs study.py with the wheel that was fetched last.
func (s *study) runScript(word string) string {
	s.Helper()
	script, err := filepath.Abs("testdata/release/study.py")
	s.must(err)
	out, err := s.execute("", "env", "PYTHONPATH="+s.wheel, "CONSORT_TOKEN="+s.adaToken, testenv.Python(s), script, s.wheel, word)
	s.must(err)
	return out
}

// wantSameJobs checks that keys and REUSE find the jobs of the release.
func (s *study) wantSameJobs() {
	s.Helper()
	if got := s.submitFolders("--key", folderKey); got != s.folders {
		s.Errorf("the idempotency key gave the job %s, want %s", got, s.folders)
	}
	if got := s.job(s.submitFolders("--reuse")).ReusedFrom; got != s.folders {
		s.Errorf("REUSE found %q, want %s", got, s.folders)
	}
}

// continueSweeps submits the sweeps again. Only the rows that have failed get new jobs.
func (s *study) continueSweeps() {
	copied := s.wantRow("copies", "clear", uws.Completed)
	s.open("nights")
	s.submitSweeps()
	for name, answer := range map[string]string{"clear": "b\na\n", "cloudy": "cloudy\n", "long": "long\n"} {
		s.wantResult(s.wantRow("copies", name, uws.Completed), "passed\n"+answer)
		if job := s.wantRow("nights", name, uws.Completed); (job == s.rows[name]) == (name == "cloudy") {
			s.Errorf("row %s had the job %s, and has %s; want a new job only for the failed row", name, s.rows[name], job)
		}
	}
	if job := s.wantRow("copies", "clear", uws.Completed); job != copied {
		s.Errorf("the completed row of the second sweep has the job %s, want %s", job, copied)
	}
}

func (s *study) continueJobs() {
	s.finish(s.running)
	s.wantResult(s.chained, "passed\npassed\n")
	s.wantResult(s.behindLogin, "content of /token/cube")
	s.wantFile(s.inParts, "trace", "1\n2\n")

	s.tus(http.MethodPatch, s.upload, "Upload-Offset", len(uploaded)/2, uploaded[len(uploaded)/2:])
	s.wantResult(s.submitAt("local", "gate", "-f", "note=upload:"+filepath.Base(s.upload)), uploaded)

	s.wantResult(s.submitAt("local", "folders", "-p", "line=ls -F store.zarr >answer.txt",
		"-f", "store=consort:"+s.folders+"/changed"), "chunk.txt\nempty/\n")

	s.wantFile(s.submitAt("local", "analyse", "-f", "data=consort:"+s.stays+"/snapshots"), "count.txt", "10\n")
	s.must(s.checkJob(s.stays, `"stay":`))
	s.wantTransferByLink()
	s.wantFile(s.stays, "cube.dat", "voxel of 7 at 100\n")
	s.wantCounted(s.keyed)
}

func (s *study) addLink() {
	args := []string{"job", "share", s.stays, "--link", "-o", "json"}
	if !s.isBeforeThirdRelease() {
		args = append(args, "--transfers")
	}

	s.must(json.Unmarshal([]byte(s.asAda(args...)), &s.link))
}

// wantTransferByLink checks that the link of the release still has a result sent that nobody has fetched.
func (s *study) wantTransferByLink() {
	eventually(s, "the link gives the result that has stayed", func() error {
		var got string
		for _, result := range s.link.Results {
			request, err := http.NewRequest(http.MethodGet, result.URL, nil)
			s.must(err)
			_, body := s.exchange(s.world.http, request)
			got += string(body)
		}

		if !strings.Contains(got, "voxel of 7 at 100") {
			return fmt.Errorf("the results of %+v are %.1000q", s.link, got)
		}
		return nil
	})
}

// continueImport checks the links of OPUS, and that another import adds nothing.
func (s *study) continueImport() {
	s.opus.CheckLinks(s, s.url+"/opus", opustest.IsOwner)
	var report move.Summary
	s.must(json.Unmarshal([]byte(s.importOpus()), &report))
	if report.Jobs.Added+report.Users.Added+report.Versions.Added > 0 {
		s.Errorf("the second import reports %+v, want nothing added", report)
	}
}

// publishNewExample follows "New versions of the examples" in docs/operators/upgrade.md.
func (s *study) publishNewExample() {
	s.wantExamples()
	s.asOperator("examples")
	s.asOperator("definition", "publish", "examples/periodogram")
	s.allow(s.site, "periodogram")
	if got := s.job(s.submitPeriodogram("--wait")).DefinitionVersion; got == s.job(s.keyed).DefinitionVersion {
		s.Errorf("a new job has the version %s of the release, want a newer one", got)
	}
	if got := s.submitPeriodogram("--key", idempotencyKey); got != s.keyed {
		s.Errorf("the idempotency key gave the job %s, want %s", got, s.keyed)
	}
}
