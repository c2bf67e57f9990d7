package main

import (
	"encoding/json"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"consort/agent/agenttest"
	"consort/agent/doctor"
	"consort/agent/status"
	"consort/shared/testenv"
)

// runCommandLine runs the program and returns its standard output and exit status.
func runCommandLine(t *testing.T, program string, args ...string) (output string, exit int) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), program, args...)
	var messages strings.Builder
	cmd.Stderr = &messages
	out, err := cmd.Output()
	var failed *exec.ExitError
	if err != nil && !errors.As(err, &failed) {
		t.Fatalf("%v: %v", args, err)
	}
	if err != nil {
		t.Logf("%v: %s", args, messages.String())
	}
	return string(out), cmd.ProcessState.ExitCode()
}

// TestAdministrator uses the commands of an administrator next to a running agent.
func TestAdministrator(t *testing.T) {
	testenv.Slow(t)
	program := testenv.Build{}.Programs(t).Agent
	c := agenttest.New(t)
	config := enrolSite(t, program, c.URL)
	examineSite(t, program, config)

	p := startAgent(t, program, config, "")
	lease, _ := c.CountingLease("while [ ! -e stop ]; do sleep 0.1; done; " + agenttest.Hello)
	lease.Owner = "ada"
	ref := c.Queue(lease)
	c.Wait(ref, "executing", func(j agenttest.Job) bool { return j.Phase == "EXECUTING" })

	current := func() *status.Status {
		t.Helper()
		out, exit := runCommandLine(t, program, "status", "--config", config, "-o", "json")
		s := &status.Status{}
		if err := json.Unmarshal([]byte(out), s); exit != 0 || err != nil {
			t.Fatalf("status: %d %v %s", exit, err, out)
		}
		return s
	}
	testenv.WaitFor(t, "the job is in the status", func() bool {
		s := current()
		return s.Running && !s.LastContact.IsZero() && len(s.Jobs) == 1 && s.Jobs[0].Stage == "running"
	})
	if j := current().Jobs[0]; j.Job != lease.Job || j.Owner != "ada" || j.Definition != "code" || j.BatchID == "" {
		t.Errorf("the job is shown as %+v", j)
	}
	if out, _ := runCommandLine(t, program, "status", "--config", config); !strings.Contains(out, lease.Job) ||
		!strings.Contains(out, "new jobs      yes") {
		t.Errorf("status: %s", out)
	}

	examineSite(t, program, config) // also while the agent runs
	checkDrain(t, program, config, c)
	p.stop()
	if s := current(); s.Running || len(s.Jobs) != 1 {
		t.Errorf("after the end of the agent: %+v", s)
	}
	stopJob(t, config, lease.Job)
}

// stopJob ends the code of a job that waits for a file.
func stopJob(t *testing.T, config, job string) {
	t.Helper()
	folder := filepath.Join(filepath.Dir(config), "state", "attempts", job+"-1")
	if err := os.WriteFile(filepath.Join(folder, "work", "stop"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	testenv.WaitFor(t, "the code has ended", func() bool {
		_, err := os.Stat(filepath.Join(folder, "meta", "exit"))
		return err == nil
	})
}

// examineSite runs the doctor. Only the sandbox may have problems, because it does not work everywhere.
func examineSite(t *testing.T, program, config string) {
	t.Helper()
	out, exit := runCommandLine(t, program, "doctor", "--config", config, "-o", "json")
	var results []doctor.Result
	if err := json.Unmarshal([]byte(out), &results); err != nil {
		t.Fatalf("doctor: %v: %s", err, out)
	}
	found, problems := map[string]bool{}, 0
	for _, r := range results {
		found[r.Check] = true
		if r.OK {
			continue
		}
		problems++
		if r.Check != "sandbox" && r.Check != "protection" || r.Fix == "" {
			t.Errorf("doctor: %+v", r)
		}
	}
	if (problems > 0) != (exit == 1) {
		t.Errorf("%d problems and exit status %d", problems, exit)
	}
	for _, check := range []string{"name service", "proxy", "HTTPS", "clock", "site key", "SFTP", "policy",
		"disk of state", "trial job", "work folder", "reads of scripts"} {
		if !found[check] {
			t.Errorf("the doctor did not check: %s", check)
		}
	}
}

// checkDrain drains and resumes a site whose agent runs.
func checkDrain(t *testing.T, program, config string, c *agenttest.Coordinator) {
	t.Helper()
	last := func() (drained bool, problem string) {
		polls := c.Polls()
		return polls[len(polls)-1].Drain, polls[len(polls)-1].Problem
	}
	if out, exit := runCommandLine(t, program, "drain", "--config", config, "--reason", "new\ndisks"); exit != 0 {
		t.Fatalf("drain: %s", out)
	}
	testenv.WaitFor(t, "the coordinators know that the site is drained", func() bool {
		drained, problem := last()
		return drained && problem == "the administrator has drained the site: new disks"
	})
	if out, exit := runCommandLine(t, program, "resume", "--config", config); exit != 0 {
		t.Fatalf("resume: %s", out)
	}
	testenv.WaitFor(t, "the coordinators know that the site accepts jobs", func() bool {
		drained, _ := last()
		return !drained
	})
}

// TestDoctorFindsProblems checks the advice for problems that administrators have.
func TestDoctorFindsProblems(t *testing.T) {
	program := testenv.Build{}.Programs(t).Agent
	t.Setenv("PATH", t.TempDir()) // without the commands of a batch system
	out, exit := runCommandLine(t, program, "doctor", "--config", filepath.Join(t.TempDir(), "agent.toml"),
		"--server", "http://127.0.0.1:1")
	if exit != 1 || !strings.Contains(out, "problem  HTTPS") || !strings.Contains(out, "ok       trial job") {
		t.Errorf("before the enrolment, without a coordinator: %d %s", exit, out)
	}
}

// TestAllow allows a code, and runs it.
func TestAllow(t *testing.T) {
	program := testenv.Build{}.Programs(t).Agent
	c := agenttest.New(t)
	config := enrolSite(t, program, c.URL)
	policy := filepath.Join(filepath.Dir(config), "policy.toml")
	const empty = "format = 1\n"
	if err := os.WriteFile(policy, []byte(empty), 0o600); err != nil {
		t.Fatal(err)
	}

	if out, exit := runCommandLine(t, program, "allow", "code", "--config", config); exit != 1 ||
		!strings.Contains(out, "echo hello > answer.txt") {
		t.Errorf("without a confirmation: %d %s", exit, out)
	}
	if _, exit := runCommandLine(t, program, "allow", "nothing", "--config", config, "--yes"); exit != 1 {
		t.Errorf("an unknown definition: exit status %d", exit)
	}
	if text, _ := os.ReadFile(policy); string(text) != empty {
		t.Errorf("the policy was changed: %s", text)
	}

	out, exit := runCommandLine(t, program, "allow", "code", "--config", config, "--yes", "--max-memory", "1 GiB")
	if exit != 0 {
		t.Fatalf("allow: %s", out)
	}
	p := startAgent(t, program, config, "")
	ref := c.Queue(c.Lease(agenttest.Code(agenttest.Hello)))
	c.WaitPhase(ref, "COMPLETED")
	p.stop()
}

// TestAllowForOwner checks the advice if the policy belongs to another account.
func TestAllowForOwner(t *testing.T) {
	program := testenv.Build{}.Programs(t).CopyTo(t, t.TempDir()).Agent
	config := enrolSite(t, program, agenttest.New(t).URL)
	policy := filepath.Join(t.TempDir(), "policy.toml")
	text, err := os.ReadFile(config)
	if err != nil {
		t.Fatal(err)
	}
	text = regexp.MustCompile(`(?m)^policy = .*$`).ReplaceAll(text, []byte("policy = '"+policy+"'"))
	if err := errors.Join(os.WriteFile(config, text, 0o600), os.WriteFile(policy, []byte("format = 1\n"), 0o444),
		os.Chmod(filepath.Dir(policy), 0o555)); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.Chmod(filepath.Dir(policy), 0o700) }) // or only root could remove the policy

	cmd := exec.CommandContext(t.Context(), program, "allow", "code", "--config", config, "--yes")
	if os.Getuid() == 0 { // root may change every file
		const other = 65534
		cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: other, Gid: other}}
		for _, path := range []string{filepath.Dir(config), config, filepath.Join(filepath.Dir(config), "agent.key")} {
			if err := os.Chown(path, other, other); err != nil {
				t.Fatal(err)
			}
		}
		for dir := filepath.Dir(program); dir != os.TempDir(); dir = filepath.Dir(dir) {
			if err := os.Chmod(dir, 0o755); err != nil {
				t.Fatal(err)
			}
		}
	}
	out, err := cmd.Output()
	if err == nil || !strings.Contains(string(out), "sudo tee -a "+policy+" <<'END'\n\n[[allow]]\n") {
		t.Errorf("%v: %s", err, out)
	}
}

func TestAllowNextToRestrictedData(t *testing.T) {
	program := testenv.Build{}.Programs(t).Agent
	config := enrolSite(t, program, agenttest.New(t).URL)
	const text = "format = 1\n[[data]]\nurl = 'https://a.example/'\npath = '/data/hess'\ndefinitions = ['code']\n"
	if err := os.WriteFile(filepath.Join(filepath.Dir(config), "policy.toml"), []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}

	out, exit := runCommandLine(t, program, "allow", "code", "--config", config, "--yes", "--no-sandbox")
	if exit != 1 || out != "" {
		t.Errorf("with --no-sandbox: got status %d, want a refusal before the review:\n%s", exit, out)
	}

	saved := filepath.Join(t.TempDir(), "files")
	out, exit = runCommandLine(t, program, "allow", "code", "--config", config, "--yes", "--files", saved)
	if exit != 0 || !strings.Contains(out, "sandbox = true") || !strings.Contains(out, "the restricted data in /data/hess") {
		t.Errorf("got status %d, want a rule with the sandbox, and what the code gets:\n%s", exit, out)
	}
	if _, err := os.Stat(filepath.Join(saved, "run.sh")); err != nil {
		t.Errorf("--files has not saved the script: %v", err)
	}
}
