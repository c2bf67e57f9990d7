package staging

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"consort/shared/siteapi"
	"consort/shared/testenv"
)

func loginRules(c siteapi.Credential, urls ...string) Rules {
	return Rules{URLs: urls, MaxBytes: 1 << 20, Credential: &c, Owner: "ada"}
}

// echoLogin answers with the login that it got.
func echoLogin(w http.ResponseWriter, r *http.Request) {
	text("got:"+r.Header.Get("Authorization")+r.Header.Get("Cookie")+r.Header.Get("X-Key"))(w, r)
}

func TestCredentialStaysBelowItsPrefixes(t *testing.T) {
	var home string
	other := web(t, map[string]http.HandlerFunc{
		"/echo": echoLogin, "/back": func(w http.ResponseWriter, r *http.Request) { to(home+"/in/echo")(w, r) },
	})
	home = web(t, map[string]http.HandlerFunc{
		"/in/echo": echoLogin, "/inside": echoLogin, "/in/within": to("/in/echo"), "/in/out": to("/inside"),
		"/in/away": to(other + "/echo"), "/in/round": to(other + "/back"),
	})
	for login, c := range map[string]siteapi.Credential{
		"Bearer t0ken":       {Kind: siteapi.CredentialToken, Secret: "t0ken"},
		"k3y":                {Kind: siteapi.CredentialToken, Secret: "k3y", Header: "X-Key"},
		`CADC_SSO="a=b"`:     {Kind: siteapi.CredentialCookie, Secret: `CADC_SSO="a=b"`},
		"Basic YWRhOnAgdw==": {Kind: siteapi.CredentialPassword, User: "ada", Secret: "p w"},
	} {
		c.Prefixes = []string{home + "/in"}
		for address, sent := range map[string]string{
			home + "/in/echo": login, home + "/in/within": login, other + "/echo": "",
			home + "/inside": "", home + "/in/out": "", home + "/in/away": "", home + "/in/round": "",
		} {
			got, err := newCache(t, 1<<20).Download(t.Context(), &Downloader{}, address, loginRules(c, home+"/", other+"/"))
			if err != nil || got.SHA256 != sha([]byte("got:"+sent)) {
				t.Errorf("%s with a %s: the server did not get %q as the login: %v", address, c.Kind, sent, err)
			}
		}
	}
}

func TestRefusedCredential(t *testing.T) {
	other := web(t, map[string]http.HandlerFunc{"/": status(401)})
	home := web(t, map[string]http.HandlerFunc{
		"/in/401": status(401), "/in/403": status(403), "/in/404": status(404), "/out": status(401),
		"/in/away": to(other + "/file"), "/in/login": to(other + "/sso"),
	})
	rules := loginRules(siteapi.Credential{Kind: "token", Secret: "x", Prefixes: []string{home + "/in/"}},
		home+"/", other+"/file")
	for path, words := range map[string]string{
		"/in/401": "401", "/in/403": "403", "/out": "none of the credential's prefixes", "/in/away": "both prefixes", "/in/login": "/sso",
	} {
		_, err := newCache(t, 1<<20).Download(t.Context(), &Downloader{}, home+path, rules)
		if !errors.Is(err, ErrCredential) || IsTransient(err) || !strings.Contains(err.Error(), words) {
			t.Errorf("%s: got %v, want a final ErrCredential with %q", path, err, words)
		}
	}
	_, err := newCache(t, 1<<20).Download(t.Context(), &Downloader{}, home+"/in/404", rules)
	want(t, err, ErrNoFile)
}

// TestCacheSeparatesOwners uses a server that confirms a version without looking at the login.
func TestCacheSeparatesOwners(t *testing.T) {
	var bodies atomic.Int64
	home := web(t, map[string]http.HandlerFunc{"/": func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("ETag", `"1"`)
		switch {
		case r.Header.Get("If-None-Match") != "":
			w.WriteHeader(http.StatusNotModified)
		case r.Header.Get("Authorization") != "Bearer right":
			w.WriteHeader(http.StatusForbidden)
		default:
			bodies.Add(1)
			text("private")(w, r)
		}
	}})
	cache := newCache(t, 1<<20)
	ada := loginRules(siteapi.Credential{Kind: "token", Secret: "right", Prefixes: []string{home}}, home+"/")
	for range 2 {
		_, err := cache.Download(t.Context(), &Downloader{}, home+"/f", ada)
		check(t, err)
	}
	if bodies.Load() != 1 {
		t.Errorf("the owner's two jobs fetched the file %d times, want once", bodies.Load())
	}

	bob := loginRules(siteapi.Credential{Kind: "token", Secret: "wrong", Prefixes: []string{home}}, home+"/")
	bob.Owner = "bob"
	_, err := cache.Download(t.Context(), &Downloader{}, home+"/f", bob)
	want(t, err, ErrCredential)
	_, err = cache.Download(t.Context(), &Downloader{}, home+"/f", Rules{URLs: ada.URLs, MaxBytes: ada.MaxBytes})
	want(t, err, ErrNoFile)
}

func TestDownloadContinuesWithNewSecret(t *testing.T) {
	const content = "first half, second half"
	var requests atomic.Int64
	home := web(t, map[string]http.HandlerFunc{"/": func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("ETag", `"1"`)
		switch {
		case requests.Add(1) == 1:
			w.Header().Set("Content-Length", "23")
			text(content[:10])(w, r)
		case r.Header.Get("Authorization") != "Bearer new":
			w.WriteHeader(http.StatusUnauthorized)
		case r.Header.Get("Range") != "bytes=10-":
			t.Errorf("the range after the renewal is %q, want bytes=10-", r.Header.Get("Range"))
		default:
			http.ServeContent(w, r, "", time.Time{}, strings.NewReader(content))
		}
	}})
	cache := newCache(t, 1<<20)
	rules := loginRules(siteapi.Credential{Kind: "token", Secret: "old", Prefixes: []string{home}}, home+"/")
	_, err := cache.Download(t.Context(), &Downloader{}, home+"/f", rules)
	want(t, err, ErrCredential)
	rules.Credential.Secret = "new"
	if got, err := cache.Download(t.Context(), &Downloader{}, home+"/f", rules); got.SHA256 != sha([]byte(content)) {
		t.Errorf("with the new secret: got %+v and %v, want the whole file", got, err)
	}
}

func TestDownloadFromS3(t *testing.T) {
	server := testenv.NewMinIO(t)
	key, err := os.ReadFile(server.SecretFile)
	check(t, err)
	server.Put("J12%2B34%20%C3%A4%3D%281%29.fits", "an object")
	address := siteapi.FetchURL("s3://files/J12+34%20ä=(1).fits", server.URL, "")
	keys := siteapi.Credential{
		Kind: "s3", User: testenv.S3AccessKey, Secret: strings.TrimSpace(string(key)), Prefixes: []string{server.URL},
	}

	// Keys of the site's account are not used.
	t.Setenv("AWS_ACCESS_KEY_ID", keys.User)
	t.Setenv("AWS_SECRET_ACCESS_KEY", keys.Secret)
	cache := newCache(t, 1<<20)
	_, err = cache.Download(t.Context(), &Downloader{}, address, Rules{URLs: []string{server.URL + "/"}, MaxBytes: 99})
	want(t, err, ErrNoFile)

	for _, keys.Region = range []string{"", "", "eu-wrong-1"} { // from the second on, the cache has a version
		got, err := cache.Download(t.Context(), &Downloader{}, address, loginRules(keys, server.URL+"/"))
		if err != nil || got.SHA256 != sha([]byte("an object")) || got.Name != "J12+34 ä=(1).fits" {
			t.Errorf("in the region %q: got %+v and %v, want the object", keys.Region, got, err)
		}
	}
	_, err = cache.Download(t.Context(), &Downloader{}, address+"-missing", loginRules(keys, server.URL+"/"))
	if !errors.Is(err, ErrNoFile) || !strings.Contains(err.Error(), ": the bucket has no such key") {
		t.Errorf("a missing object: got %v, want ErrNoFile with the words of S3", err)
	}
	keys.Secret = "wrong"
	_, err = cache.Download(t.Context(), &Downloader{}, address, loginRules(keys, server.URL+"/"))
	if !errors.Is(err, ErrCredential) || !strings.Contains(err.Error(), "SignatureDoesNotMatch") {
		t.Errorf("with a wrong key: got %v, want ErrCredential with the server's code", err)
	}
}

// TestLoginAtSecondHost: the login sends the client back with a code, for which the first host sets a cookie.
func TestLoginAtSecondHost(t *testing.T) {
	var home string
	store := web(t, map[string]http.HandlerFunc{"/": echoLogin})
	login := web(t, map[string]http.HandlerFunc{"/": func(w http.ResponseWriter, r *http.Request) {
		if _, password, _ := r.BasicAuth(); password != "right" {
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		to(home+"/back")(w, r)
	}})
	home = web(t, map[string]http.HandlerFunc{
		"/back": with("Set-Cookie", "session=1", to("/file")),
		"/file": func(w http.ResponseWriter, r *http.Request) {
			to(map[string]string{"": login, "session=1": store}[r.Header.Get("Cookie")])(w, r)
		},
	})
	rules := loginRules(siteapi.Credential{Kind: "password", User: "ada", Secret: "right", Prefixes: []string{home}},
		home+"/", login+"/", store+"/")
	_, err := newCache(t, 99).Download(t.Context(), &Downloader{}, home+"/file", rules)
	want(t, err, ErrNotExpired)

	rules.Credential.Prefixes = []string{home, login}
	if got, err := newCache(t, 99).Download(t.Context(), &Downloader{}, home+"/file", rules); got.SHA256 != sha([]byte("got:")) {
		t.Errorf("got %+v and %v, want the file from a store that has got neither login nor cookie", got, err)
	}
}

func TestRequesterPays(t *testing.T) {
	bucket := web(t, map[string]http.HandlerFunc{"/": func(w http.ResponseWriter, r *http.Request) {
		isSigned := strings.Contains(r.Header.Get("Authorization"), "x-amz-request-payer")
		if r.URL.Path != "/there" || !isSigned || r.Header.Get("X-Amz-Request-Payer") != "requester" {
			http.Error(w, "<Error><Code>AccessDenied</Code></Error>", http.StatusForbidden)
		}
	}})
	rules := loginRules(siteapi.Credential{Kind: "s3", User: "A", Secret: "B", Prefixes: []string{bucket}}, bucket+"/")
	wantCause := func(path string, kind error, words string) {
		t.Helper()
		_, err := newCache(t, 99).Download(t.Context(), &Downloader{}, bucket+path, rules)
		if !errors.Is(err, kind) || !strings.Contains(fmt.Sprint(err), words) {
			t.Errorf("%s: got %v, want %v with %q", path, err, kind, words)
		}
	}
	wantCause("/there", ErrNotExpired, "--requester-pays")
	rules.Credential.RequesterPays = true
	wantCause("/there", nil, "")
	wantCause("/missing", ErrNotExpired, "the object does not exist")
	rules.Credential = nil
	wantCause("/there", ErrNoFile, "the bucket is private; for a private bucket, store its keys")
}

func TestNewCookieReplacesTheStoredOne(t *testing.T) {
	home := web(t, map[string]http.HandlerFunc{"/echo": echoLogin, "/": with("Set-Cookie", "a=new", to("/echo"))})
	rules := loginRules(siteapi.Credential{Kind: "cookie", Secret: "a=old; b=1", Prefixes: []string{home}}, home+"/")
	if got, err := newCache(t, 99).Download(t.Context(), &Downloader{}, home, rules); got.SHA256 != sha([]byte("got:b=1; a=new")) {
		t.Errorf("the server did not get the cookies b=1; a=new: %v", err)
	}
}
