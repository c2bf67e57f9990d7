package staging

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"strings"
	"time"

	"consort/agent/transfer"
	"consort/shared/prov"
	"consort/shared/siteapi"
)

var (
	// ErrNotAllowed means that the site's policy does not allow a URL or the target of a redirect, or that the host
	// has a private address.
	ErrNotAllowed = errors.New("the site's policy does not allow this URL")
	// ErrNoFile means that there is no public file at a URL. Trying again is useless.
	ErrNoFile = errors.New("there is no public file at this URL")
	// ErrTooLarge means that a file is larger than the limit.
	ErrTooLarge = errors.New("the file is too large")
)

var (
	errIdle = errors.New("the server sent nothing")
	errSlow = errors.New("the server sends too slowly")
)

const (
	maxRedirects = 20          // as in browsers
	defaultIdle  = time.Minute // without a byte
	// A download may be slow, but at a lower rate even one megabyte would take three hours.
	defaultMinRate = 100 // bytes per second
	defaultWindow  = 5 * time.Minute
)

// Downloader fetches files by their URLs. It sends no Referer, and only the credential of the Rules. The zero value is
// ready.
type Downloader struct {
	Limit *transfer.Limit // of the bandwidth; may be nil

	Agent   string        // User-Agent header; empty: "consort-agent"
	Idle    time.Duration // longest time without data; 0: a minute
	MinRate int64         // bytes per second that the server must send on average; 0: 100
	Window  time.Duration // time over which the average is computed; 0: five minutes
	TLS     *tls.Config   // nil: the system's roots
}

// Rules limit one download.
type Rules struct {
	URLs     []string // patterns of allowed URLs, also for redirects; see siteapi.CheckURLPattern
	MaxBytes int64    // bytes

	Restrictions []siteapi.Restriction // URLs that are never allowed

	Credential *siteapi.Credential // nil: none
	Owner      string              // of the job; see isPersonal
	AfterLogin bool                // a DataLink answer that was fetched with a credential names the file
	Via        string              // URL of the DataLink answer that names this file and no other; may be empty

	// Reserve is told the size of a large file before its first byte, if the server names it. Its error ends the download
	// with ErrDisk. It may be nil.
	Reserve func(size int64) error
}

// receiver handles a response. It must read body instead of the response's own.
type receiver func(resp *http.Response, body io.Reader) error

// request sends one GET request and follows its redirects. condition has the header fields that ask for less than the
// whole file; without them, receive gets only responses with status 200. See Cache.Download for the errors.
func (d *Downloader) request(
	ctx context.Context, address string, rules Rules, condition http.Header, receive receiver,
) error {
	u, err := siteapi.ParseURL(address)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrNoFile, err)
	}
	if err := rules.check(u); err != nil {
		return err
	}

	if err := d.get(ctx, u, rules, condition, receive); err != nil {
		return fmt.Errorf("fetch %s: %w", prov.PublicURL(u.String()), err)
	}
	return nil
}

func (d *Downloader) get(ctx context.Context, u *url.URL, rules Rules, condition http.Header, receive receiver) error {
	idle := cmp.Or(d.Idle, defaultIdle)
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	watchdog := time.AfterFunc(idle, func() { cancel(fmt.Errorf("%w: for %v", errIdle, idle)) })
	defer watchdog.Stop()

	req, err := http.NewRequestWithContext(ctx, http.MethodGet, u.String(), nil)
	if err != nil {
		return withoutURL(ctx, err)
	}
	req.URL.RawQuery = escapeQuery(req.URL.RawQuery)
	maps.Copy(req.Header, condition)
	req.Header.Set("Accept", "*/*")
	req.Header.Set("User-Agent", cmp.Or(d.Agent, "consort-agent"))
	req.Header.Set("Accept-Encoding", "identity") // the file itself, not compressed

	jar, _ := cookiejar.New(nil) // it never fails
	client := &http.Client{Transport: &guardedTransport{rules, d.TLS, jar}, CheckRedirect: rules.follow}
	resp, err := client.Do(req)
	if err != nil {
		return withoutURL(ctx, err)
	}
	defer resp.Body.Close()
	if err := rules.checkLogin(resp, condition != nil); err != nil {
		return err
	}
	if err := checkResponse(resp, rules.MaxBytes, condition != nil); err != nil {
		if target := redirectTarget(resp); target != "" {
			return fmt.Errorf("%w (after a redirect to %s)", err, target)
		}
		return err
	}

	body := &rateReader{
		r: resp.Body, watchdog: watchdog, idle: idle,
		minRate: cmp.Or(d.MinRate, defaultMinRate), window: cmp.Or(d.Window, defaultWindow),
	}

	counted := io.TeeReader(d.Limit.Reader(ctx, body), transfer.MeterOf(ctx))
	err = receive(resp, http.MaxBytesReader(nil, io.NopCloser(counted), rules.MaxBytes))
	var tooLarge *http.MaxBytesError
	if errors.As(err, &tooLarge) {
		return fmt.Errorf("%w: the limit is %d bytes", ErrTooLarge, rules.MaxBytes)
	}
	if err != nil {
		return withoutURL(ctx, err)
	}
	return nil
}

// escapeQuery escapes what a browser escapes in a pasted query, such as the spaces in "QUERY=SELECT * FROM stars".
func escapeQuery(query string) string {
	var b strings.Builder
	for _, c := range []byte(query) {
		if c <= ' ' || c > '~' || strings.IndexByte(`"'<>`, c) >= 0 {
			fmt.Fprintf(&b, "%%%02X", c)
		} else {
			b.WriteByte(c)
		}
	}
	return b.String()
}

// redirectTarget returns where redirects have led, for users; "" if there were none.
func redirectTarget(resp *http.Response) string {
	if resp.Request.Response == nil {
		return ""
	}
	return withoutQuery(resp.Request.URL)
}

// withoutQuery returns the target of a redirect for users. The query of a login page often has the URL that was asked
// for, with its secrets.
func withoutQuery(u *url.URL) string {
	path, _, _ := strings.Cut(u.EscapedPath(), ";") // the id of a session may follow
	return fmt.Sprintf("%s://%s%.200s", u.Scheme, u.Host, path)
}

// withoutURL removes the URL that net/http puts in front of an error. It returns the cause if the context has ended.
func withoutURL(ctx context.Context, err error) error {
	if cause := context.Cause(ctx); cause != nil {
		return cause
	}
	if e, ok := errors.AsType[*url.Error](err); ok {
		return e.Err
	}
	return err
}

// checkResponse returns an error if a response does not have the file.
func checkResponse(resp *http.Response, most int64, isConditional bool) error {
	switch code := resp.StatusCode; {
	case isTemporary(resp):
		return newStatusError(resp)
	case code != http.StatusOK && isConditional && code < http.StatusBadRequest:
		return nil
	case code != http.StatusOK && isConditional:
		return errOtherVersion // a plain request shows whether the condition or the file is the cause
	case code == http.StatusUnauthorized, code == http.StatusForbidden:
		return missingLogin(resp)
	case code != http.StatusOK:
		return fmt.Errorf("%w: the server returned %d %s", ErrNoFile, code, http.StatusText(code))
	case resp.ContentLength > most:
		return fmt.Errorf("%w: it has %d bytes; the limit is %d", ErrTooLarge, resp.ContentLength, most)
	}
	return nil
}

// check returns an error if a URL must not be fetched.
func (r *Rules) check(u *url.URL) error {
	if !siteapi.URLAllowed(r.URLs, u) || siteapi.IsRestricted(r.Restrictions, u) {
		return fmt.Errorf("%w: %s", ErrNotAllowed, prov.PublicURL(u.String()))
	}
	return nil
}

// checkRedirect decides about a redirect. It removes the Referer, because the URL before may have a secret key.
func (r *Rules) checkRedirect(req *http.Request, via []*http.Request) error {
	if len(via) > maxRedirects {
		return fmt.Errorf("%w: the server redirected more than %d times, finally to %s; it may need cookies or a login",
			ErrNoFile, maxRedirects, withoutQuery(req.URL))
	}
	u, err := siteapi.ParseURL(req.URL.String())
	if err != nil {
		return fmt.Errorf("%w: the server redirects to a URL that cannot be fetched: %w", ErrNoFile, err)
	}
	if err := r.check(u); err != nil {
		return err
	}
	u.RawQuery = escapeQuery(u.RawQuery)
	req.URL, req.Host = u, ""
	req.Header.Del("Referer")
	return nil
}

// rateReader ends a download that is idle or too slow. It measures only the time spent waiting for the server, not
// that of a slow disk.
type rateReader struct {
	r        io.Reader
	watchdog *time.Timer
	idle     time.Duration
	minRate  int64 // bytes per second
	window   time.Duration

	waited time.Duration // in the current window
	got    int64
}

func (l *rateReader) Read(b []byte) (int, error) {
	begun := time.Now()
	l.watchdog.Reset(l.idle)
	n, err := l.r.Read(b)
	l.watchdog.Stop()
	l.waited += time.Since(begun)
	l.got += int64(n)
	if err == nil && l.waited >= l.window {
		err = l.checkRate()
	}
	return n, err
}

// checkRate checks the average rate of the window, and begins the next one.
func (l *rateReader) checkRate() error {
	rate := float64(l.got) / l.waited.Seconds()
	if rate < float64(l.minRate) {
		return fmt.Errorf("%w: %.0f bytes per second over %v, the minimum is %d", errSlow, rate, l.window, l.minRate)
	}
	l.waited, l.got = 0, 0
	return nil
}
