package worldtest

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"consort/shared/testenv"
)

// TestGeneratedClient validates the OpenAPI document. With -soak, it also makes a client from the document, and runs a
// job with that client. The validator and the generator are programs of others.
func TestGeneratedClient(t *testing.T) {
	t.Parallel()
	testenv.Need(t, "node", "curl")
	tools := testenv.RepositoryPath("scripts/validate/node_modules/.bin")
	if _, err := os.Stat(filepath.Join(tools, "openapi-ts")); err != nil {
		testenv.Skip(t, "needs the generator: run npm ci in scripts/validate")
	}
	w, dir := newInProcess(t), t.TempDir()
	run := func(program string, args ...string) string {
		t.Helper()
		cmd := exec.CommandContext(t.Context(), program, args...)
		cmd.Dir = dir
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("%s: %v\n%s", program, err, out)
		}
		return string(out)
	}

	run("curl", "-fsS", "--noproxy", "*", "-O", w.url+"/api/v1/openapi.json")
	if out := run(filepath.Join(tools, "validate-api"), "openapi.json"); !strings.Contains(out, `"valid": true`) {
		t.Errorf("the validator does not accept the document:\n%s", out)
	}
	if !testenv.SoakTier() {
		return
	}

	run(filepath.Join(tools, "openapi-ts"), "--input", "./openapi.json", "--output", "client")
	script, err := os.ReadFile("testdata/generated-client.ts")
	if err != nil {
		t.Fatal(err)
	}
	writeFile(t, filepath.Join(dir, "main.ts"), string(script))
	run(filepath.Join(tools, "tsc"), "--strict", "--skipLibCheck", "--target", "es2022", "--module", "commonjs", "main.ts")
	if got, want := run("node", "main.js"), "seconds\nCOMPLETED\ndone\nfrom a generated client\n"; !strings.HasPrefix(got, want) {
		t.Errorf("the client printed:\n%s\nwant:\n%s", got, want)
	}
}
