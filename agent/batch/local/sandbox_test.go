package local

import (
	"errors"
	"fmt"
	"maps"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"testing/fstest"

	"consort/agent/batch"
	"consort/agent/batch/batchtest"
	"consort/agent/sandbox"
	"consort/shared/testenv"
)

// sandboxed makes newFixture run its jobs in a sandbox.
var sandboxed bool

// confinement is that of the jobs of submit.
var confinement batch.Confinement

// newSandbox makes a sandbox for jobs below state, and the folder of an agent with a key and a policy.
func newSandbox(t *testing.T, state string) (box *sandbox.Sandbox, agent string) {
	t.Helper()
	testenv.Need(t, "bwrap")
	agent = filepath.Join(t.TempDir(), "above", "agent")
	if err := os.MkdirAll(agent, 0o700); err != nil {
		t.Fatal(err)
	}
	files := []string{filepath.Join(agent, "agent.key"), filepath.Join(agent, "policy.toml"),
		filepath.Join(t.TempDir(), "program")}
	for _, f := range files {
		if err := os.WriteFile(f, []byte("ours\n"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Symlink(files[2], filepath.Join(agent, "program")); err != nil {
		t.Fatal(err)
	}
	box, err := sandbox.NewHere(t.Context(), sandbox.Config{Secrets: files[:2], ReadOnly: files[2:], Folders: []string{state}})
	if err == nil {
		return box, agent
	}
	if exec.Command("bwrap", "--unshare-user", "--dev-bind", "/", "/", "true").Run() == nil {
		t.Fatal(err)
	}
	testenv.Skip(t, err.Error())
	return nil, ""
}

// TestInSandbox runs the tests of signals, ends and restarts again with jobs in a sandbox.
func TestInSandbox(t *testing.T) {
	sandboxed = true
	defer func() { sandboxed, confinement = false, batch.ByDefault }()
	for name, test := range map[string]func(*testing.T){
		"Conformance": TestConformance, "WrapperKilled": TestWrapperKilled, "Strays": TestStrays,
		"CancelStopped": TestCancelStopped,
		"CleanEnd":      TestExitCodeAfterCancel, "Usage": TestUsage, "LimitGoesOnAfterRestart": TestRunLimitAfterRestart,
		"CancelGoesOnAfterRestart": TestCancelAfterRestart,
	} {
		for _, confinement = range []batch.Confinement{batch.ByDefault, batch.Inside} {
			if name != "Conformance" || confinement == batch.ByDefault { // it submits by itself
				t.Run(name+string(confinement), test)
			}
		}
	}
}

// TestSandboxHides: a job can neither read nor change the agent's files.
func TestSandboxHides(t *testing.T) {
	f := newFixture(t)
	other := batchtest.NewSpec(t, f.jobs, "exit 0")
	box, agent := newSandbox(t, f.jobs)
	f.cfg.Sandbox = box
	f.Restart(t)
	program, err := os.Readlink(filepath.Join(agent, "program"))
	if err != nil {
		t.Fatal(err)
	}
	scripts := map[string]string{
		"read the key":                 `cat "$A/agent.key"`,
		"read it by way of /proc":      fmt.Sprintf(`cat "/proc/%d/root$A/agent.key"`, os.Getpid()),
		"change the policy":            `echo x >>"$A/policy.toml"`,
		"replace the policy":           `echo x >new && mv -f new "$A/policy.toml"`,
		"replace the folder":           `mv "$A" "$A.old"`,
		"replace the folder above":     `mv "${A%/agent}" "${A%/agent}.old"`,
		"unmount":                      `umount "$A/agent.key" || umount -l "$J"`,
		"unmount in a namespace":       `unshare -Urm umount "$A/agent.key"`,
		"see another attempt":          `ls "$O"`,
		"leave something for later":    `touch ~root/x 2>/dev/null || touch "$HOME_OF_ACCOUNT/x"`,
		"link to the policy":           `ln "$A/policy.toml" linked && cat linked`,
		"change the program":           `echo x >>"$P"`,
		"replace the program":          `echo x >new && mv -f new "$P"`,
		"change the agent's notes":     `echo x >../own/attempt.json`,
		"replace the agent's notes":    `mv ../own ../old`,
		"write next to the attempt":    `echo x >../../file || echo x >"$J/file"`,
		"write after a change of mode": `chmod 700 "$J"; echo x >"$J/file"`,
		"reach the key by a mode":      `chmod 700 "$A"; cat "$A/agent.key"`,
	}
	for what, script := range maps.Clone(scripts) {
		scripts[what+" (inside)"] = script
	}
	scripts["signal the agent (inside)"] = fmt.Sprintf("kill -0 %d", os.Getpid())
	scripts["write to the machine (inside)"] = `touch "${A%/agent}/file"`
	for what, script := range scripts {
		t.Run(what, func(t *testing.T) {
			confinement := batch.ByDefault
			if strings.HasSuffix(what, "(inside)") {
				confinement = batch.Inside
			}
			home, err := os.UserHomeDir()
			if err != nil {
				t.Fatal(err)
			}
			set := fmt.Sprintf("A='%s' P='%s' J='%s' O='%s' HOME_OF_ACCOUNT='%s'\n", agent, program, f.jobs, other.Dir, home)
			spec := submit(t, f, func(s *batch.Spec) {
				s.Sandbox = confinement
				s.ReadOnlyDir = filepath.Join(filepath.Dir(s.WorkDir), "own")
				if err := os.MkdirAll(s.ReadOnlyDir, 0o700); err != nil {
					t.Fatal(err)
				}
			}, set+"("+script+") >../said 2>&1 && exit 3\necho x >file && mkdir ../more && [ -r /etc/passwd ]")
			if a := f.ended(t, spec.Name); !a.Succeeded() {
				said, _ := os.ReadFile(filepath.Join(spec.Dir, "said"))
				t.Errorf("%+v: %s", a, said)
			}
		})
	}
	for _, name := range []string{"agent.key", "policy.toml", "program"} {
		if text, err := os.ReadFile(filepath.Join(agent, name)); err != nil || string(text) != "ours\n" {
			t.Errorf("%s has %q, %v", name, text, err)
		}
	}
}

// TestSandboxDataFolders: a job can replace neither a data folder nor anything on the way to it.
func TestSandboxDataFolders(t *testing.T) {
	f := newFixture(t)
	box, agent := newSandbox(t, f.jobs)
	f.cfg.Sandbox = box
	f.Restart(t)
	top := filepath.Dir(filepath.Dir(agent)) // no mount for the data may uncover the agent's folder
	if err := errors.Join(
		os.MkdirAll(top+"/store/archive", 0o700), os.Mkdir(top+"/links", 0o700), os.MkdirAll(top+"/more/links", 0o700),
		os.Symlink("../more/links/second", top+"/links/first"), os.Symlink(top+"/store", top+"/more/links/second"),
		os.Symlink(top+"/store/archive", top+"/above/third"),
	); err != nil {
		t.Fatal(err)
	}
	spec := submit(t, f, func(s *batch.Spec) {
		s.TmpDir = "" // a private /tmp would hide the folders
		s.DataFolders = []string{top + "/store/archive", top + "/links/first/archive", top + "/above/third"}
	}, "exec >said; cd '"+top+`' && ls links/first/archive && touch store/other || exit 3
for path in store/archive store links/first links more/links/second more above/third; do
	mv $path $path.old && echo renamed $path && mv $path.old $path
done
touch store/archive/file && echo wrote
cat above/agent/agent.key
exit 0`)
	a := f.ended(t, spec.Name)
	if said, err := os.ReadFile(filepath.Join(spec.WorkDir, "said")); !a.Succeeded() || err != nil || len(said) > 0 {
		t.Errorf("%+v, %v: %s", a, err, said)
	}
}

// TestSandboxReplacedKey: a running job cannot read a new key that replaces the old one.
func TestSandboxReplacedKey(t *testing.T) {
	f := newFixture(t)
	box, agent := newSandbox(t, f.jobs)
	f.cfg.Sandbox = box
	f.Restart(t)
	key := filepath.Join(agent, "agent.key")
	spec := submit(t, f, nil, fmt.Sprintf("echo $$ >../up; until [ -e ../go ]; do sleep 0.01; done; ! cat '%s'", key))
	pidOf(t, filepath.Join(spec.Dir, "up"))
	if err := errors.Join(os.WriteFile(key+".new", []byte("new\n"), 0o600), os.Rename(key+".new", key)); err != nil {
		t.Fatal(err)
	}
	touch(t, filepath.Join(spec.Dir, "go"))
	if a := f.ended(t, spec.Name); !a.Succeeded() {
		t.Errorf("the job read the new key: %+v", a)
	}
}

// TestSandboxTmp: a job has a private /tmp, so that it finds no sockets there. It is on disk, in the attempt's
// folder.
func TestSandboxTmp(t *testing.T) {
	t.Setenv("TMPDIR", "/var/tmp") // in /tmp itself the agent's folders would have to be seen
	f := newFixture(t)
	f.cfg.Sandbox, _ = newSandbox(t, f.jobs)
	f.Restart(t)
	socket, err := net.Listen("unix", fmt.Sprintf("/tmp/consort-test-%d", os.Getpid()))
	if err != nil {
		t.Fatal(err)
	}
	defer socket.Close()
	tmp := t.TempDir()
	spec := submit(t, f, func(s *batch.Spec) { s.TmpDir = tmp },
		fmt.Sprintf("[ ! -e '%s' ] && echo x >/tmp/mine", socket.Addr()))
	if a := f.ended(t, spec.Name); !a.Succeeded() {
		t.Errorf("%+v", a)
	}
	if _, err := os.Stat(filepath.Join(tmp, "mine")); err != nil {
		t.Error(err)
	}
}

// TestSandboxKeyInHomeFolder: the home folder cannot be hidden. So only the present key is hidden, and the account's
// other keys.
func TestSandboxKeyInHomeFolder(t *testing.T) {
	f := newFixture(t)
	_, home := newSandbox(t, f.jobs)
	t.Setenv("HOME", home)
	key := filepath.Join(home, "agent.key")
	ssh := filepath.Join(home, ".ssh", "id")
	if err := errors.Join(os.Mkdir(filepath.Dir(ssh), 0o700), os.WriteFile(ssh, nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	box, err := sandbox.NewHere(t.Context(), sandbox.Config{Secrets: []string{key}, Folders: []string{f.jobs}})
	if err != nil {
		t.Fatal(err)
	}
	if err := box.Lack(); err == nil || !strings.Contains(err.Error(), "consort-agent move") {
		t.Errorf("got %v, want that rules cannot demand this sandbox, and the advice to move the key", err)
	}
	if got := box.Exposed(); len(got) != 1 || got[0] != key {
		t.Errorf("exposed are %q", got)
	}
	f.cfg.Sandbox = box
	f.Restart(t)
	spec := submit(t, f, nil, fmt.Sprintf("cat '%s' || cat '%s' || [ ! -e '%s' ]", key, ssh, home+"/policy.toml"))
	if a := f.ended(t, spec.Name); a.ExitCode != 1 {
		t.Errorf("%+v", a)
	}
}

// TestSandboxKilled: the job continues when only the process of the sandbox is killed.
func TestSandboxKilled(t *testing.T) {
	f := newFixture(t)
	f.cfg.Sandbox, _ = newSandbox(t, f.jobs)
	f.Restart(t)
	spec := submit(t, f, nil, "echo $$ >../pid; "+once)
	pidOf(t, filepath.Join(spec.Dir, "pid"))
	f.s.mu.Lock()
	first := f.s.jobs[spec.Name].PID
	f.s.mu.Unlock()
	for _, st := range processes() {
		if command := commandOf(st.pid); st.parent == first && filepath.Base(command[0]) == "bwrap" {
			st.signal(syscall.SIGKILL)
			f.finishOnce(t, spec)
			return
		}
	}
	t.Fatal("want bubblewrap as a child of the starter")
}

// TestWithoutSandbox: the error has the reason why there is no sandbox.
func TestWithoutSandbox(t *testing.T) {
	t.Setenv("PATH", t.TempDir())
	if _, err := sandbox.NewHere(t.Context(), sandbox.Config{}); err == nil || !strings.Contains(err.Error(), "not installed") {
		t.Errorf("got %v", err)
	}
	broken := filepath.Join(os.Getenv("PATH"), "bwrap")
	if err := os.WriteFile(broken, []byte("#!/bin/sh\necho No permissions to create a new namespace >&2\nexit 1\n"),
		0o700); err != nil {
		t.Fatal(err)
	}
	if _, err := sandbox.NewHere(t.Context(), sandbox.Config{}); err == nil || !strings.Contains(err.Error(), "No permissions") {
		t.Errorf("got %v", err)
	}
}

// TestSandboxRename: codes can rename their temporary files to outputs.
func TestSandboxRename(t *testing.T) {
	f := newFixture(t)
	f.cfg.Sandbox, _ = newSandbox(t, f.jobs)
	f.Restart(t)
	for what, script := range map[string]string{
		"rename": `python3 -c 'import os; open("../tmp/a", "w").write("x"); os.rename("../tmp/a", "a")'`,
		"link":   `echo x >../tmp/b && ln ../tmp/b b`,
	} {
		spec := submit(t, f, func(s *batch.Spec) {
			s.TmpDir = filepath.Join(filepath.Dir(s.WorkDir), "tmp")
			if err := os.MkdirAll(s.TmpDir, 0o700); err != nil {
				t.Fatal(err)
			}
		}, "("+script+") >said 2>&1")
		if a := f.ended(t, spec.Name); !a.Succeeded() {
			said, _ := os.ReadFile(filepath.Join(spec.WorkDir, "said"))
			t.Errorf("%s: %+v: %s", what, a, said)
		}
	}
}

// TestClosedFolders: an isolated job gets a data folder at the path of its link too.
func TestClosedFolders(t *testing.T) {
	f := newFixture(t)
	f.cfg.Sandbox, _ = newSandbox(t, f.jobs)
	f.Restart(t)
	data, link := t.TempDir(), filepath.Join(t.TempDir(), "link")
	if err := os.CopyFS(data, fstest.MapFS{"open": {}, "hess/closed": {}}); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink(data, link); err != nil {
		t.Fatal(err)
	}

	for _, isolate := range []bool{false, f.cfg.Sandbox.CutsNetwork()} {
		spec := submit(t, f, func(s *batch.Spec) {
			s.Sandbox, s.Isolate = batch.Inside, isolate
			s.DataFolders, s.ClosedFolders = []string{data, link}, []string{data + "/hess"}
		}, fmt.Sprintf("test -e %[1]q/open && test ! -e %[1]q/hess/closed && test ! -e %[2]q/hess/closed", data, link))
		if a := f.ended(t, spec.Name); !a.Succeeded() {
			t.Errorf("isolate %v: got %+v, want that the job sees only the open file", isolate, a)
		}
	}
}
