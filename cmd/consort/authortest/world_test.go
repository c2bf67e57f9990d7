package authortest

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"mime/multipart"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"consort/cmd/consort/cli"
	"consort/coordinator"
	"consort/coordinator/coordtest"
)

// user runs commands.
type user struct {
	t             *testing.T
	server, token string
	in            io.Reader
}

type world struct {
	*coordtest.World
	alice, bob, operator user
}

// newWorld starts a coordinator at which alice is an author.
func newWorld(t *testing.T, change ...func(*coordinator.Config)) *world {
	w := &world{World: coordtest.NewWorld(t, change...)}
	as := func(token string) user { return user{t: t, server: w.URL, token: token, in: strings.NewReader("")} }
	w.alice, w.bob, w.operator = as(coordtest.Alice), as(coordtest.Bob), as(coordtest.Operator)
	w.operator.ok("user set alice --role author")
	return w
}

// run runs a command: the words of line, and more arguments.
func (u user) run(ctx context.Context, messages io.Writer, line string, more ...string) (status int, out string) {
	var data bytes.Buffer
	env := map[string]string{"CONSORT_SERVER": u.server, "CONSORT_TOKEN": u.token}
	app := &cli.App{In: u.in, Out: &data, Err: messages, Getenv: func(name string) string { return env[name] }}
	status = app.Run(ctx, app.Root(), append(strings.Fields(line), more...))
	return status, strings.TrimSpace(data.String())
}

// want checks the exit status of a command, and that it prints a text. It returns the standard output.
func (u user) want(status int, text, line string, more ...string) string {
	u.t.Helper()
	var messages bytes.Buffer
	got, out := u.run(u.t.Context(), &messages, line, more...)
	if got != status || !strings.Contains(out+messages.String(), text) {
		u.t.Fatalf("%s %q: status %d, want %d and %q:\n%s\n%s", line, more, got, status, text, out, &messages)
	}
	return out
}

func (u user) ok(line string, more ...string) string {
	u.t.Helper()
	return u.want(0, "", line, more...)
}

// source returns a definition.toml with more keys at its top.
func source(name, version, more string) string {
	return fmt.Sprintf(`format = 1
name = %q
version = %q
title = "Mine"
files = ["bin/run.sh"]
run.script = "bin/run.sh"
output = [{ name = "answer", main = true, file = "answer.txt" }]
%s`, name, version, more)
}

// folder writes a definition into a new folder.
func folder(t *testing.T, source, script string) string {
	dir := t.TempDir()
	write(t, filepath.Join(dir, "definition.toml"), source)
	write(t, filepath.Join(dir, "bin", "run.sh"), "#!/bin/sh\n"+script+"\n")
	return dir
}

func write(t *testing.T, path, text string) string {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func wantFile(t *testing.T, want string, path ...string) {
	t.Helper()
	if got, err := os.ReadFile(filepath.Join(path...)); err != nil || string(got) != want {
		t.Errorf("%v: %q, %v; want %q", path, got, err, want)
	}
}

// upload sends pairs of name and content as a multipart form. A name can be followed by "|" and a file name.
func (w *world) upload(token, path string, pairs ...string) *coordtest.Answer {
	var body bytes.Buffer
	m := multipart.NewWriter(&body)
	for i := 0; i < len(pairs); i += 2 {
		name, file, _ := strings.Cut(pairs[i], "|")
		part, _ := m.CreateFormFile(name, file)
		_, _ = io.WriteString(part, pairs[i+1])
	}
	_ = m.Close()
	return w.Do(coordtest.Request{Method: "POST", Path: path, Token: token, Type: m.FormDataContentType(), Body: &body})
}
