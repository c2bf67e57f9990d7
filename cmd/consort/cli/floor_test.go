package cli

import (
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	logcommand "consort/coordinator/command"
	"consort/shared/testenv"
	"consort/shared/userapi"
)

func TestClientsNeedLevelOfTheirServer(t *testing.T) {
	if userapi.NeededLevel != logcommand.KnownLevel {
		t.Errorf("userapi.NeededLevel is %d, want the coordinator's level %d", userapi.NeededLevel, logcommand.KnownLevel)
	}

	source, err := os.ReadFile(testenv.RepositoryPath("shared/python/src/consort/_http.py"))
	if err != nil {
		t.Fatal(err)
	}
	got := regexp.MustCompile(`(?m)^_NEEDED_LEVEL = \d+`).Find(source)
	if want := "_NEEDED_LEVEL = " + strconv.Itoa(int(logcommand.KnownLevel)); string(got) != want {
		t.Errorf("the Python package has %q, want %q", got, want)
	}
}

func TestOlderServer(t *testing.T) {
	var others atomic.Int32
	server := httptest.NewServer(http.HandlerFunc(func(rw http.ResponseWriter, r *http.Request) {
		if r.URL.Path != userapi.APIPrefix+"/version" {
			others.Add(1)
		}
		rw.Header().Set("Content-Type", "application/json")
		io.WriteString(rw, `{"version": "ebcfe110"}`)
	}))
	defer server.Close()

	for system, install := range map[system]string{
		onLinux:   "\n  curl -fsS http://server/client/install.sh | sh\n",
		onMacOS:   "\n  curl -fsS http://server/client/install.sh | sh\n",
		onWindows: `curl.exe -fsS -o "$env:TEMP\consort.exe" http://server/client/windows-amd64; if ($?) { Move-Item`,
	} {
		w := &world{Server: server, t: t, system: system}
		for _, line := range []string{"job ls", "job submit fold", "job abort " + fold, "site add meudon", "sweep ls"} {
			o := w.run(strings.Fields(line)...)
			if o.status != exitFailure || !strings.Contains(o.err, `runs version "ebcfe110"`) || !strings.Contains(o.err, install) {
				t.Errorf("%s: got %+v, want status 1, the server's version and %q", line, o, install)
			}
		}
	}
	if n := others.Load(); n != 0 {
		t.Errorf("the refused commands sent %d other requests, want none", n)
	}

	w := &world{Server: server, t: t}
	for _, line := range []string{"cluster status", "cluster attention", "cluster remove b", "cluster upgrade"} {
		others.Store(0)
		if o := w.run(strings.Fields(line)...); o.status != exitOK || others.Load() != 1 {
			t.Errorf("%s: got %+v after %d requests, want success with one request", line, o, others.Load())
		}
	}
	if o := w.run("version"); o.status != exitOK || !strings.Contains(o.out, "ebcfe110") {
		t.Errorf("version: got %+v, want the server's version", o)
	}
}

func TestInstallAdviceNamesAuthority(t *testing.T) {
	secure := httptest.NewTLSServer(nil)
	defer secure.Close()
	env := map[string]string{"HOME": t.TempDir(), envServer: secure.URL}
	a := &App{Getenv: func(name string) string { return env[name] }}
	file := a.authorityFile(secure.URL)
	if err := writePrivateFile(file, secure.Certificate().Raw); err != nil {
		t.Fatal(err)
	}

	want := "(export CURL_CA_BUNDLE=" + a.system.quote(file) + "; curl -fsS " + secure.URL + "/client/install.sh | sh)"
	if got := a.installAdvice(secure.URL); !strings.HasSuffix(got, want) {
		t.Errorf("got %q, want the command %q", got, want)
	}
}
