package staging

import (
	"bytes"
	"compress/flate"
	"compress/gzip"
	"compress/zlib"
	"crypto/md5"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/klauspost/compress/zstd"
)

// The answers of servers in this file are invented.

func encoded(t *testing.T, encoding, content string) string {
	var b bytes.Buffer
	var w io.WriteCloser
	switch encoding {
	case "gzip":
		w = gzip.NewWriter(&b)
	case "deflate":
		w = zlib.NewWriter(&b)
	case "zstd":
		w, _ = zstd.NewWriter(&b)
	default:
		w, _ = flate.NewWriter(&b, flate.BestSpeed)
	}
	_, err := io.WriteString(w, content)
	check(t, errors.Join(err, w.Close()))
	return b.String()
}

func TestContentEncodingIsRemoved(t *testing.T) {
	const table = "ra,dec\n"
	packed := encoded(t, "gzip", table)
	for _, c := range []struct{ name, encoding, sent, want string }{
		{"a.csv", "gzip", packed, table},
		{"a.csv", "X-Gzip", packed, table},
		{"a.csv", "deflate", encoded(t, "deflate", table), table},
		{"a.csv", "deflate", encoded(t, "raw", table), table},
		{"a.csv", "zstd", encoded(t, "zstd", table), table},
		{"a.csv", "gzip, deflate", encoded(t, "deflate", packed), table},
		{"a.csv", "UTF-8", table, table},
		{"a.csv.gz", "gzip", packed, packed},
		{"a.csv.gz", "gzip", encoded(t, "gzip", packed), packed},
	} {
		o := newOrigin(t)
		o.url += c.name
		o.want(c.want, "[]", with("Content-Encoding", c.encoding, with("ETag", `"1"`, text(c.sent))))
		o.want(c.want, `["1"]`, status(http.StatusNotModified))
	}
	zipped := func(sent string) http.HandlerFunc { return with("Content-Encoding", "gzip", text(sent)) }
	newOrigin(t).want(packed, "[]", with("Content-Type", "application/x-gzip", zipped(packed)))
	newOrigin(t).wantError(ErrTooLarge, zipped(encoded(t, "gzip", strings.Repeat("x", 1000))))
	newOrigin(t).wantError(ErrNoFile, zipped(packed[:len(packed)-3]))
	newOrigin(t).wantError(ErrNoFile, with("Content-Encoding", "br", text("x")))
}

// TestOldNoteIsNotTrusted: the first release has stored encoded files without a word.
func TestOldNoteIsNotTrusted(t *testing.T) {
	o := newOrigin(t)
	o.want("one", "[]", tagged("one", `"1"`))
	var note map[string]any
	o.cache.readNote(noteKey(o.url), &note)
	delete(note, "Format")
	o.cache.writeNote(noteKey(o.url), note)
	o.want("one", "[]", tagged("one", `"1"`))
}

func TestDigestIsChecked(t *testing.T) {
	strong, weak, b64 := sha256.Sum256([]byte("data")), md5.Sum([]byte("data")), base64.StdEncoding.EncodeToString
	for _, field := range [][2]string{
		{"Digest", "adler32=0400019b, SHA-256=" + b64(strong[:])},
		{"Digest", "md5=" + b64(weak[:])},
		{"Digest", "md5=" + hex.EncodeToString(weak[:])},
		{"Digest", "md5=" + b64([]byte(hex.EncodeToString(weak[:])))},
		{"Content-Digest", "sha-256=:" + b64(strong[:]) + ":"},
		{"Content-MD5", b64(weak[:])},
	} {
		named := func(h http.HandlerFunc) http.HandlerFunc { return with(field[0], field[1], h) }
		newOrigin(t).want("data", "[]", named(text("data")))
		newOrigin(t).want("data", "[]", named(with("Content-Encoding", "gzip", text(encoded(t, "gzip", "data")))))
		newOrigin(t).wantError(ErrMismatch, named(text("date")))
	}
	newOrigin(t).want("data", "[]", with("Digest", "md5=?", text("data")))
}

func TestNameOf(t *testing.T) {
	for _, c := range []struct{ asked, final, disposition, want string }{
		{"/J0437+4715.fits", "/0a1b.bin", "", "J0437+4715.fits"},
		{"/%C3%A9toile.fits", "", "", "étoile.fits"},
		{"/Download/file?uri=mast:HST/product/J05+22_drz.fits", "", "", "J05+22_drz.fits"},
		{"/get.php?token=a.b.c&file=night%2Fa.fits", "", "", "a.fits"},
		{"/10.5281/zenodo.1234", "/files/a.tar.gz", "", "a.tar.gz"},
		{"/fit.py", "", "", "fit.py"},
		{"/sync?token=a.secret", "", "", "sync"},
		{"/", "", "inline", ""},
		{"/a.bin", "", `attachment; filename="../b \"c\".fits"`, `b "c".fits`},
		{"/file", "", "attachment; filename=ADP.2020-01-02T03:04:05.fits", "ADP.2020-01-02T03:04:05.fits"},
		{"/file", "", `attachment; filename="e.fits"; filename*=UTF-8''%C3%A9.fits`, "é.fits"},
		{"/file", "", "attachment; filename*=iso-8859-1'fr'%E9.fits", "é.fits"},
	} {
		asked, err1 := url.Parse(c.asked)
		final, err2 := url.Parse(c.final)
		check(t, errors.Join(err1, err2))
		resp := &http.Response{Header: http.Header{}, Request: &http.Request{URL: final}}
		resp.Header.Set("Content-Disposition", c.disposition)
		if got := nameOf(asked, resp); got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}

	o := newOrigin(t)
	for _, answer := range []http.HandlerFunc{
		with("Content-Disposition", "attachment; filename=a.fits", tagged("one", `"1"`)), status(http.StatusNotModified),
	} {
		if got, err := o.download(t.Context(), answer); got.Name != "a.fits" || err != nil {
			t.Errorf("asked with %s: got %+v, %v, want the name a.fits", o.asked, got, err)
		}
	}
}

func TestPageOf(t *testing.T) {
	for _, c := range []struct {
		mediaType, content string
		want               Page
	}{
		{"text/html", "<html>Please log in</html>", WebPage},
		{"text/html", "\n<body><input name=p type='password'>", LoginPage},
		{"application/fits", "\ufeff<!-- a -->\n<!DOCTYPE HTML>", WebPage},
		{"text/html", "SIMPLE  =                    T", NoPage},
		{"text/html", "<!-- a --><VOTABLE>", NoPage},
		{"text/xml", `<?xml version="1.0"?><VOTABLE><![CDATA[<html>]]>`, NoPage},
		{"text/html", "", NoPage},
	} {
		if got, err := pageOf(strings.NewReader(c.content), c.mediaType); got != c.want || err != nil {
			t.Errorf("%+v: got %v, %v", c, got, err)
		}
	}
}

func TestWhatIsTriedAgain(t *testing.T) {
	const date, later = "Mon, 02 Jan 2006 15:04:05 GMT", "Mon, 02 Jan 2006 15:09:05 GMT"
	for name, c := range map[string]struct {
		answer    http.HandlerFunc
		transient bool
		after     time.Duration
	}{
		"429":    {with("Retry-After", "7", status(429)), true, 7 * time.Second},
		"503":    {with("Date", date, with("Retry-After", later, status(503))), true, 5 * time.Minute},
		"closed": {func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }, true, 0},
		"cut":    {with("ETag", `W/"1"`, with("Content-Length", "6", text("abc"))), true, 0},
		"404":    {status(404), false, 0},
		"501":    {status(501), false, 0},
	} {
		_, err := newOrigin(t).download(t.Context(), c.answer)
		if err == nil || IsTransient(err) != c.transient || RetryAfter(err) != c.after {
			t.Errorf("%s: %v is transient: %v, after %v; want %v, %v",
				name, err, IsTransient(err), RetryAfter(err), c.transient, c.after)
		}
	}
	if IsTransient(&net.DNSError{IsNotFound: true}) || !IsTransient(&net.DNSError{IsTimeout: true}) {
		t.Error("want a misspelt host to be final, and a name server that does not answer to be transient")
	}
}

func TestPastedQuery(t *testing.T) {
	o := newOrigin(t)
	o.url += `sync?QUERY=SELECT "é" FROM t WHERE v<3`
	o.want(`SELECT "é" FROM t WHERE v<3`, "[]", func(w http.ResponseWriter, r *http.Request) {
		text(r.FormValue("QUERY"))(w, r)
	})
}
