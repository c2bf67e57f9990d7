package worldtest

import (
	"fmt"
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

// TestGeneratedPythonClient downloads each kind of file with a client from openapi-python-client.
func TestGeneratedPythonClient(t *testing.T) {
	testenv.Soak(t)
	generator := testenv.PythonProgram(t, "openapi-python-client")
	d, dir := newDev(t, ""), t.TempDir()
	runProgram(t, "env", "PATH="+filepath.Dir(generator), generator, "generate", "--meta", "none",
		"--url", d.url+"/api/v1/openapi.json", "--output-path", filepath.Join(dir, "generated"))
	if out := runPython(t, "testdata/generated_client.py", dir, d.url); out != "all is well\n" {
		t.Errorf("got %q", out)
	}
}

// TestSchemathesis sends requests that are made up from the OpenAPI document, and compares the answers with it. The
// requests have invented URLs, so the server runs in a network namespace that has only the loopback address.
// Events never end, and Schemathesis cannot write the media type of a piece of an upload.
func TestSchemathesis(t *testing.T) {
	testenv.Soak(t)
	testenv.Need(t, "unshare", "ip")
	const script = `ip link set lo up; mkfifo ready
		"$0" dev --data data >ready 2>log & trap 'kill $!; wait' EXIT
		exec 3<ready; read -r _ <&3
		"$1" run http://127.0.0.1:8080/api/v1/openapi.json --phases examples,fuzzing --max-examples 10 --seed "$2" \
			--checks not_a_server_error,status_code_conformance,content_type_conformance,response_schema_conformance \
			--exclude-operation-id followEvents --exclude-name 'PATCH /uploads/{id}' --request-timeout 120 --no-color`
	dir := t.TempDir()
	out := runProgram(t, "env", "-C", dir, "HOME="+dir, "NO_PROXY=*", "no_proxy=*", "unshare", "--net", "--map-root-user",
		"sh", "-ec", script, programs(t).Consort, testenv.PythonProgram(t, "st"), fmt.Sprint(*seed))
	t.Log(out)
}
