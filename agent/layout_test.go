package agent

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"consort/agent/agenttest"
	"consort/agent/journal"
)

// enrolCluster enrols a site with Slurm, and returns its configuration.
func enrolCluster(t *testing.T) Config {
	t.Helper()
	done, err := Enrol(t.Context(), EnrolConfig{
		Server: agenttest.New(t).URL, Token: agenttest.Token, Dir: t.TempDir(), Batch: Batch{System: systemSlurm},
	})
	if err != nil {
		t.Fatal(err)
	}
	cfg, err := LoadConfig(done.ConfigFile)
	if err != nil {
		t.Fatal(err)
	}
	return cfg
}

func TestEnrolmentWritesAbsolutePaths(t *testing.T) {
	cfg := enrolCluster(t)
	text, _ := os.ReadFile(cfg.File)
	for _, path := range []string{cfg.KeyFile, cfg.Policy, cfg.State, cfg.Work} {
		if !strings.Contains(string(text), " = '"+path+"'") {
			t.Errorf("agent.toml lacks %s:\n%s", path, text)
		}
	}
}

// TestMove moves a site with the relative paths that the first release wrote.
func TestMove(t *testing.T) {
	cfg, dir := enrolCluster(t), filepath.Join(t.TempDir(), "it's mine")
	old := filepath.Dir(cfg.File)
	text, _ := os.ReadFile(cfg.File)
	for path, text := range map[string]string{
		cfg.File: "# my comment\n" + strings.ReplaceAll(string(text), old+"/", ""), old + "/pins.toml": "",
	} {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}

	key, toWork := filepath.Join(t.TempDir(), "key"), filepath.Join(t.TempDir(), "link")
	err := errors.Join(os.Rename(cfg.KeyFile, key), os.Symlink(key, cfg.KeyFile), os.Symlink(cfg.Work, toWork))
	if err != nil {
		t.Fatal(err)
	}

	running, err := journal.Open(journal.Config{Dir: cfg.State + "/journal", Cluster: cfg.Cluster, Site: cfg.Site})
	if err != nil {
		t.Fatal(err)
	}
	refuses := func(target, want string) {
		t.Helper()
		if _, err := Move(cfg, target); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("move to %s: got %v, want %q", target, err, want)
		}
	}
	refuses(dir, "stop the agent")
	running.Close()
	refuses(old, "not empty")
	refuses(toWork+"/x", "work directory")

	moved, err := Move(cfg, dir)
	if err != nil {
		t.Fatal(err)
	}
	got, err := LoadConfig(moved.ConfigFile)
	if err != nil || got.Work != cfg.Work || got.State != dir+"/state" || got.Policy != dir+"/policy.toml" {
		t.Fatalf("got %+v, %v; want the old work folder, and all else in %s", got, err, dir)
	}
	if _, err := got.LoadKey(); err != nil {
		t.Error(err)
	}
	for _, name := range []string{"pins.toml", "state/journal/FORMAT", "consort-agent"} {
		if _, err := os.Stat(filepath.Join(dir, name)); err != nil {
			t.Error(err)
		}
	}
	if text, _ := os.ReadFile(moved.ConfigFile); !strings.HasPrefix(string(text), "# my comment\n") {
		t.Errorf("the comment is lost:\n%s", text)
	}
	if _, err := os.Stat(key); err == nil {
		t.Errorf("the key is still in %s, where a link led", key)
	}
	if left, _ := filepath.Glob(old + "/*"); len(left) != 1 || left[0] != cfg.Work {
		t.Errorf("the old folder has %v, want only the work folder", left)
	}
}

func TestPrivateFolder(t *testing.T) {
	disk := t.TempDir()
	if dir, _ := privateFolder([]string{disk, "/dev/shm", disk + "/missing"}, disk); dir != "" {
		t.Errorf("got %s, want neither the disk of the work folder nor a folder in memory", dir)
	}
	dir, needsRoot := privateFolder([]string{disk}, "/dev/shm")
	if want := isDisk(disk); (filepath.Dir(dir) == disk) != want || needsRoot {
		t.Errorf("got %q, needs root %v; want a folder in %s: %v", dir, needsRoot, disk, want)
	}
}

// TestTrialKnowsBetter: a file system can be exported in part, which only a trial job shows.
func TestTrialKnowsBetter(t *testing.T) {
	cfg := enrolCluster(t)
	if got, want := cfg.ClusterExposure(), (Exposure{true, true}); got != want {
		t.Errorf("on the disk of the work folder: got %+v, want %+v", got, want)
	}
	if err := os.MkdirAll(cfg.State, 0o700); err != nil {
		t.Fatal(err)
	}
	if err := cfg.StoreExposure(Exposure{}); err != nil || cfg.ClusterExposure() != (Exposure{}) {
		t.Errorf("after a trial job: got %+v, %v; want a protected site", cfg.ClusterExposure(), err)
	}
	if cfg.Policy = cfg.File; !cfg.ClusterExposure().ChangesPolicy {
		t.Error("the trial job still counts for a policy in another place")
	}
}
