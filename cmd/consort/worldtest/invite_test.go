package worldtest

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"consort/shared/testenv"
	"consort/shared/userapi"
)

// newCoordinator returns a standalone world without a site.
func newCoordinator(t *testing.T) *standalone {
	t.Helper()
	s := &standalone{
		world: newWorld(t), programs: programs(t), http: testenv.ReserveAddress(t), sftp: testenv.ReserveAddress(t),
	}
	s.startCoordinator(t, "")
	return s
}

// invite runs "consort site add" and returns its standard output.
func (s *standalone) invite(t *testing.T, site string, flags ...string) string {
	t.Helper()
	cmd := exec.Command(s.programs.Consort, append([]string{"site", "add", site}, flags...)...)
	cmd.Env = append(os.Environ(), "CONSORT_SERVER="+s.url, "CONSORT_TOKEN="+operatorToken)
	cmd.Stderr = t.Output()
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("site add: %v", err)
	}
	return string(out)
}

// TestInvitation pastes the lines that "consort site add" prints into a shell. The site must then be online.
func TestInvitation(t *testing.T) {
	testenv.Need(t, "curl", "sha256sum")
	s := newCoordinator(t)
	lines := s.invite(t, "meudon")

	home := t.TempDir()
	shell := launch(t, "", "env", "HOME="+home, "no_proxy=127.0.0.1", "sh", "-c", lines)
	eventually(t, "the site is online", func() error { return s.siteIsOnline(t, "meudon") })
	if err := syscall.Kill(-shell.cmd.Process.Pid, syscall.SIGINT); err != nil { // as Ctrl-C does
		t.Fatal(err)
	}
	shell.wait()

	if out := shell.out.String(); !strings.Contains(out, "consort-agent: OK") {
		t.Errorf("the program was not checked: %s", out)
	}
	if info, err := os.Stat(filepath.Join(home, "consort")); err != nil || info.Mode().Perm() != 0o700 {
		t.Errorf("the folder of the agent: %v, %v", info, err)
	}
}

// TestInvitationWithPrivateAuthority pastes the lines for a server whose authority the site does not know.
func TestInvitationWithPrivateAuthority(t *testing.T) {
	testenv.Need(t, "curl", "sha256sum")
	s := &standalone{
		world: newWorld(t), programs: programs(t), http: testenv.ReserveAddress(t), sftp: testenv.ReserveAddress(t),
	}
	ca := s.useTLS(t)
	s.startCoordinator(t, "")
	lines := s.invite(t, "meudon", "--ca", ca)

	home := t.TempDir()
	launch(t, "", "env", "HOME="+home, "no_proxy=127.0.0.1", "sh", "-c", lines)
	eventually(t, "the site is online", func() error { return s.siteIsOnline(t, "meudon") })

	// Lines that are pasted over an enrolled agent leave its files alone.
	authority, err := os.ReadFile(ca)
	if err != nil {
		t.Fatal(err)
	}
	own := map[string]string{"agent.toml": "", "consort-agent": "another version", "ca.pem": string(authority) + "\n\n"}
	other := t.TempDir()
	if err := os.Mkdir(filepath.Join(other, "consort"), 0o700); err != nil {
		t.Fatal(err)
	}
	for name, text := range own {
		writeFile(t, filepath.Join(other, "consort", name), text)
	}
	launch(t, "", "env", "HOME="+other, "no_proxy=127.0.0.1", "sh", "-c", lines).wait()
	for name, want := range own {
		if got, err := os.ReadFile(filepath.Join(other, "consort", name)); err != nil || string(got) != want {
			t.Errorf("%s holds %.80q (%v), want %.80q", name, got, err, want)
		}
	}
}

func (s *standalone) siteIsOnline(t *testing.T, name string) error {
	list, err := s.operator(t).Sites(t.Context())
	if err != nil {
		return err
	}
	for _, site := range list.Sites {
		if site.Name == name && site.State == "online" {
			return nil
		}
	}
	return fmt.Errorf("sites: %+v", list.Sites)
}

// TestProgramDownload checks the addresses of the program consort-agent.
func TestProgramDownload(t *testing.T) {
	s := newCoordinator(t)
	for path, want := range map[string]int{
		"linux-amd64": http.StatusOK, "linux-amd64.sha256": http.StatusOK, "linux-mips": http.StatusNotFound,
	} {
		resp, err := s.world.http.Get(s.url + userapi.AgentPath + path)
		if err != nil {
			t.Fatal(err)
		}
		resp.Body.Close()
		if resp.StatusCode != want || want == http.StatusOK && len(resp.Header.Get(userapi.SHA256Header)) != 64 {
			t.Errorf("%s: %s %v", path, resp.Status, resp.Header)
		}
	}
}
