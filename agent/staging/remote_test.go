package staging

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"consort/shared/siteapi"
)

// origin is a web server whose answers a test changes, and a cache for it.
type origin struct {
	*testing.T
	cache *Cache
	url   string
	rules Rules

	mu      sync.Mutex
	answers []http.HandlerFunc // for the next requests; the last one is repeated
	asked   string             // the conditions of the requests
}

func newOrigin(t *testing.T) *origin {
	o := &origin{T: t, cache: newCache(t, 1000)}
	o.url = web(t, map[string]http.HandlerFunc{"/": func(w http.ResponseWriter, r *http.Request) {
		o.mu.Lock()
		o.asked += "[" + r.Header.Get("Range") + r.Header.Get("If-None-Match") + "]"
		answer := o.answers[0]
		o.answers = o.answers[min(1, len(o.answers)-1):]
		o.mu.Unlock()
		answer(w, r)
	}}) + "/"
	o.rules = Rules{URLs: []string{o.url}, MaxBytes: 100}
	return o
}

// download restarts the cache, and downloads the file.
func (o *origin) download(ctx context.Context, answers ...http.HandlerFunc) (Download, error) {
	o.mu.Lock()
	o.answers, o.asked = answers, ""
	o.mu.Unlock()
	c, err := OpenCache(o.cache.cfg)
	check(o.T, err)
	return c.Download(ctx, new(Downloader), o.url, o.rules)
}

func (o *origin) want(content, asked string, answers ...http.HandlerFunc) {
	o.Helper()
	got, err := o.download(o.Context(), answers...)
	check(o.T, err)
	data, err := os.ReadFile(o.cache.file(got.SHA256))
	check(o.T, err)
	o.mu.Lock()
	defer o.mu.Unlock()
	if string(data) != content || got.SHA256 != sha(data) || got.Size != int64(len(data)) || got.Scheme != "http" ||
		o.asked != asked {
		o.Errorf("got %q (%v) by %s, want %q by %s", data, got, o.asked, content, asked)
	}
}

func (o *origin) wantError(target error, answers ...http.HandlerFunc) {
	o.Helper()
	_, err := o.download(o.Context(), answers...)
	want(o.T, err, target)
}

func with(key, value string, h http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set(key, value)
		h(w, r)
	}
}

func dated(content string, modified time.Time) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		http.ServeContent(w, r, "", modified, strings.NewReader(content))
	}
}

func tagged(content, tag string) http.HandlerFunc {
	return with("ETag", tag, dated(content, time.Time{}))
}

func TestCachedURLIsNeverStale(t *testing.T) {
	o := newOrigin(t)
	o.want("one", "[]", tagged("one", `"1"`))
	o.want("one", `["1"]`, tagged("not sent", `"1"`))
	o.want("two", `["1"]`, tagged("two", `"2"`))
	o.want("new", `["2"]["2"][][]`, to("/b"), tagged("new", `"2"`), to("/b"), tagged("new", `"2"`))

	o = newOrigin(t)
	day := time.Date(2020, 1, 2, 0, 0, 0, 0, time.UTC)
	o.want("one", "[]", dated("one", day))
	o.want("one", "[bytes=0-0]", dated("one", day))
	o.want("old", "[bytes=0-0][]", dated("old", day.Add(-time.Hour)))
	check(t, os.Remove(o.cache.file(sha([]byte("old")))))
	o.want("old", "[]", dated("old", day.Add(-time.Hour)))

	for _, uncertain := range []func(string) http.HandlerFunc{
		text,
		func(s string) http.HandlerFunc { return tagged(s, `W/"1"`) },
		func(s string) http.HandlerFunc { return with("Cache-Control", "private", tagged(s, `"1"`)) },
		func(s string) http.HandlerFunc {
			return with("Date", day.Format(http.TimeFormat), with("ETag", `"1"`, dated(s, day)))
		},
	} {
		o = newOrigin(t)
		o.want("one", "[]", uncertain("one"))
		o.want("two", "[]", uncertain("two"))
	}
}

// TestSignedRedirect: the target of a redirect has another query each time.
func TestSignedRedirect(t *testing.T) {
	var requests atomic.Int64
	sign := func(w http.ResponseWriter, r *http.Request) { to(fmt.Sprint("/b?signature=", requests.Add(1)))(w, r) }
	const first, again = "[bytes=0-0][bytes=0-0]", "[bytes=0-0][bytes=0-0][][]"

	o, cut := newOrigin(t), with("ETag", `"1"`, with("Content-Length", "6", text("abc")))
	o.want("abcdef", "[][][bytes=3-][bytes=3-]", sign, cut, sign, tagged("abcdef", `"1"`))
	o.want("abcdef", first, sign, tagged("unsent", `"1"`))
	o.want("size", again, sign, tagged("size", `"1"`), sign, tagged("size", `"1"`))
	o.want("ETag", again, sign, tagged("ETag", `"2"`), sign, tagged("ETag", `"2"`))
	o.want("path", again, to("/c?a"), tagged("path", `"2"`), to("/c?a"), tagged("path", `"2"`))

	o, day := newOrigin(t), time.Date(2020, 1, 2, 0, 0, 0, 0, time.UTC) // a time does not identify a file
	o.want("one", "[][]", sign, dated("one", day))
	o.want("two", again, sign, dated("two", day), sign, dated("two", day))
}

func TestCachedURLNeedsPermission(t *testing.T) {
	o, file := newOrigin(t), tagged("one", `"1"`)
	o.want("one", "[]", file)
	o.wantError(ErrNoFile, status(http.StatusForbidden))
	o.wantError(ErrNotAllowed, to("http://other.invalid/"))
	o.rules.MaxBytes = 2
	o.wantError(ErrTooLarge, file)
	o.rules = Rules{MaxBytes: 100}
	o.wantError(ErrNotAllowed, file)
}

func TestDownloadResumes(t *testing.T) {
	cut, whole := with("ETag", `"1"`, with("Content-Length", "6", text("abc"))), tagged("abcdef", `"1"`)
	newOrigin(t).want("abcdef", "[][bytes=3-][bytes=3-]", cut, status(http.StatusBadGateway), whole)
	newOrigin(t).want("ABCDEF", "[][bytes=3-][]", cut, tagged("ABCDEF", `"2"`))
	newOrigin(t).want("A", "[][bytes=3-][]", cut, tagged("A", `"2"`))
	newOrigin(t).want("abcdef", "[][bytes=3-]", cut, with("ETag", `"1"`, text("abcdef"))) // no ranges

	sum := sha256.Sum256([]byte("abcdef"))
	named := with("Repr-Digest", "sha-256=:"+base64.StdEncoding.EncodeToString(sum[:])+":", cut)
	newOrigin(t).want("abcdef", "[][bytes=3-]", named, whole)
	newOrigin(t).wantError(ErrMismatch, named, tagged("abcDEF", `"1"`))

	for onDisk, asked := range map[string]string{"abc": "[bytes=3-]", "abc??": "[bytes=3-]", "a?c": "[]", "a": "[]"} {
		o := newOrigin(t)
		ctx, stop := context.WithCancel(t.Context())
		_, err := o.download(ctx, cut, func(_ http.ResponseWriter, r *http.Request) {
			stop()
			<-r.Context().Done()
		})
		want(t, err, context.Canceled)
		check(t, writeFile(o.cache.part(noteKey(o.url)), onDisk))
		o.want("abcdef", asked, whole)
	}
}

// TestWaitersShareDownload: without a validator, callers share a request, but not one that is older than their call.
func TestWaitersShareDownload(t *testing.T) {
	c := newCache(t, 1000)
	var requests atomic.Int64
	begun, finish := make(chan struct{}), make(chan struct{})
	address := web(t, map[string]http.HandlerFunc{"/": func(w http.ResponseWriter, _ *http.Request) {
		n := requests.Add(1)
		if n == 1 {
			close(begun)
			<-finish
		}
		fmt.Fprint(w, n)
	}})
	var wg sync.WaitGroup
	expect := func(content string) {
		wg.Go(func() {
			got, err := c.Download(t.Context(), new(Downloader), address, Rules{URLs: []string{address}, MaxBytes: 9})
			if err != nil || got.SHA256 != sha([]byte(content)) {
				t.Errorf("want the answer to request %s, got %v, %v", content, got, err)
			}
		})
	}
	expect("1")
	<-begun
	for range 5 {
		expect("2")
	}
	for users := 0; users < 6; runtime.Gosched() {
		c.locks.mu.Lock()
		users = c.locks.locks[noteKey(address)].users
		c.locks.mu.Unlock()
	}
	close(finish)
	wg.Wait()
}

func TestPartsAndNotesAreBounded(t *testing.T) {
	c := newCache(t, 250)
	for i := range byte(10) {
		want(t, c.Get(t.Context(), sha([]byte{i}), 200, func(_ context.Context, w io.Writer, _ int64) error {
			_, _ = w.Write(make([]byte, 100))
			return io.ErrUnexpectedEOF
		}), io.ErrUnexpectedEOF)
	}
	if left := names(t, c.partDir()); len(left) != 2 {
		t.Errorf("partial files: %q", left)
	}

	dir := t.TempDir()
	for i := range maxNotes {
		check(t, writeFile(filepath.Join(dir, fmt.Sprint(i)), ""))
	}
	check(t, storeNote(filepath.Join(dir, "new"), 1))
	if left := names(t, dir); len(left) != maxNotes || left[maxNotes-1] != "new" {
		t.Errorf("%d notes", len(left))
	}
}

func FuzzVersionOf(f *testing.F) {
	f.Add("bytes 3-5/6", `"1"`, "sha-256=:x:")
	f.Fuzz(func(t *testing.T, part, tag, digest string) {
		h := http.Header{"Content-Range": {part}, "Etag": {tag}, "Repr-Digest": {digest}}
		v, offset := new(Rules).versionOf(&http.Response{
			StatusCode: http.StatusPartialContent, Header: h, Request: httptest.NewRequest(http.MethodGet, "/", nil),
		})
		if offset != -1 && (offset < 0 || offset >= v.Size) || max(len(v.ETag), len(digestOf(h).Hex)) > maxValidator {
			t.Errorf("%+v at %d", v, offset)
		}
	})
}

func TestEachValidatorResumes(t *testing.T) {
	start, whole := with("Content-Length", "6", text("abc")), tagged("abcdef", `"1"`)
	cut := with("ETag", `"1"`, start)
	for _, rule := range []string{"private", "no-store"} {
		newOrigin(t).want("abcdef", "[][bytes=3-]", with("Cache-Control", rule, cut), with("Cache-Control", rule, whole))
	}
	chunked := with("ETag", `"1"`, func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, "abc")
		w.(http.Flusher).Flush()
		panic(http.ErrAbortHandler)
	})
	newOrigin(t).want("abcdef", "[][bytes=3-]", chunked, whole)
	newOrigin(t).wantError(ErrTooLarge, chunked, tagged(strings.Repeat("a", 102), `"1"`))

	sum := "sha-256=" + sha([]byte("abcdef"))
	newOrigin(t).want("abcdef", "[][][bytes=3-][bytes=3-]",
		to("/key1/f"), with("Digest", sum, start), to("/key2/f"), with("Digest", sum, dated("abcdef", time.Time{})))

	for _, refusal := range []http.HandlerFunc{status(http.StatusForbidden), text(`<html><input type="password">`)} {
		o := newOrigin(t)
		o.rules.Credential = &siteapi.Credential{Kind: "token", Secret: "x", Prefixes: []string{o.url}}
		o.wantError(ErrCredential, cut, refusal)
		o.want("abcdef", "[bytes=3-]", whole)
	}
}

func TestSignedURL(t *testing.T) {
	o, file := newOrigin(t), with("Cache-Control", "private", tagged("one", `"1"`))
	base := o.url
	for _, c := range []struct{ owner, query, asked string }{
		{"ada", "id=1&Expires=1&Signature=a", "[]"}, {"ada", "id=1&Expires=2&Signature=b", "[bytes=0-0]"},
		{"ada", "id=2&Expires=2&Signature=c", "[]"}, {"bob", "id=1&Expires=2&Signature=b", "[]"},
		{"ada", "sig=3", "[]"}, {"ada", "sig=5", "[]"},
	} {
		o.url, o.rules.Owner = base+"?"+c.query, c.owner
		o.want("one", c.asked, file)
	}
	o.url = base + "?id=1&Expires=3&Signature=wrong"
	o.wantError(ErrNoFile, status(http.StatusForbidden))
}

// TestOtherFileWithTheSameValidator: an ETag belongs to one URL, and a checksum knows better than a time.
func TestOtherFileWithTheSameValidator(t *testing.T) {
	for tag, want := range map[string][2]string{
		`"1"`: {"two", "[bytes=0-0][]"}, `"` + sha([]byte("one")) + `"`: {"one", "[bytes=0-0]"},
	} {
		o := newOrigin(t)
		o.rules.Via, o.url = o.url+"links", o.url+"?key=night1&token=a"
		o.want("one", "[]", tagged("one", tag))
		o.url += "b"
		o.want("one", "[bytes=0-0]", tagged("one", tag))
		o.url = strings.Replace(o.url, "night1", "night2", 1)
		o.want(want[0], want[1], tagged(want[0], tag))
	}

	o := newOrigin(t)
	summed := func(s string) http.HandlerFunc {
		return with("Digest", "sha-256="+sha([]byte(s)), dated(s, time.Unix(1e9, 0)))
	}
	o.want("one", "[]", summed("one"))
	o.want("two", "[bytes=0-0][]", summed("two"))
}
