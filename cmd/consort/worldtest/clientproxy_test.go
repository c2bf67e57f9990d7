package worldtest

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"consort/agent/policy"
	"consort/shared/failover"
	"consort/shared/testenv"
	"consort/shared/userapi"
	"consort/shared/uws"
)

const sumsDefinition = `format = 2
name = "sums"
version = "1"
title = "Hashes its input"
parameter = [{ name = "key", type = "string", secret = true, multiplicity = "0..1" }]
input = [{ name = "data", file = "in", from = ["upload"] }]
output = [{ name = "answer", file = "answer.txt", main = true }]
run = { command = ["sh", "-c", "find in -type f | LC_ALL=C sort | xargs cat | sha256sum >answer.txt"] }
`

// uploadWorld has the code "sums", and a user with a folder for files.
type uploadWorld struct {
	*testing.T
	*standalone
	home string
}

func newUploadWorld(t *testing.T) *uploadWorld {
	w := &uploadWorld{t, newStandalone(t, "", ""), t.TempDir()}
	w.publishText(t, sumsDefinition)
	allowed := allowAll()
	allowed.Allow = append(allowed.Allow, policy.Rule{Definition: "sums", Versions: []string{policy.AnyVersion}})
	writePolicy(t, filepath.Join(w.agentDir(), "policy.toml"), allowed)
	return w
}

// write makes a folder with random files, and returns the SHA-256 of all their bytes.
func (w *uploadWorld) write(folder string, sizes ...int) string {
	if err := os.MkdirAll(filepath.Join(w.home, folder, "empty"), 0o700); err != nil {
		w.Fatal(err)
	}
	sum := sha256.New()
	for i, size := range sizes {
		data := make([]byte, size)
		_, _ = rand.Read(data)
		sum.Write(data)
		writeFile(w.T, filepath.Join(w.home, folder, fmt.Sprintf("%04d", i)), string(data))
	}
	return hex.EncodeToString(sum.Sum(nil))
}

func (w *uploadWorld) try(server, line string) (string, error) {
	cmd := exec.CommandContext(w.Context(), w.programs.Consort, strings.Fields(line)...)
	var log strings.Builder
	cmd.Dir, cmd.Stderr = w.home, &log
	cmd.Env = []string{"HOME=" + w.home, "CONSORT_SERVER=" + server, "CONSORT_TOKEN=" + aliceToken}
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("consort %s: %w\n%s", line, err, &log)
	}
	return strings.TrimSpace(string(out)), err
}

func (w *uploadWorld) must(server, line string) string {
	w.Helper()
	out, err := w.try(server, line)
	if err != nil {
		w.Fatal(err)
	}
	return out
}

func (w *uploadWorld) wantSum(id, want string) {
	w.Helper()
	u, job := w.userIn(w.T), userapi.Ref{Definition: "sums", ID: id}
	u.wait(job, uws.Completed)
	if got := u.readResults(job)["answer"]; !strings.HasPrefix(got, want) {
		w.Errorf("the code has read bytes with the hash %s, want %s", got, want)
	}
}

const strictNginx = `daemon off; master_process off; pid nginx.pid; events {}
http { access_log off; client_body_temp_path .; proxy_temp_path .; fastcgi_temp_path .; uwsgi_temp_path .; scgi_temp_path .;
  server { listen %s; client_max_body_size 200k; if ($request_method = PATCH) { return 405; }
    location / { proxy_pass %s; proxy_hide_header Consort-Nodes; } } }`

// TestClientBehindStrictProxy uses an nginx that refuses PATCH, and requests of more than 200 KiB.
func TestClientBehindStrictProxy(t *testing.T) {
	t.Parallel()
	testenv.Need(t, "/usr/sbin/nginx")
	w, address, dir := newUploadWorld(t), testenv.ReserveAddress(t), t.TempDir()
	writeFile(t, filepath.Join(dir, "nginx.conf"), fmt.Sprintf(strictNginx, address, w.url))
	launch(t, "", "/usr/sbin/nginx", "-e", "stderr", "-p", dir, "-c", "nginx.conf")
	front := "http://" + address
	eventually(t, "nginx answers", func() error { _, err := w.try(front, "job ls"); return err })

	for input, sum := range map[string]string{"one/0000": w.write("one", 2<<20), "few": w.write("few", 150<<10, 0, 150<<10)} {
		job := w.must(front, "job submit sums -p key=planted-secret -f data=@"+input)
		w.wantSum(job, sum)
		w.must(front, "job share "+job+" --user bob")
	}
	w.write("many", append(slices.Repeat([]int{0}, 3000), 300<<10)...) // their list is too large, too
	w.must(front, "sweep submit sums --name scan -p key=planted-secret --each data=@many")
	writeFile(t, filepath.Join(w.home, "rows.csv"), "key\n"+strings.Repeat("planted-secret\n", 20_000))
	_, err := w.try(front, "sweep submit sums --name keys -f data=@one/0000 --rows rows.csv")
	if !strings.Contains(fmt.Sprint(err), userapi.SecretCannotVary) {
		t.Errorf("secrets in rows: got %v, want a refusal", err)
	}
	w.write("code", 500<<10)
	writeFile(t, filepath.Join(w.home, "code", "definition.toml"),
		strings.Replace(sumsDefinition, `version = "1"`, "version = '2'\nfiles = ['0000']", 1))
	w.must(front, "--token "+operatorToken+" definition publish code")

	if left := w.userIn(t).mustGet("/api/v1/uploads"); strings.Contains(left, `"id"`) {
		t.Errorf("these uploads are left, want none: %s", left)
	}
	stored := *w.world
	stored.dir = filepath.Join(w.dir, "coordinator")
	stored.searchEverywhere(t, "", []string{"planted-secret"}, "Hashes its input")
}

func TestFolderBehindProxyWithoutPut(t *testing.T) {
	t.Parallel()
	w := newUploadWorld(t)
	target, err := url.Parse(w.url)
	if err != nil {
		t.Fatal(err)
	}
	reverse := httputil.NewSingleHostReverseProxy(target)
	front := httptest.NewServer(http.HandlerFunc(func(rw http.ResponseWriter, r *http.Request) {
		r.Header.Del(failover.NodesHeader)
		if r.Method == http.MethodPut {
			rw.WriteHeader(http.StatusMethodNotAllowed)
			return
		}
		reverse.ServeHTTP(rw, r)
	}))
	t.Cleanup(front.Close)

	sum := w.write("night", userapi.ResumableFrom/2, userapi.ResumableFrom/2, 100)
	w.wantSum(w.must(front.URL, "job submit sums -f data=@night"), sum)
}

func TestFolderOfOneJobIsResumed(t *testing.T) {
	t.Parallel()
	w := newUploadWorld(t)
	target, err := url.Parse(w.url)
	if err != nil {
		t.Fatal(err)
	}
	reverse := httputil.NewSingleHostReverseProxy(target)
	var left atomic.Int64 // bytes that may pass
	front := httptest.NewServer(http.HandlerFunc(func(rw http.ResponseWriter, r *http.Request) {
		if r.Header.Del(failover.NodesHeader); left.Add(-r.ContentLength) < 0 {
			_, _ = io.Copy(io.Discard, r.Body)
			rw.WriteHeader(http.StatusInternalServerError)
			return
		}
		reverse.ServeHTTP(rw, r)
	}))
	t.Cleanup(front.Close)

	const line = "job submit sums -f data=@night"
	sum := w.write("night", 4<<20, 0, 4<<20, userapi.ResumableFrom, 100)
	left.Store(30 << 20)
	if _, err := w.try(front.URL, line); err == nil {
		t.Fatal("40 MiB have passed, want an interruption after 30")
	}
	left.Store(12 << 20)
	w.wantSum(w.must(front.URL, line), sum)

	// The files count only as the folder, so nobody can name them by their hashes any more.
	data, err := os.ReadFile(filepath.Join(w.home, "night", "0004"))
	if err != nil {
		t.Fatal(err)
	}
	file := userapi.SweepFile{SHA256: fmt.Sprintf("%x", sha256.Sum256(data)), Size: 100}
	testenv.WaitFor(t, "the files are released", func() bool {
		missing, _ := w.userIn(t).client.MissingFiles(t.Context(), "other", []userapi.SweepFile{file})
		return len(missing) == 1
	})
}
