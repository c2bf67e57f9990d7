package agent

import (
	"bytes"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"consort/agent/agenttest"
	"consort/shared/testenv"
)

// TestJobsCannotReachTheAgent: a job cannot access the agent's key, policy and journal, nor another attempt.
func TestJobsCannotReachTheAgent(t *testing.T) {
	testenv.Need(t, "bwrap")
	w := newWorld(t)
	w.start()
	lease := w.c.Lease(agenttest.Code(fmt.Sprintf(`cd %q
cat agent.key || cat /proc/%d/cwd/agent.key; echo x >>policy.toml; echo x >pins.toml
ls -A state state/attempts
cd - >/dev/null; echo fine >answer.txt`, w.dir, os.Getpid())))
	j := w.c.WaitPhase(w.c.Queue(lease), "COMPLETED")
	if got, want := string(j.Logs["stdout"]), "state:\nattempts\n\nstate/attempts:\n"+lease.Job+"-1\n"; got != want {
		t.Errorf("it saw %q: %s", got, j.Logs["stderr"])
	}
	if text, err := os.ReadFile(w.cfg.Policy); err != nil || string(text) != agenttest.AllowCode {
		t.Errorf("the policy is %q, %v", text, err)
	}
}

func TestJobsCannotChangeDataAndSoftware(t *testing.T) {
	testenv.Need(t, "bwrap")
	w, data, conda := newWorld(t), t.TempDir(), t.TempDir()
	more := fmt.Sprintf("[[data]]\nurl = 'https://a.example/'\npath = %q\n[software.a]\nconda = %q\n", data, conda)
	if err := os.WriteFile(w.cfg.Policy, []byte(agenttest.AllowCode+more), 0o600); err != nil {
		t.Fatal(err)
	}
	w.start()
	lease := w.c.Lease(agenttest.Code(fmt.Sprintf("touch %q/a %q/a; echo fine >answer.txt", data, conda)))
	if got := string(w.c.WaitPhase(w.c.Queue(lease), "COMPLETED").Logs["stderr"]); strings.Count(got, "Read-only") != 2 {
		t.Error(got)
	}
}

func TestTrialInSandbox(t *testing.T) {
	testenv.Need(t, "bwrap")
	check := NewBatchCheck(newWorld(t).cfg)
	if out, err := check.Run(t.Context(), Trial{Command: []string{"echo", "a"}}); out != "a\n" || err != nil {
		t.Errorf("%q, %v", out, err)
	}
}

// TestWarnsWithoutSandbox: the agent logs at its start what a job can do.
func TestWarnsWithoutSandbox(t *testing.T) {
	w := newWorld(t)
	var log bytes.Buffer
	w.cfg.Batch.Sandbox, w.cfg.Logger = SandboxNone, slog.New(slog.NewTextHandler(&log, nil))
	w.start()() // the log is read when the agent has stopped
	for _, want := range []string{"level=WARN", "can read the site's key", filepath.Join(w.dir, "agent.key"),
		"change the policy", "install bubblewrap"} {
		if !strings.Contains(log.String(), want) {
			t.Errorf("the log lacks %q: %s", want, log.String())
		}
	}
}

// TestWarnsOfSharedFiles: compute nodes mount the file system of the work folder, and jobs there have no sandbox.
func TestWarnsOfSharedFiles(t *testing.T) {
	shared, err := os.MkdirTemp("/dev/shm", "agent-") // not on the disk of this program
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(shared)
	own := t.TempDir()

	for _, c := range []struct{ name, key, policy, want string }{
		{"all shared", shared, shared, "can read the site's key " + shared + "/agent.key and change the policy " + shared},
		{"own disk", own, own, ""},
		{"key shared", shared, own, "can read the site's key " + shared + "/agent.key; "},
		{"policy shared", own, shared, "can change the policy " + shared + "/policy.toml; "},
	} {
		cfg := Config{Work: shared, KeyFile: filepath.Join(c.key, "agent.key"), Policy: filepath.Join(c.policy, "policy.toml")}
		for _, path := range []string{cfg.KeyFile, cfg.Policy} {
			if err := os.WriteFile(path, nil, 0o600); err != nil {
				t.Fatal(err)
			}
		}
		got := sharedFilesWarning(cfg)
		if (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
			t.Errorf("%s: %q, want %q", c.name, got, c.want)
		}
	}
}

// TestWarnsOfKeyInHomeFolder: even a sandbox cannot protect a key in every folder.
func TestWarnsOfKeyInHomeFolder(t *testing.T) {
	testenv.Need(t, "bwrap")
	w := newWorld(t)
	t.Setenv("HOME", w.dir)
	var log bytes.Buffer
	w.cfg.Logger = slog.New(slog.NewTextHandler(&log, nil))
	w.start()()
	if want := w.cfg.KeyFile + " is replaced, running jobs can read"; !strings.Contains(log.String(), want) {
		t.Errorf("the log lacks %q: %s", want, log.String())
	}
}

// TestWarnsOfOldJobs: a job that started without a sandbox can read the key, even if the agent has a sandbox now.
func TestWarnsOfOldJobs(t *testing.T) {
	testenv.Need(t, "bwrap")
	w := newWorld(t)
	w.cfg.Batch.Sandbox = SandboxNone
	stop := w.start()
	ref := w.c.Queue(w.c.Lease(agenttest.Code("sleep 600")))
	w.c.Wait(ref, "running", func(j agenttest.Job) bool { return j.Phase == "EXECUTING" })
	stop()

	var log bytes.Buffer
	w.cfg.Batch.Sandbox, w.cfg.Logger = SandboxAuto, slog.New(slog.NewTextHandler(&log, nil))
	stop = w.start()
	w.c.Change(ref, func(j *agenttest.Job) { j.Phase = "ABORTED" })
	w.waitClean(ref)
	stop()
	if want := "started without a sandbox"; !strings.Contains(log.String(), want) {
		t.Errorf("the log lacks %q: %s", want, log.String())
	}
}

// TestLinksAreNotFollowed: the agent has no sandbox. It does not follow links with which a code replaced its folders.
func TestLinksAreNotFollowed(t *testing.T) {
	for name, script := range map[string]string{
		"outputs":  "mv ../work ../old; ln -s %q ../work",
		"logs":     "mv ../meta ../old; ln -s %q ../meta; echo fine >answer.txt",
		"manifest": "echo fine >answer.txt; ln -s %q/victim ../own/manifest.json || ln -s %[1]q/victim ../meta/manifest.json",
	} {
		for _, sandbox := range []string{SandboxAuto, SandboxNone} {
			t.Run(name+"/"+sandbox, func(t *testing.T) {
				w := newWorld(t)
				w.cfg.Batch.Sandbox = sandbox
				// As agent.key, with an output of that name.
				for _, f := range []string{"answer.txt", "stdout", "stderr", "victim"} {
					if err := os.WriteFile(filepath.Join(w.dir, f), []byte("ours"), 0o600); err != nil {
						t.Fatal(err)
					}
				}
				w.start()
				ref := w.c.Queue(w.c.Lease(agenttest.Code(fmt.Sprintf(script, w.dir))))
				j := w.c.Wait(ref, "over", func(j agenttest.Job) bool { return j.Phase == "COMPLETED" || j.Phase == "ERROR" })
				if string(j.Logs["stdout"]) == "ours" || string(j.Logs["stderr"]) == "ours" {
					t.Error("a file of the agent became a log")
				}
				if len(j.Parts[0]) > 0 && string(w.c.Output(ref, "answer.txt")) == "ours" {
					t.Error("a file of the agent became an output")
				}
				if text, err := os.ReadFile(filepath.Join(w.dir, "victim")); err != nil || string(text) != "ours" {
					t.Errorf("a file of the agent was overwritten: %q, %v", text, err)
				}
			})
		}
	}
}

// TestWorkFolderIsHidden: jobs cannot see other attempts, even if the work folder is not in state.
func TestWorkFolderIsHidden(t *testing.T) {
	testenv.Need(t, "bwrap")
	w := newWorld(t)
	w.cfg.Work = filepath.Join(t.TempDir(), "work")
	w.start()
	lease := w.c.Lease(agenttest.Code(fmt.Sprintf("ls -A %q; echo fine >answer.txt", w.cfg.Work)))
	j := w.c.WaitPhase(w.c.Queue(lease), "COMPLETED")
	if got, want := string(j.Logs["stdout"]), lease.Job+"-1\n"; got != want {
		t.Errorf("it saw %q, want its own folder alone", got)
	}
}
