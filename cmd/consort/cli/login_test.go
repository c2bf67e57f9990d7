package cli

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"consort/coordinator"
	"consort/coordinator/auth"
	"consort/coordinator/coordtest"
	"consort/shared/userapi"
)

// home is a user's home folder. Its commands get no server and no token.
type home struct{ dir string }

// run runs a command. It returns its output and its exit status.
func (h home) run(ctx context.Context, in string, messages io.Writer, args ...string) (string, int) {
	var out bytes.Buffer
	env := map[string]string{"HOME": h.dir}
	app := &App{
		In: strings.NewReader(in), Out: &out, Err: messages, Version: "1.0.0",
		Getenv: func(key string) string { return env[key] },
	}
	status := app.Run(ctx, app.Root(), args)
	return out.String(), status
}

// whoami returns the user whom the server sees, and the messages of the command.
func (h home) whoami(t *testing.T, args ...string) (name, messages string) {
	t.Helper()
	var text strings.Builder
	out, _ := h.run(t.Context(), "", &text, append([]string{"user", "show", "-o", "json"}, args...)...)
	var account userapi.Account
	if out != "" {
		if err := json.Unmarshal([]byte(out), &account); err != nil {
			t.Fatal(err)
		}
	}
	return account.Name, text.String()
}

var loginAddress = regexp.MustCompile(`(?s)  http\S+(/login/program\?request=\S+)\n.*code: ([A-Z]{4}-[A-Z]{4})\n`)

// startLogin runs "consort login" until it waits for the browser. It returns the path of the page and the code. done
// receives the exit status.
func (h home) startLogin(t *testing.T, args ...string) (page, code string, done <-chan int) {
	t.Helper()
	r, w := io.Pipe()
	status := make(chan int, 1)
	go func() {
		_, s := h.run(t.Context(), "", w, append([]string{"login"}, args...)...)
		w.Close()
		status <- s
	}()
	var text []byte
	for part := make([]byte, 4096); ; {
		n, err := r.Read(part)
		text = append(text, part[:n]...)
		if m := loginAddress.FindSubmatch(text); m != nil {
			go io.Copy(io.Discard, r)
			return string(m[1]), string(m[2]), status
		}
		if err != nil {
			t.Fatalf("the command ended: %s", text)
		}
	}
}

// TestLogin logs in from a browser, uses the login, and logs out.
func TestLogin(t *testing.T) {
	n := coordtest.New(t)
	h := home{t.TempDir()}
	page, code, done := h.startLogin(t, n.URL+"/", "--scope", "read")

	b := coordtest.NewBrowser(t, n)
	next := b.Send(coordtest.Request{Method: "GET", Path: page}).Header.Get("Location")
	if next != "/login?next="+url.QueryEscape(page) {
		t.Fatalf("without a login, the page leads to %s", next)
	}
	b.Login(coordtest.Alice)
	coordtest.CheckHas(t, b.Open(200, page), code, machineName(), "<b>alice</b>", "change nothing")
	request := strings.TrimPrefix(page, "/login/program?request=")
	if a := b.Send(coordtest.Form("/login/program", "request", request)); a.Status != 200 {
		t.Fatalf("confirm: %d %s", a.Status, a.Text())
	}
	if status := <-done; status != exitOK {
		t.Fatalf("exit status %d", status)
	}

	if name, messages := h.whoami(t); name != "alice" {
		t.Errorf("the commands run as %q: %s", name, messages)
	}
	if name, _ := h.whoami(t, "--token", coordtest.Bob); name != "bob" {
		t.Errorf("a flag does not count more than the login: %q", name)
	}
	file := filepath.Join(h.dir, ".config/consort/logins.json")
	if info, err := os.Stat(file); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("%v, %v", info, err)
	}

	// Bob cannot take over the login by confirming it, too.
	bob := coordtest.NewBrowser(t, n).Login(coordtest.Bob)
	if a := bob.Send(coordtest.Form("/login/program", "request", request)); a.Status != 403 {
		t.Errorf("bob confirms the login of alice: %d", a.Status)
	}

	before, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if _, status := h.run(t.Context(), "", io.Discard, "logout"); status != exitOK {
		t.Errorf("log out: exit status %d", status)
	}
	if err := os.WriteFile(file, before, 0o600); err != nil { // as if it was copied
		t.Fatal(err)
	}
	want := "consort: your login at " + n.URL + " has expired or was revoked; run consort login\n"
	if name, messages := h.whoami(t); name != "" || messages != want {
		t.Errorf("after the logout: %q, %q, want %q", name, messages, want)
	}
}

func TestLoginByPassword(t *testing.T) {
	n := coordtest.New(t)
	h := home{t.TempDir()}
	var messages strings.Builder
	_, status := h.run(t.Context(), "alice\nwrong\n", &messages, "login", n.URL, "--password")
	if status != exitAuth || !strings.Contains(messages.String(), "Password of alice at "+n.URL) {
		t.Errorf("wrong password: exit status %d: %s", status, &messages)
	}
	in := "alice\n" + coordtest.Alice + "\n" // a token can be the password
	if _, status := h.run(t.Context(), in, io.Discard, "login", n.URL, "--password"); status != exitOK {
		t.Errorf("exit status %d", status)
	}
	if name, messages := h.whoami(t); name != "alice" {
		t.Errorf("the commands run as %q: %s", name, messages)
	}
}

// TestLoginWithoutNeed checks that a server such as consort dev becomes the current one without a login.
func TestLoginWithoutNeed(t *testing.T) {
	n := coordtest.New(t, func(c *coordinator.Config) { c.Auth = auth.Config{AnonymousOperator: true} })
	h := home{t.TempDir()}
	var messages bytes.Buffer
	if _, status := h.run(t.Context(), "", &messages, "login", n.URL); status != exitOK ||
		!strings.Contains(messages.String(), "needs no login") {
		t.Errorf("%d %s", status, messages.String())
	}
	if _, status := h.run(t.Context(), "", io.Discard, "job", "ls"); status != exitOK {
		t.Errorf("list jobs: exit status %d", status)
	}
}

// TestDamagedLogins checks that a file that cannot be used gives an error.
func TestDamagedLogins(t *testing.T) {
	for _, c := range []struct {
		text string
		mode os.FileMode
		want string
	}{
		{"{", 0o600, "delete it, and run consort login"},
		{"{}", 0o644, "chmod 600"},
	} {
		h := home{t.TempDir()}
		file := filepath.Join(h.dir, ".config/consort/logins.json")
		if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(file, []byte(c.text), c.mode); err != nil {
			t.Fatal(err)
		}
		if _, messages := h.whoami(t); !strings.Contains(messages, c.want) {
			t.Errorf("%s: %q does not contain %q", c.text, messages, c.want)
		}
	}
}
