package main

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"consort/shared/opus/opustest"
	"consort/shared/testenv"
)

// opusProxies are the programs at the old address, with the configuration around the lines of the page.
var opusProxies = []struct{ language, program, arguments, config string }{
	{"nginx", "/usr/sbin/nginx", "-e stderr -p . -c", `daemon off; master_process off; pid nginx.pid; events {}
http { access_log off; client_body_temp_path t; proxy_temp_path t; fastcgi_temp_path t; uwsgi_temp_path t; scgi_temp_path t;
server { listen %s; %s } }`},
	{"apache", "/usr/sbin/apache2", "-X -d . -f", `ServerName localhost
PidFile apache.pid
ErrorLog apache.log
User nobody
LoadModule mpm_event_module /usr/lib/apache2/modules/mod_mpm_event.so
LoadModule authz_core_module /usr/lib/apache2/modules/mod_authz_core.so
LoadModule proxy_module /usr/lib/apache2/modules/mod_proxy.so
LoadModule proxy_http_module /usr/lib/apache2/modules/mod_proxy_http.so
Listen %s
%s`},
}

// TestSwitchingFromOpusWorks follows docs/operators/opus.md with a real coordinator, agent and proxy.
func TestSwitchingFromOpusWorks(t *testing.T) {
	t.Parallel()
	page := readPage(t, "docs/operators/opus.md")
	for _, proxy := range opusProxies {
		t.Run(proxy.language, func(t *testing.T) {
			testenv.Need(t, proxy.program, "curl", "bash")
			dir, address := t.TempDir(), testenv.ReserveAddress(t)
			base := "http://" + address + "/opus_server"
			sample := opustest.NewSample(t, dir, base, "")
			local := strings.NewReplacer("https://opus.example.org", "http://"+address, "/var/opt/opus", sample.Folder,
				"/opt/opus/.env", sample.Settings)
			block := func(language string) string {
				return local.Replace(regexp.MustCompile("(?s)```" + language + "\n(.*?)```").FindStringSubmatch(page)[1])
			}
			c := startCoordinator(t, block("toml"))
			lines := strings.ReplaceAll(block(proxy.language), "https://consort.example.org", c.url)

			sh := startShell(t, dir, append(os.Environ(), "PATH="+c.dir+":"+os.Getenv("PATH"), "HOME="+dir,
				"CONSORT_SERVER="+c.url, "CONSORT_TOKEN=root-token", "no_proxy=127.0.0.1"), "sh", "-eu")
			steps := snippets(t, page)
			run := func(step snippet) {
				t.Helper()
				sh.run(t, []string{"{\n" + strings.ReplaceAll(local.Replace(step.text), "consort-agent allow",
					"echo yes | consort-agent allow") + "} </dev/null"}, []snippet{step})
			}
			run(snippet{`consort site add meudon -o json | sed -n 's/.*"token": *"\([^"]*\)".*/\1/p' |
consort-agent enroll --server $CONSORT_SERVER --batch local --token-file -
consort-agent run >agent.log 2>&1 &
`, regexp.MustCompile("")})
			for _, step := range steps[:4] {
				run(step)
			}
			for _, printed := range []string{block("toml"), lines} { // the page shows what the report prints
				run(snippet{steps[0].text, regexp.MustCompile(strings.ReplaceAll(regexp.QuoteMeta(printed), "\n", `\n *`))})
			}

			finishInOpus(t, sample)
			run(steps[4])
			startProxy(t, dir, proxy.program, proxy.arguments, fmt.Sprintf(proxy.config, address, lines), base)
			run(steps[5])
			sample.CheckLinks(t, base, opustest.IsOwner)

			// The draft of OPUS runs here, with its upload and the name of its result.
			run(snippet{`curl -fsS -u ann:token-of-ann -d PHASE=RUN https://opus.example.org/opus_server/uws/CountWords/a00007/phase
JOB=https://opus.example.org/opus_server/uws/CountWords/a00007
until curl -fsS -u ann:token-of-ann "$JOB?WAIT=30" | grep -qE 'COMPLETED|ERROR'; do :; done
curl -fsS -i -u ann:token-of-ann "$(curl -fsS -u ann:token-of-ann $JOB/results/total)"
kill $!; wait $!
`, regexp.MustCompile(`(?m)_words\.txt"[\s\S]*^4$`)})
			if len(steps) != 6 {
				t.Errorf("the page has %d blocks to run, and the test runs 6", len(steps))
			}
		})
	}
}

// finishInOpus lets the running job of the sample end, and adds a new job.
func finishInOpus(t *testing.T, s *opustest.Sample) {
	in := opustest.Open(s.Folder)
	for i, j := range s.Jobs {
		if j.Phase == "EXECUTING" {
			j.Phase, j.Results = "COMPLETED", []opustest.File{{Entity: "e00100", Role: "report", Name: "report.txt", Text: "at last"}}
			late := j
			late.ID, late.Results = "a00100", nil
			s.Jobs[i], s.Jobs = j, append(s.Jobs, late)
			in.AddJob(j)
			in.AddJob(late)
		}
	}
	if err := in.Commit(); err != nil {
		t.Fatal(err)
	}
}

func startProxy(t *testing.T, dir, program, arguments, config, base string) {
	t.Helper()
	file := filepath.Join(dir, "proxy.conf")
	writeOwn(t, file, config)
	cmd := exec.Command(program, append(strings.Fields(arguments), file)...)
	cmd.Dir, cmd.Stderr, cmd.SysProcAttr = dir, t.Output(), &syscall.SysProcAttr{Setpgid: true}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL)
		_ = cmd.Wait() // it was killed
	})
	testenv.WaitFor(t, program+" to listen", func() bool {
		answer, err := http.Get(base + "/jdl")
		return err == nil && answer.Body.Close() == nil
	})
}
