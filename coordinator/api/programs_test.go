package api_test

import (
	"crypto/sha256"
	"fmt"
	"html"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"consort/coordinator"
	"consort/coordinator/coordtest"
	"consort/coordinator/downloads"
	"consort/shared/testenv"
)

// packaged are the programs of an invented package. Each file has its own path as its content.
var packaged = []string{
	"darwin-arm64/consort", "linux-amd64/consort", "windows-amd64/consort.exe",
	"linux-amd64/consort-agent", "linux-arm64/consort-agent",
}

func write(t *testing.T, path, text string) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
}

// startWithPrograms starts a coordinator of version v1.0.0 from the invented package, and returns the package's folder.
func startWithPrograms(t *testing.T) (*coordtest.Node, string) {
	prefix := t.TempDir()
	write(t, filepath.Join(prefix, downloads.VersionFile), "v1.0.0\n")
	write(t, filepath.Join(prefix, downloads.LicencesFile), "all licences")
	for _, path := range packaged {
		write(t, filepath.Join(prefix, downloads.ProgramsFolder, path), path)
	}
	return coordtest.New(t, func(c *coordinator.Config) {
		c.AgentProgram, c.Version = filepath.Join(prefix, "bin", downloads.AgentName), "v1.0.0"
	}), prefix
}

func want(t *testing.T, n *coordtest.Node, path string, status int, texts ...string) string {
	t.Helper()
	answer := n.Do(coordtest.Request{Method: http.MethodGet, Path: path})
	body := string(answer.Body)
	for _, text := range texts {
		if answer.Status != status || !strings.Contains(html.UnescapeString(body), text) {
			t.Errorf("%s: got %d %s\nwant %d with %q", path, answer.Status, body, status, text)
		}
	}
	return body
}

func sum(text string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(text))) }

func TestPackageIsOfferedWithoutLogin(t *testing.T) {
	n, _ := startWithPrograms(t)
	for _, path := range packaged {
		platform, name, _ := strings.Cut(path, "/")
		url := "/client/" + platform
		if name == downloads.AgentName {
			url = "/agent/" + platform
		}
		want(t, n, "/programs", http.StatusOK, `href="`+url+`"`, sum(path))
		want(t, n, url, http.StatusOK, path)
		want(t, n, url+".sha256", http.StatusOK, sum(path)+"  "+name+"\n")
	}
	want(t, n, "/programs", http.StatusOK, "/client/install.sh | sh", "pip install ", "Get-FileHash", "/programs/licences")
	want(t, n, "/programs/licences", http.StatusOK, "all licences")
	want(t, n, "/agent/darwin-arm64", http.StatusNotFound, "only for linux-amd64, linux-arm64")
	want(t, n, "/client/..%2fVERSION", http.StatusNotFound, "")
}

func TestUpgradeWithoutRestart(t *testing.T) {
	n, prefix := startWithPrograms(t)
	write(t, filepath.Join(prefix, downloads.VersionFile), "v1.1.0\n")
	want(t, n, "/agent/linux-amd64", http.StatusNotFound, "restart the coordinator")
	want(t, n, "/programs", http.StatusOK, `version "v1.1.0" is installed, but "v1.0.0" is still running`)
}

// TestInstallScript runs the scripts on this machine, with a uname that reports another one.
func TestInstallScript(t *testing.T) {
	testenv.Need(t, "curl", "sha256sum")
	n, prefix := startWithPrograms(t)
	client := want(t, n, "/client/install.sh", http.StatusOK, "")
	agent := want(t, n, "/agent/install.sh", http.StatusOK, "")
	write(t, filepath.Join(prefix, downloads.ProgramsFolder, "linux-amd64/consort"), "changed after the script was made")

	for _, c := range []struct{ script, uname, folder, path, content, message string }{
		{client, "Darwin arm64", "", ".local/bin/consort", "darwin-arm64/consort", "export PATH="},
		{client, "Darwin arm64", "my tools", "my tools/consort", "darwin-arm64/consort", "consort login http"},
		{agent, "Linux aarch64", "", "consort-agent", "linux-arm64/consort-agent", "restart it"},
		{client, "Linux x86_64", "", ".local/bin/consort", "old", "wrong checksum"},
		{client, "FreeBSD amd64", "", ".local/bin/consort", "old", "The server has no consort for FreeBSD amd64."},
	} {
		home := t.TempDir()
		path := filepath.Join(home, c.path)
		write(t, path, "old")
		cmd := exec.Command("sh", "-s", c.folder)
		cmd.Stdin = strings.NewReader("uname() { echo " + c.uname + "; }\n" + c.script)
		cmd.Dir, cmd.Env = home, []string{"HOME=" + home, "PATH=" + os.Getenv("PATH")}
		out, err := cmd.CombinedOutput()

		got, _ := os.ReadFile(path)
		if (err == nil) != (c.content != "old") || string(got) != c.content || !strings.Contains(string(out), c.message) {
			t.Errorf("%s: got the file %q, %v, and %s\nwant the file %q and %q", c.uname, got, err, out, c.content, c.message)
		}
		if _, lookErr := exec.LookPath(path); err == nil && lookErr != nil {
			t.Errorf("%s: %v; want a program that can be run", c.uname, lookErr)
		}
		if files, _ := os.ReadDir(filepath.Dir(path)); len(files) != 1 {
			t.Errorf("%s: the folder has %v; want only the program", c.uname, files)
		}
	}
}
