package request

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"mime/multipart"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"reflect"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gofiber/fiber/v2"
	"pgregory.net/rapid"

	"consort/coordinator/api/httperror"
	"consort/coordinator/content"
	"consort/coordinator/jobs"
)

func openStore(t testing.TB) *content.Store {
	t.Helper()
	s, err := content.Open(content.Config{Dir: t.TempDir(), Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// parse sends a form to a Fiber application, which reads it with ParseForm.
func parse(t testing.TB, store Store, limits Limits, kind string, body io.Reader) (*Form, error) {
	t.Helper()
	var form *Form
	var err error
	app := fiber.New(fiber.Config{
		StreamRequestBody: true, DisablePreParseMultipartForm: true, Immutable: true, DisableStartupMessage: true,
	})
	app.Post("/", func(c *fiber.Ctx) error {
		form, err = ParseForm(c, limits, store)
		return nil
	})
	r := httptest.NewRequest(http.MethodPost, "/", body)
	if kind != "" {
		r.Header.Set("Content-Type", kind)
	}
	resp, failed := app.Test(r, -1)
	if failed != nil {
		t.Fatal(failed)
	}
	resp.Body.Close()
	return form, err
}

func status(err error) int {
	if err == nil {
		return http.StatusOK
	}
	return httperror.Classify(err).Status
}

const urlencodedType = "application/x-www-form-urlencoded"

func TestFormKeepsOrderAndSpelling(t *testing.T) {
	f, err := parse(t, nil, FormLimits(), urlencodedType, strings.NewReader("Band=g&x=1&BAND=r&band=i&&empty="))
	if err != nil {
		t.Fatal(err)
	}
	want := map[string][]string{"Band": {"g", "r", "i"}, "x": {"1"}, "empty": {""}}
	if !reflect.DeepEqual(f.Values, want) {
		t.Errorf("%q", f.Values)
	}
	if _, _, err := f.Take("bAnD"); status(err) != 400 {
		t.Errorf("%v", err)
	}
	if v, given, err := f.Take("X"); v != "1" || !given || err != nil {
		t.Errorf("%q %v %v", v, given, err)
	}
	if _, given, _ := f.Take("x"); given {
		t.Error("taken twice")
	}
}

// TestTurkishCase: clients in a Turkish locale change the case of I in their own way.
func TestTurkishCase(t *testing.T) {
	for _, name := range []string{"RUNİD", "runıd"} {
		if v, _, err := (Pairs{{name, "a"}}).Form().Take("RUNID"); v != "a" || err != nil {
			t.Errorf("%s=a gives RUNID=%q, %v; want a", name, v, err)
		}
	}
}

// TestFormRoundTrip checks that any text is read correctly, from urlencoded and from multipart forms.
func TestFormRoundTrip(t *testing.T) {
	store := openStore(t)
	rapid.Check(t, func(t2 *rapid.T) {
		name := rapid.StringMatching(`[A-Za-z][A-Za-z0-9_]{0,20}`).Filter(func(s string) bool {
			return !strings.EqualFold(s, "UPLOAD")
		}).Draw(t2, "name")
		value := rapid.String().Draw(t2, "value")
		want := map[string][]string{name: {value}}
		f, err := parse(t, store, FormLimits(), urlencodedType, strings.NewReader(url.Values{name: {value}}.Encode()))
		if err != nil || !reflect.DeepEqual(f.Values, want) {
			t2.Fatalf("%+v %v", f, err)
		}
		var b bytes.Buffer
		m := multipart.NewWriter(&b)
		_ = m.WriteField(name, value)
		_ = m.Close()
		f, err = parse(t, store, FormLimits(), m.FormDataContentType(), &b)
		if err != nil || !reflect.DeepEqual(f.Values, want) {
			t2.Fatalf("%+v %v", f, err)
		}
	})
}

type part struct{ header, body string }

func multi(parts ...part) string {
	var b strings.Builder
	for _, p := range parts {
		fmt.Fprintf(&b, "--b\r\n%s\r\n\r\n%s\r\n", p.header, p.body)
	}
	return b.String() + "--b--\r\n"
}

const multiType = "multipart/form-data; boundary=b"

func field(name, value string) part {
	return part{`Content-Disposition: form-data; name="` + name + `"`, value}
}

func file(name, fileName, data string) part {
	header := `Content-Disposition: form-data; name="` + name + `"; filename="` + fileName + `"`
	return part{header + "\r\nContent-Type: image/fits", data}
}

func TestUploads(t *testing.T) {
	store := openStore(t)
	for name, c := range map[string]struct {
		parts  []part
		status int
		inputs string // of the files, with name and content
	}{
		"file":        {[]part{file("series", "a.fits", "data"), field("x", "1")}, 200, "series=a.fits:data "},
		"two":         {[]part{file("s", "a", "1"), file("s", "b", "2")}, 200, "s=a:1 s=b:2 "},
		"blank field": {[]part{file("s", "", "")}, 200, ""},
		"empty file":  {[]part{file("s", "e", "")}, 200, "s=e: "},
		"mapped":      {[]part{field("UPLOAD", "t1,param:p"), file("p", "a", "1")}, 200, "t1=a:1 "},
		"mapped, swapped": {[]part{
			field("upload", "a,param:b"), field("UPLOAD", "b,param:a"), file("a", "x", "1"), file("b", "y", "2"),
		}, 200, "b=x:1 a=y:2 "},
		"joined": {[]part{
			field("UPLOAD", "a,param:b;b,param:a"), file("a", "x", "1"), file("b", "y", "2"),
		}, 200, "b=x:1 a=y:2 "},
		"mapped text":    {[]part{field("UPLOAD", "t1,param:p"), field("p", "inline")}, 200, "t1=p:inline "},
		"missing part":   {[]part{field("UPLOAD", "t1,param:p")}, 400, ""},
		"bad table name": {[]part{field("UPLOAD", "1t,param:p"), file("p", "a", "1")}, 400, ""},
		"path in name":   {[]part{file("s", `C:\\x\\..\\evil/../passwd`, "1")}, 200, "s=passwd:1 "},
		"dots":           {[]part{file("s", "..", "1")}, 200, "s=:1 "},
		"encoded part":   {[]part{{field("a", "").header + "\r\nContent-Transfer-Encoding: base64", "eA=="}}, 415, ""},
		"latin-1 part": {
			[]part{{field("a", "").header + "\r\nContent-Type: text/plain; charset=iso-8859-1", "x"}}, 415, "",
		},
		"no UTF-8":          {[]part{field("a", "\xff")}, 400, ""},
		"attachment":        {[]part{{`Content-Disposition: attachment; name="a"`, "x"}}, 400, ""},
		"long value":        {[]part{field("a", strings.Repeat("x", 65<<10))}, 413, ""},
		"long header":       {[]part{{field("a", "").header + "\r\nX: " + strings.Repeat("x", 2<<20), "x"}}, 413, ""},
		"too many files":    {repeat(file("s", "a", "1"), 101), 413, ""},
		"100 files":         {repeat(file("s", "a", ""), 100), 200, strings.Repeat("s=a: ", 100)},
		"too much together": {repeat(field("a", strings.Repeat("x", 60<<10)), 20), 413, ""},
	} {
		f, err := parse(t, store, FormLimits(), multiType, strings.NewReader(multi(c.parts...)))
		if status(err) != c.status {
			t.Errorf("%s: %v, want %d", name, err, c.status)
			continue
		}
		if err != nil {
			continue
		}
		got := ""
		for _, u := range f.Files {
			r, err := store.Open(u.Content.SHA256)
			if err != nil {
				t.Fatal(err)
			}
			data, _ := io.ReadAll(r)
			r.Close()
			got += fmt.Sprintf("%s=%s:%s ", u.Name, u.FileName, data)
		}
		if got != c.inputs {
			t.Errorf("%s: %q, want %q", name, got, c.inputs)
		}
	}
	small := FormLimits()
	small.File = 10
	_, err := parse(t, store, small, multiType, strings.NewReader(multi(file("s", "a", "12345678901"))))
	if status(err) != 413 {
		t.Errorf("%v", err)
	}
	if _, err := parse(t, nil, small, multiType, strings.NewReader(multi(file("s", "a", "1")))); status(err) != 400 {
		t.Errorf("%v", err)
	}
	f, err := parse(
		t, store, FormLimits(), urlencodedType,
		strings.NewReader("UPLOAD=s,https%3A%2F%2Fx.org%2Fa%3Bb&upload=s,http://y"),
	)
	if err != nil || !reflect.DeepEqual(f.Values["s"], []string{"https://x.org/a;b", "http://y"}) {
		t.Errorf("%v %v", f, err)
	}
}

func repeat(p part, n int) []part {
	out := make([]part, n)
	for i := range out {
		out[i] = p
	}
	return out
}

// TestFullDisk checks that an error of the store is not reported as one of the client.
func TestFullDisk(t *testing.T) {
	_, err := parse(t, fullStore{}, FormLimits(), multiType, strings.NewReader(multi(file("s", "a", "1"))))
	if status(err) != http.StatusServiceUnavailable {
		t.Errorf("%v", err)
	}
}

type fullStore struct{}

func (fullStore) Put(context.Context, io.Reader, int64) (content.File, error) {
	return content.File{}, content.ErrDiskLow
}

// TestBodyDeadlines checks the limits for slow clients.
func TestBodyDeadlines(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var last time.Time
		b := &bodyReader{
			stream: strings.NewReader(strings.Repeat("x", 100<<10)), begun: time.Now(),
			setDeadline: func(at time.Time) error { last = at; return nil },
		}
		buffer := make([]byte, 1)
		if _, err := b.Read(buffer); err != nil || time.Until(last) > bodyPause || time.Until(last) < bodyPause-time.Second {
			t.Errorf("%v: deadline in %s", err, time.Until(last))
		}
		b.begun = time.Now().Add(-bodyGrace)
		if _, err := b.Read(buffer); err != nil || time.Until(last) > time.Second {
			t.Errorf("%v: a trickle has %s", err, time.Until(last))
		}
		if _, err := b.Read(make([]byte, 64<<10)); err != nil {
			t.Fatal(err)
		}
		if _, err := b.Read(buffer); err != nil || time.Until(last) < bodyPause-time.Second {
			t.Errorf("%v: a client that made progress has %s", err, time.Until(last))
		}
		noDeadline := func(time.Time) error { return nil }
		b = &bodyReader{stream: &timeoutReader{}, setDeadline: noDeadline, begun: time.Now()}
		if _, err := b.Read(buffer); status(err) != http.StatusRequestTimeout {
			t.Errorf("%v", err)
		}
		b = &bodyReader{stream: strings.NewReader("12345"), limit: 4, setDeadline: noDeadline, begun: time.Now()}
		if _, err := io.ReadAll(b); status(err) != http.StatusRequestEntityTooLarge {
			t.Errorf("%v", err)
		}
	})
}

type timeoutReader struct{}

func (*timeoutReader) Read([]byte) (int, error) { return 0, os.ErrDeadlineExceeded }

func TestMediaType(t *testing.T) {
	for declared, want := range map[string]string{
		"text/plain": "text/plain", "": "application/octet-stream", "x": "application/octet-stream",
		"text/plain\r\nSet-Cookie: x": "application/octet-stream", "TEXT/Plain; Charset=UTF-8": "text/plain; charset=UTF-8",
	} {
		if got := jobs.MediaType(declared); got != want {
			t.Errorf("%q: %q", declared, got)
		}
	}
}

func TestPath(t *testing.T) {
	if got := EscapePath("rest", "probe@1.0", "a b", "x/y é?#%"); got != "/rest/probe@1.0/a%20b/x/y%20%C3%A9%3F%23%25" {
		t.Error(got)
	}
	for raw, ok := range map[string]bool{
		"a": true, "a%20b": true, "%C3%A9": true, "": false, ".": false, "..": false, "%2e%2e": false, "a%2fb": false,
		"%00": false, "%7f": false, "%ff": false, "%zz": false, strings.Repeat("a", 1025): false, "...": true,
	} {
		if _, err := decodeSegment(raw); (err == nil) != ok {
			t.Errorf("%q: %v", raw, err)
		}
	}
}

// FuzzPairs checks that accepted text is UTF-8 and has the same values as in the standard library.
func FuzzPairs(f *testing.F) {
	for _, seed := range []string{"a=b&c=d", "a=%C3%A9+x", "=&&", "%zz", "a=%ff", "A=1&a=2", "a;b=c"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		pairs, err := parsePairs(text, 0)
		if err != nil {
			if s := status(err); s != 400 {
				t.Errorf("%q: %d", text, s)
			}
			return
		}
		want, err := url.ParseQuery(strings.ReplaceAll(text, ";", "%3B"))
		if err != nil {
			t.Fatalf("%q: accepted, but %v", text, err)
		}
		delete(want, "")
		got := url.Values{}
		for k, v := range pairs.All() {
			got.Add(k, v)
		}
		if !reflect.DeepEqual(got, want) {
			t.Errorf("%q: %v, want %v", text, got, want)
		}
	})
}

// FuzzMultipart checks that any input is either a form or an error of the client.
func FuzzMultipart(f *testing.F) {
	for _, seed := range []string{
		multi(field("a", "b"), file("c", "d", "e")), multi(field("UPLOAD", "x,param:y"), file("y", "z", "")), "--b",
		"--b\r\n\r\n--b--", "",
	} {
		f.Add([]byte(seed))
	}
	store := openStore(f)
	f.Fuzz(func(t *testing.T, body []byte) {
		_, err := parse(t, store, FormLimits(), multiType, bytes.NewReader(body))
		if s := status(err); s >= 500 {
			t.Errorf("%q: %v", body, errors.Unwrap(err))
		}
	})
}

// TestAmbiguousForms checks that forms are refused if a proxy could read them in another way.
func TestAmbiguousForms(t *testing.T) {
	twice := "--b\r\nContent-Disposition: form-data; name=\"a\"\r\n" +
		"Content-Disposition: form-data; name=\"b\"\r\n\r\n1\r\n--b--\r\n"
	for name, c := range map[string]struct{ kind, body, says string }{
		"two dispositions": {"multipart/form-data; boundary=b", twice, "more than one Content-Disposition"},
		"no name":          {urlencodedType, "a=1&=2", "no name"},
	} {
		if _, err := parse(t, nil, FormLimits(), c.kind, strings.NewReader(c.body)); status(err) != 400 ||
			!strings.Contains(err.Error(), c.says) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// TestJSONProblems checks that errors name the field, and use the words of JSON.
func TestJSONProblems(t *testing.T) {
	type inner struct {
		Limit int64
	}
	for text, want := range map[string]string{
		`{"title": 5}`:               "title must be a string, not a number",
		`{"inner": {"limit": "x"}}`:  "inner.limit must be a whole number that is not too large, not a string",
		`{"inner": {"limit": 1e99}}`: "inner.limit must be a whole number that is not too large, not a number",
		`{"list": {}}`:               "list must be an array, not an object",
		`[]`:                         "it must be an object, not an array",
		`{"title": `:                 "it is incomplete",
		`{"at": "yesterday"}`:        "a value has the wrong form",
	} {
		var v struct {
			Title string
			Inner inner
			List  []string
			At    time.Time
		}
		if got := jsonProblem(json.Unmarshal([]byte(text), &v)); !strings.EqualFold(got, want) {
			t.Errorf("%s: %q, want %q", text, got, want)
		}
	}
}

func TestNamesOfAFormAreLimited(t *testing.T) {
	var body strings.Builder
	for i := range maxNames {
		fmt.Fprintf(&body, "%x=1&", i)
	}
	for last, want := range map[string]int{"0=2": http.StatusOK, "other=1": http.StatusRequestEntityTooLarge} {
		if _, err := parse(t, nil, FormLimits(), urlencodedType, strings.NewReader(body.String()+last)); status(err) != want {
			t.Errorf("with %s: got %v, want status %d", last, err, want)
		}
	}
}
