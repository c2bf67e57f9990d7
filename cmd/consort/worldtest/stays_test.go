package worldtest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"consort/agent"
	"consort/agent/policy"
	"consort/shared/config"
	"consort/shared/userapi"
	"consort/shared/uws"
)

// stayWorld has the sites "keeps" and "also", which keep results, and "brief", which keeps them for a second.
type stayWorld struct {
	*user
	stops map[string]func()
}

func newStayWorld(t *testing.T) *stayWorld {
	w := &stayWorld{user: newInProcess(t).userIn(t), stops: map[string]func(){}}
	for _, name := range []string{"simulate", "analyse"} {
		w.publishFrom(os.DirFS("testdata/stays"), name)
	}
	for name, keep := range map[string]time.Duration{"keeps": 0, "also": 0, "brief": time.Second} {
		invitation, err := w.client.AddSite(t.Context(), userapi.AddSite{Name: name})
		if err != nil {
			t.Fatal(err)
		}
		done, err := agent.Enrol(t.Context(), agent.EnrolConfig{Server: w.url, Token: invitation.Token, Version: "test",
			Dir: filepath.Join(w.dir, name), Work: filepath.Join(w.dir, name+"-work"), Batch: agent.Batch{Slots: slots, Cores: slots}})
		if err != nil {
			t.Fatal(err)
		}
		p := &policy.Policy{Format: policy.Format, Stay: &policy.Stay{MaxSize: config.MiB, Keep: config.Duration(keep)}}
		for _, code := range []string{"simulate", "analyse"} {
			p.Allow = append(p.Allow, policy.Rule{Definition: code, Versions: []string{policy.AnyVersion}})
		}
		writePolicy(t, done.PolicyFile, p)
		w.startSite(name)
		t.Cleanup(func() { w.stops[name]() })
	}
	return w
}

func (w *stayWorld) startSite(name string) {
	cfg, err := agent.LoadConfig(filepath.Join(w.dir, name, "agent.toml"))
	if err != nil {
		w.Fatal(err)
	}
	cfg.Version, cfg.Logger = "test", slog.New(slog.NewTextHandler(w.Output(), &slog.HandlerOptions{Level: slog.LevelWarn}))
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		if err := agent.Run(ctx, cfg); err != nil {
			w.Errorf("agent of %s: %v", name, err)
		}
	}()
	w.stops[name] = func() { cancel(); <-ended }
}

func (w *stayWorld) in(t *testing.T) *stayWorld { return &stayWorld{w.userIn(t), w.stops} }

func (w *stayWorld) simulate(site string, seed int, more ...string) userapi.Ref {
	w.Helper()
	ref := w.run("simulate", append(more, "seed", fmt.Sprint(seed), "RUNSITE", site)...)
	w.wait(ref, uws.Completed)
	return ref
}

func resultOf(job userapi.Ref, result string) string { return "consort:" + job.ID + "/" + result }

// wantCount checks where a job of analyse has run, and how many lines it has got.
func (w *stayWorld) wantCount(job userapi.Ref, site string, lines int) {
	w.Helper()
	w.wait(job, uws.Completed)
	attempts := w.job(job).Attempts
	got := strings.TrimSpace(w.readResults(job)["count"])
	if len(attempts) != 1 || site != "" && attempts[0].Site != site || got != fmt.Sprint(lines) {
		w.Errorf("the job counted %s lines in the attempts %+v; want %d in one at %q", got, attempts, lines, site)
	}
}

func (w *stayWorld) stayOf(job userapi.Ref, result string) *userapi.Stay {
	w.Helper()
	for _, r := range w.job(job).Results {
		if r.ID == result {
			return r.Stay
		}
	}
	w.Fatalf("job %s has no result %s", job.ID, result)
	return nil
}

func (w *stayWorld) awaitState(job userapi.Ref, result, want string) {
	w.Helper()
	eventually(w, "the result is "+want, func() error {
		if s := w.stayOf(job, result); s == nil || s.State != want {
			return fmt.Errorf("it is %+v", s)
		}
		return nil
	})
}

// keptFiles returns the files of a result at its site.
func (w *stayWorld) keptFiles(site string, job userapi.Ref, result string) []string {
	files, _ := filepath.Glob(filepath.Join(w.dir, site+"-work", "stay", job.ID+".1."+result, "[0-9a-f][0-9a-f]*"))
	return files
}

func (w *stayWorld) awaitRemoved(site string, job userapi.Ref, result string) {
	w.Helper()
	eventually(w, "the site has deleted its copy", func() error {
		if files := w.keptFiles(site, job, result); len(files) > 0 {
			return fmt.Errorf("it has %q", files)
		}
		return nil
	})
}

// coordinatorHas reports whether a text is in any file of the coordinator.
func (w *stayWorld) coordinatorHas(text string) (found bool) {
	err := filepath.WalkDir(filepath.Join(w.dir, "coordinator"), func(path string, d fs.DirEntry, err error) error {
		if err == nil && d.Type().IsRegular() {
			var data []byte
			data, err = os.ReadFile(path)
			found = found || bytes.Contains(data, []byte(text))
		}
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		return err
	})
	if err != nil {
		w.Fatal(err)
	}
	return found
}

// consort runs a command that must succeed, and returns its output.
func (w *stayWorld) consort(args ...string) string {
	w.Helper()
	out, _ := w.cli(0, args...)
	return out
}

func (u *user) wantIn(got, want string) {
	u.Helper()
	if !strings.Contains(got, want) {
		u.Errorf("%q is not in:\n%s", want, got)
	}
}

func TestResultsThatStay(t *testing.T) {
	t.Parallel()
	all := newStayWorld(t)

	t.Run("a chain sends no byte", func(t *testing.T) {
		w := all.in(t)
		first := w.run("simulate", "seed", "1", "RUNSITE", "keeps")
		second := w.run("analyse", "data", resultOf(first, "cube"), "data", resultOf(first, "snapshots"))
		w.wantCount(second, "keeps", 110)
		w.wantCount(w.run("analyse", "data", resultOf(first, "snapshots/snapshots/b")), "keeps", 4)

		s := w.stayOf(first, "cube")
		if left := time.Until(s.Until); s.Site != "keeps" || s.State != userapi.StayKept || left < 29*24*time.Hour {
			t.Errorf("the result is %+v, want it at keeps for 30 days", s)
		}
		w.wantIn(w.mustGet("/jobs/"+first.ID), "has one copy, at the site keeps, until ")
		w.wantIn(w.consort("job", "results", "ls", first.ID), "has one copy, at the site keeps, until ")
		for _, job := range []userapi.Ref{first, second} {
			w.readProvenance(job)
			if report, err := w.client.Verify(t.Context(), job.ID); err != nil || !report.OK {
				t.Errorf("verify: %+v, %v", report, err)
			}
		}
		w.consort("cluster", "backup", filepath.Join(t.TempDir(), "backup"))
		if w.coordinatorHas("voxel of 1 at") || w.coordinatorHas("particle of 1 at") {
			t.Error("the coordinator has bytes of a result that stays")
		}

		if err := w.client.Delete(t.Context(), first); err != nil {
			t.Fatal(err)
		}
		w.awaitRemoved("keeps", first, "cube")
		w.awaitRemoved("keeps", first, "snapshots")
	})

	t.Run("a sweep is gathered", func(t *testing.T) {
		w := all.in(t)
		w.consort("sweep", "submit", "simulate", "--name", "grid", "--each", "seed=21,22,23", "--site", "keeps")
		w.wantCount(w.run("analyse", "data", "sweep:grid/cube", "data", "sweep:grid/snapshots"), "keeps", 330)
		if w.coordinatorHas("voxel of 21 at") {
			t.Error("the coordinator has bytes of a result that stays")
		}
		w.consort("sweep", "results", "get", "grid", "-d", t.TempDir())
		w.wantCount(w.run("analyse", "data", "sweep:grid/cube", "RUNSITE", "also"), "also", 300)
	})

	t.Run("a download waits for a site that was stopped", func(t *testing.T) {
		w := all.in(t)
		job := w.simulate("keeps", 3)
		w.stops["keeps"]()
		status, body := w.get(jobPath(job, "/results/cube"))
		if w.wantIn(string(body), "is on its way from the site keeps"); status != http.StatusServiceUnavailable {
			t.Errorf("status %d, want 503", status)
		}
		w.awaitState(job, "cube", userapi.CodeOnItsWay)
		all.startSite("keeps")

		w.consort("job", "results", "get", job.ID, "-d", t.TempDir())
		if got := w.readResults(job); !strings.HasSuffix(got["cube"], "voxel of 3 at 100\n") || len(got) != 5 {
			t.Errorf("the results are %q", got)
		}
		if s := w.stayOf(job, "cube"); s != nil || !w.coordinatorHas("voxel of 3 at") {
			t.Errorf("after its download, the result is %+v", s)
		}
		w.awaitRemoved("keeps", job, "cube")
	})

	t.Run("jobs that run elsewhere", func(t *testing.T) {
		w := all.in(t)
		here, there := w.simulate("keeps", 4), w.simulate("also", 5)
		w.wantCount(w.run("analyse", "data", resultOf(here, "snapshots"), "RUNSITE", "also"), "also", 10)
		if w.stayOf(here, "cube") == nil {
			t.Error("a result was sent that no job needed")
		}
		w.wantCount(w.run("analyse", "data", resultOf(here, "cube"), "data", resultOf(there, "cube")), "", 200)
	})

	t.Run("lost files", func(t *testing.T) {
		w := all.in(t)
		job := w.simulate("keeps", 6)
		cube := w.keptFiles("keeps", job, "cube")[0]
		data, err := os.ReadFile(cube)
		if err := errors.Join(err, os.WriteFile(cube, bytes.ToUpper(data), 0o600),
			os.Remove(w.keptFiles("keeps", job, "snapshots")[0])); err != nil {
			t.Fatal(err)
		}

		held := w.run("analyse", "data", resultOf(job, "cube"))
		w.waitForPhase(held, uws.Held)
		w.wantIn(w.job(held).Reason, "result cube of job "+job.ID+" is lost: the site keeps had the only copy")
		w.awaitState(job, "cube", userapi.StayLost)
		for _, path := range []string{jobPath(job, "/results/cube"), "/api/v1/jobs/" + job.ID + "/results/snapshots/tar",
			"/jobs/" + job.ID + "/results.zip", jobPath(held, "/parameters/data")} {
			if status, body := w.get(path); status != http.StatusGone || !bytes.Contains(body, []byte("is lost")) {
				t.Errorf("%s: %d %s; want 410 and the word lost", path, status, body)
			}
		}
		dir := t.TempDir()
		_, messages := w.cli(1, "job", "results", "get", job.ID, "-d", dir)
		if files, _ := os.ReadDir(dir); len(files) != 1 || files[0].Name() != "summary.txt" {
			t.Errorf("the folder has %v, want the one result that is not lost", files)
		}
		w.wantIn(messages, "result cube of job "+job.ID+" is lost")
		_, refusal := w.tryPost("/rest/analyse", "data", resultOf(job, "cube"))
		w.wantIn(refusal, "is lost")
	})

	t.Run("a site without its folder", func(t *testing.T) {
		w := all.in(t)
		job, dir := w.simulate("also", 7), filepath.Join(w.dir, "also-work", "stay")
		for _, step := range [][3]string{{dir, dir + ".away", userapi.StayLost}, {dir + ".away", dir, userapi.StayKept}} {
			w.stops["also"]()
			if err := os.Rename(step[0], step[1]); err != nil {
				t.Fatal(err)
			}
			all.startSite("also")
			w.awaitState(job, "cube", step[2])
		}
	})

	t.Run("without room it is sent", func(t *testing.T) {
		w := all.in(t)
		job := w.simulate("keeps", 8, "lines", "100000")
		w.wantIn(strings.Join(w.job(job).Notes, "\n"), "output cube was uploaded instead of being kept at the site: the site has only")
		if w.stayOf(job, "cube") != nil || w.stayOf(job, "snapshots") == nil || !w.coordinatorHas("voxel of 8 at") {
			t.Errorf("the results are %+v, want only cube sent", w.job(job).Results)
		}
	})

	t.Run("expiry", func(t *testing.T) {
		w := all.in(t)
		w.stops["brief"]()
		job := w.run("simulate", "seed", "9", "RUNSITE", "brief")
		needs := w.run("analyse", "data", resultOf(job, "cube"), "RUNSITE", "here") // which cannot run it
		all.startSite("brief")
		w.wait(job, uws.Completed)
		eventually(w, "the time of the results is over", func() error {
			if until := w.stayOf(job, "snapshots").Until; time.Now().Before(until) {
				return fmt.Errorf("they stay until %v", until)
			}
			return nil
		})
		w.stops["brief"]() // a start compares at once
		all.startSite("brief")

		w.awaitState(job, "snapshots", userapi.StayExpired)
		w.awaitRemoved("brief", job, "snapshots")
		w.awaitRemoved("brief", job, "cube")
		if s := w.stayOf(job, "cube"); s != nil {
			t.Errorf("a result that job %s needs is %+v, want it sent", needs.ID, s)
		}
	})
}
