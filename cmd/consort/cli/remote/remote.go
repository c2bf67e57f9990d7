// Package remote runs commands at a cluster through the user's own ssh, all in one login.
package remote

import (
	"bufio"
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"slices"
	"strings"
	"time"
	"unicode"

	"consort/shared/shellword"
)

// Shell is a POSIX shell at the other end. It reads a line only after the answer to the last one, so a command can read
// what follows its line.
type Shell struct {
	System string // as "uname -sm" prints it
	Home   string

	ssh  *exec.Cmd // or a local shell
	in   io.WriteCloser
	out  *bufio.Reader
	mark string // begins the line after the output of a command
}

// Open logs in. ssh asks for passwords at the terminal, and writes its messages and banners to messages.
func Open(ctx context.Context, destination string, options []string, messages io.Writer) (*Shell, error) {
	s := newShell()
	// The login shell can be csh or fish, which read this line like sh.
	start := "/bin/sh -c '" + s.loop() + "'"
	s.ssh = exec.CommandContext(ctx, "ssh", slices.Concat(options, []string{"-T", "-x", "-a", "-e", "none",
		"-o", "RemoteCommand=none", "--", destination, start})...)
	return s.start("ssh "+destination, messages)
}

// ofLogin are the variables that a local shell inherits. An agent must not keep the others, such as tokens or the id of a job.
var ofLogin = strings.Fields(`HOME USER LOGNAME SHELL PATH XDG_RUNTIME_DIR DBUS_SESSION_BUS_ADDRESS SLURM_CONF SLURM_CONF_SERVER
	SSL_CERT_FILE SSL_CERT_DIR http_proxy https_proxy no_proxy HTTP_PROXY HTTPS_PROXY NO_PROXY`)

// OpenLocal starts a shell on this machine, without ssh.
func OpenLocal(ctx context.Context, getenv func(string) string, messages io.Writer) (*Shell, error) {
	s := newShell()
	s.ssh = exec.CommandContext(ctx, "/bin/sh", "-c", s.loop())
	s.ssh.Dir = getenv("HOME")
	if s.ssh.Dir == "" {
		return nil, errors.New("HOME is not set")
	}
	for _, name := range ofLogin {
		if value := getenv(name); value != "" {
			s.ssh.Env = append(s.ssh.Env, name+"="+value)
		}
	}
	return s.start("sh", messages)
}

func newShell() *Shell { return &Shell{mark: "consort-" + rand.Text()} }

func (s *Shell) loop() string {
	return `printf "\n` + s.mark + ` 0\n"; while read -r line; do eval "$line"; done`
}

func (s *Shell) start(name string, messages io.Writer) (*Shell, error) {
	s.ssh.Stderr, s.ssh.WaitDelay = messages, time.Second
	out, outErr := s.ssh.StdoutPipe()
	in, inErr := s.ssh.StdinPipe()
	if err := cmp.Or(outErr, inErr); err != nil {
		return nil, err
	}
	if err := s.ssh.Start(); err != nil {
		return nil, err
	}
	s.in, s.out = in, bufio.NewReader(out)

	text, err := s.answer() // what the login has printed
	if err == nil {
		text, err = s.Run(`uname -sm && echo "$HOME"`, nil)
	}
	if s.System, s.Home, _ = strings.Cut(text, "\n"); err != nil {
		s.Close()
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return s, nil
}

func (s *Shell) answer() (string, error) {
	var text strings.Builder
	for {
		line, err := s.out.ReadString('\n')
		status, isEnd := strings.CutPrefix(line, s.mark)
		if !isEnd && err == nil {
			text.WriteString(line)
			continue
		}
		said := strings.TrimSpace(text.String())
		if err != nil {
			return "", errors.New(strings.TrimSuffix("the connection has ended: "+said, ": "))
		} else if status != " 0\n" {
			return "", errors.New(said)
		}
		return said, nil
	}
}

func (s *Shell) send(line string) error {
	if strings.ContainsFunc(line, unicode.IsControl) {
		return errors.New("a name or an option has a control character, such as a line break, which cannot be " +
			"sent to the cluster's shell")
	}
	_, err := io.WriteString(s.in, line+"\n")
	return err
}

// Run returns the output of a line, which is also its error. The line must read all of input, or end the shell.
func (s *Shell) Run(line string, input []byte) (string, error) {
	if err := s.send("{ " + line + `; } 2>&1; printf '\n` + s.mark + ` %s\n' $?`); err != nil {
		return "", err
	}
	_, _ = s.in.Write(input) // the answer has the reason
	return s.answer()
}

// Put replaces a private file in one step. check is a line that must accept the new one, which is "$new".
func (s *Shell) Put(path string, data []byte, check string) error {
	_, err := s.Run(fmt.Sprintf(`new=%s.$$; (umask 077 && mkdir -p "${new%%/*}" && head -c %d >"$new") && `+
		`[ "$(sha256sum <"$new")" = '%x  -' ] && %s && mv -f "$new" %[1]s || { rm -f "$new"; exit 1; }`,
		shellword.Quote(path), len(data), sha256.Sum256(data), check), data)
	if err != nil {
		return fmt.Errorf("write %s: %w", path, err)
	}
	return nil
}

// Finish runs the last line, with which the user can talk, and reports whether it has succeeded.
func (s *Shell) Finish(line string, in io.Reader, out io.Writer) (bool, error) {
	if err := s.send("{ " + line + "; } 2>&1; exit"); err != nil {
		return false, err
	}
	go func() {
		_, _ = io.Copy(s.in, in) // the line may read nothing
		s.in.Close()
	}()
	_, err := io.Copy(out, s.out)
	_ = s.ssh.Wait() // a master of ssh can keep its streams open
	return s.ssh.ProcessState.Success(), err
}

// Close logs out.
func (s *Shell) Close() {
	s.in.Close()
	_ = s.ssh.Wait() // Finish may have done that
}
