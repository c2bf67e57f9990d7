package worldtest

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"consort/shared/testenv"
)

// TestPythonClient runs the tests in shared/python/tests against one coordinator with users. With -soak, the notebook
// of the manual has all its 200 rows. PYTEST_ADDOPTS selects tests, such as "-k sweep".
func TestPythonClient(t *testing.T) {
	t.Parallel()
	testenv.Need(t, "git", "openssl")
	python := testenv.Python(t)
	pythonPath := "PYTHONPATH=" + testenv.RepositoryPath("shared/python/src")

	s := newStandalone(t, "", "")
	publish := exec.CommandContext(t.Context(), s.programs.Consort, "--server", s.url, "--token", operatorToken,
		"definition", "publish", "testdata/python/kinds")
	if out, err := publish.CombinedOutput(); err != nil {
		t.Fatalf("publish: %v\n%s", err, out)
	}

	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, python, "-m", "pytest", "-q", "--tb=short", "--durations=5", "--maxfail=3",
		"-p", "no:cacheprovider", "-W", "error::consort.ConsortWarning", testenv.RepositoryPath("shared/python/tests"))
	cmd.Env = append(os.Environ(), pythonPath, "CONSORT_SERVER="+s.url, "CONSORT_TOKEN="+aliceToken,
		"CONSORT_PROGRAM="+s.programs.Consort, "HOME="+t.TempDir(), "TMPDIR="+t.TempDir(), "NO_PROXY=*", "no_proxy=*",
		"PIP_NO_INDEX=1", "PYTEST_DISABLE_PLUGIN_AUTOLOAD=1", "CONSORT_OPERATOR_TOKEN="+operatorToken)
	cmd.Env = append(cmd.Env, "CONSORT_TEST_CONFIG="+configWithTrustedKey(t, s))
	if testenv.SoakTier() {
		cmd.Env = append(cmd.Env, "CONSORT_NOTEBOOK_ROWS=200")
	}
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("pytest: %v\n%s", err, out)
	}
	t.Log(strings.TrimSpace(string(out)))
}

// configWithTrustedKey returns a value for XDG_CONFIG_HOME, with a key whose scripts the site runs.
func configWithTrustedKey(t *testing.T, s *standalone) string {
	t.Helper()
	config := t.TempDir()
	show := exec.CommandContext(t.Context(), s.programs.Consort, "--server", s.url, "key")
	show.Env = append(os.Environ(), "XDG_CONFIG_HOME="+config)
	key, err := show.Output()
	if err != nil {
		t.Fatalf("consort key: %v", err)
	}

	allow := exec.CommandContext(t.Context(), s.programs.Agent, "allow", "--config", filepath.Join(s.agentDir(), "agent.toml"),
		"--scripts", "--key", strings.TrimSpace(string(key)), "--owners", "alice")
	allow.Stdin = strings.NewReader("yes\n")
	if out, err := allow.CombinedOutput(); err != nil {
		t.Fatalf("allow the key: %v\n%s", err, out)
	}
	return config
}
