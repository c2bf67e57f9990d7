package worldtest

import (
	"archive/zip"
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"consort/agent"
	"consort/agent/policy"
	"consort/shared/prov"
	"consort/shared/testenv"
	"consort/shared/userapi"
	"consort/shared/uws"
)

// watchedSite is another site of a world, which runs the definition "inputs". Tests read its log and its requests.
type watchedSite struct {
	cfg           agent.Config
	log, requests output
	stop          func()
}

func (u *user) addWatchedSite(name string, slots int, p policy.Policy) *watchedSite {
	u.Helper()
	s := new(watchedSite)
	target, err := url.Parse(u.url)
	u.noError(err)
	proxy := httptest.NewServer(&httputil.ReverseProxy{
		Transport: u.http.Transport, ErrorLog: slog.NewLogLogger(slog.DiscardHandler, 0),
		Rewrite: func(r *httputil.ProxyRequest) {
			fmt.Fprintln(&s.requests, r.In.URL.Path)
			r.SetURL(target)
		},
	})
	u.Cleanup(proxy.Close)

	invitation, err := u.client.AddSite(u.Context(), userapi.AddSite{Name: name})
	u.noError(err)
	done, err := agent.Enrol(u.Context(), agent.EnrolConfig{
		Server: proxy.URL, Token: invitation.Token, Dir: filepath.Join(u.dir, name), Version: "test",
		Batch: agent.Batch{Slots: slots, Cores: slots},
	})
	u.noError(err)
	s.cfg, err = agent.LoadConfig(done.ConfigFile)
	u.noError(err)
	s.cfg.Version, s.cfg.MinFree, s.cfg.Logger = "test", 1, slog.New(slog.NewTextHandler(&s.log, nil))

	p.Format, p.Allow = policy.Format, []policy.Rule{{Definition: "inputs", Versions: []string{policy.AnyVersion}}}
	writePolicy(u, done.PolicyFile, &p)
	s.start(u)
	return s
}

func (s *watchedSite) start(u *user) {
	ctx, cancel := context.WithCancel(u.Context())
	ended := make(chan error, 1)
	go func() { ended <- agent.Run(ctx, s.cfg) }()
	s.stop = sync.OnceFunc(func() {
		cancel()
		if err := <-ended; err != nil || u.Failed() {
			u.Errorf("site %s: %v\n%s", s.cfg.Site, err, s.log.end())
		}
	})
	u.Cleanup(s.stop)
}

func (u *user) noError(err error) {
	u.Helper()
	if err != nil {
		u.Fatal(err)
	}
}

func hashOfText(text string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(text))) }

// wantAnswer waits for jobs of the definition "inputs", and checks what they report.
func (u *user) wantAnswer(want string, jobs ...userapi.Ref) {
	u.Helper()
	for _, ref := range jobs {
		u.wait(ref, uws.Completed)
		if got := u.readResults(ref); got["answer"] != want || len(got) != 1 {
			u.Errorf("job %s has the results %q, want only the answer %q", ref.ID, got, want)
		}
	}
}

func (u *user) wantFailure(words string, ref userapi.Ref) {
	u.Helper()
	if doc := u.wait(ref, uws.Error); !strings.Contains(doc.Error.Message, words) {
		u.Errorf("job %s failed with %q, want %q", ref.ID, doc.Error.Message, words)
	}
}

func (u *user) wantCount(in *output, text string, want int) {
	u.Helper()
	if got := strings.Count(in.String(), text); got != want {
		u.Errorf("%q occurs %d times, want %d:\n%s", text, got, want, in.end())
	}
}

func (u *user) runWithUpload(input, content string) userapi.Ref {
	u.Helper()
	s := submission("inputs")
	s.Uploads = []userapi.Upload{upload(input, "upload", []byte(content))}
	return u.submit(s)
}

// TestDataAtTheSite: jobs go to the site with the data, although another one has more room and may fetch the file.
func TestDataAtTheSite(t *testing.T) {
	testenv.Need(t, "bwrap") // only in a sandbox does a job get a link
	u := newInProcess(t).userIn(t)
	var requests output
	web := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprintln(&requests, r.URL)
		fmt.Fprint(w, "fetched")
	}))
	t.Cleanup(web.Close)
	folder := t.TempDir()
	file, address := filepath.Join(folder, "m 31.txt"), web.URL+"/pub/m%2031.txt"
	writeFile(t, file, "first")
	writeFile(t, filepath.Join(folder, "large"), strings.Repeat("x", 1<<20+1))
	writeFile(t, filepath.Join(folder, "set.zip"), zipOf(u, "a.txt", "one"))

	u.addWatchedSite("roomy", 16, policy.Policy{Fetch: policy.Fetch{URLs: []string{web.URL + "/"}}})
	site := u.addWatchedSite("archive", 4, policy.Policy{
		Data:  []policy.Data{{URL: web.URL + "/pub/", Path: folder}, {URL: "https://all.example/", Path: u.dir}},
		Fetch: policy.Fetch{URLs: []string{web.URL + "/pub/new/"}},
	})
	u.noError(os.Symlink(site.cfg.KeyFile, filepath.Join(folder, "key")))
	u.waitForPreference(address)
	run := func(address string) userapi.Ref { return u.run("inputs", "file", address) }

	const hashing = "computing the SHA-256"
	first := run(address)
	u.wantAnswer("link: first", first, run(address), run(address))
	u.checkInputRecord(first, prov.ExternalID(address, hashOfText("first")), hashOfText("first"), "first")
	u.wantCount(&site.log, hashing, 1)

	// Without a sandbox, a link would let the code change the file.
	site.stop()
	site.cfg.Batch.Sandbox = agent.SandboxNone
	site.start(u)
	u.wantAnswer("first", u.run("inputs", "file", address, "RUNSITE", "archive"))
	u.wantCount(&site.log, hashing, 1)

	before, err := os.Stat(file)
	u.noError(err)
	writeFile(t, file, "other")
	u.noError(os.Chtimes(file, before.ModTime(), before.ModTime()))
	changed := run(address)
	u.wantAnswer("other", changed)
	u.checkInputRecord(changed, prov.ExternalID(address, hashOfText("other")), hashOfText("other"), "other")

	u.wantAnswer("packed/a.txt:one\n", u.run("inputs", "packed", web.URL+"/pub/set.zip"))
	runThere := func(address string) userapi.Ref { return u.run("inputs", "file", address, "RUNSITE", "archive") }
	u.wantFailure("site archive has no local copy of "+web.URL+"/pub/none", runThere(web.URL+"/pub/none"))
	u.wantFailure("site archive has no local copy of", runThere(web.URL+"/pub/key"))
	u.wantFailure("cannot use its data directory", run("https://all.example/archive/agent.key"))
	u.wantFailure("the limit is 1048576", runThere(web.URL+"/pub/large"))
	u.wantCount(&requests, "\n", 0)

	u.wantAnswer("fetched", run(web.URL+"/pub/new/x"), run(address+"?cutout=1"))
	u.wantCount(&requests, "\n", 2)
	u.wantAnswer("fetched", run(web.URL+"/pub/none")) // by the other site
}

// waitForPreference waits until two sites accept a job with an input, and the user reads that one has the data.
func (u *user) waitForPreference(address string) {
	u.Helper()
	eventually(u, "the site with the data is preferred", func() error {
		answers, err := u.client.Check(u.Context(), submission("inputs", "file", address))
		if err != nil {
			return err
		}
		text := fmt.Sprint(answers.Sites)
		if strings.Count(text, "it accepts") != 2 || strings.Count(text, "it has the job's data") != 1 {
			return errors.New(text)
		}
		return nil
	})
	// The scheduler hears of a site a moment later than users do.
	u.wantAnswer("", u.run("inputs", "RUNSITE", "archive"), u.run("inputs", "RUNSITE", "roomy"))
}

// TestInputsAreFetchedOnce counts the requests for uploads, results and URLs.
func TestInputsAreFetchedOnce(t *testing.T) {
	u := newInProcess(t).userIn(t)
	var requests output
	a := new(archive)
	a.put("first half, second half")
	web := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		content, isFirst := *a.content.Load(), requests.String() == ""
		tag := `"` + hashOfText(content) + `"`
		w.Header().Set("ETag", tag)
		if r.Header.Get("If-None-Match") != tag {
			fmt.Fprintf(&requests, "send [%s]\n", r.Header.Get("Range"))
		}
		if !isFirst {
			http.ServeContent(w, r, "", time.Time{}, strings.NewReader(content))
			return
		}
		w.Header().Set("Content-Length", fmt.Sprint(len(content)))
		fmt.Fprint(w, content[:10])
		w.(http.Flusher).Flush()
		<-r.Context().Done()
	}))
	t.Cleanup(web.Close)
	site := u.addWatchedSite("cache", 4, policy.Policy{Fetch: policy.Fetch{URLs: []string{web.URL + "/"}}})
	run := func() userapi.Ref { return u.run("inputs", "file", web.URL+"/x") }

	// The job that fetches is aborted. One of those that wait resumes.
	aborted := run()
	site.waitForFiles(u, "cache/part/*", "first half", 1)
	waiting := []userapi.Ref{run(), run()}
	site.waitForFiles(u, "attempts/*/work/inputs.sh", "#!", 3)
	u.noError(u.client.Abort(t.Context(), aborted))
	u.wantAnswer("first half, second half", append(waiting, run())...)
	u.wantCount(&requests, "send [bytes=10-]", 1)
	u.wantCount(&requests, "send", 2)

	a.put("a new content")
	u.wantAnswer("a new content", run(), run())
	u.wantCount(&requests, "send", 3)

	const uploaded = "an upload"
	u.wantAnswer(uploaded, u.runWithUpload("file", uploaded), u.runWithUpload("file", uploaded))
	u.wantCount(&site.requests, "content/"+hashOfText(uploaded), 1)
	writeFile(t, filepath.Join(site.cfg.State, "cache", "sha256", hashOfText(uploaded)), "a poison!")
	u.wantAnswer(uploaded, u.runWithUpload("file", uploaded))
	u.wantCount(&site.requests, "content/"+hashOfText(uploaded), 2)

	const result = "packed/a.txt:made here\n"
	maker := u.runWithUpload("packed", zipOf(u, "a.txt", "made here"))
	u.wantAnswer(result, maker)
	u.wantAnswer(result, u.run("inputs", "file", "consort:"+maker.ID+"/answer"))
	u.wantCount(&site.requests, "content/"+hashOfText(result), 0)
}

// waitForFiles waits until some files of the agent's state begin with a text.
func (s *watchedSite) waitForFiles(u *user, pattern, text string, want int) {
	u.Helper()
	eventually(u, "the site has "+pattern, func() error {
		paths, err := filepath.Glob(filepath.Join(s.cfg.State, pattern))
		paths = slices.DeleteFunc(paths, func(path string) bool {
			data, _ := os.ReadFile(path)
			return !bytes.HasPrefix(data, []byte(text))
		})
		if len(paths) < want {
			return fmt.Errorf("there are only %q", paths)
		}
		return err
	})
}

func TestUnpackedInputs(t *testing.T) {
	u := newInProcess(t).userIn(t)
	u.addWatchedSite("small", 4, policy.Policy{Unpack: policy.Unpack{MaxSize: 10}})
	run := func(pairs ...string) userapi.Ref { return u.runWithUpload("packed", zipOf(u, pairs...)) }

	u.wantAnswer("packed/a.txt:one\npacked/b/c.txt:two\n", run("a.txt", "one", "b/c.txt", "two"))
	u.wantFailure(`input packed: cannot unpack the file: "../inputs.sh": a path must not`, run("../inputs.sh", "id"))
	u.wantFailure("too large for this site: the limit is 10 bytes", run("a", "eleven bytes"))
	u.wantFailure("supported: zip, tar", u.runWithUpload("packed", "plain text"))
}

// zipOf makes a zip file from names and contents.
func zipOf(u *user, pairs ...string) string {
	var b strings.Builder
	w := zip.NewWriter(&b)
	for pair := range slices.Chunk(pairs, 2) {
		f, err := w.Create(pair[0])
		u.noError(err)
		_, err = io.WriteString(f, pair[1])
		u.noError(err)
	}
	u.noError(w.Close())
	return b.String()
}
