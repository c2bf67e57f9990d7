// Package program has what all adapters share that use a batch system by its commands: how a command runs, the steps of
// a submit, and the checks for consort-agent doctor. It knows no batch system.
package program

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"time"

	"consort/agent/batch"
	"consort/shared/lazyregexp"
)

const (
	defaultTimeout = 30 * time.Second
	// submitFactor is how much longer than other commands a submit may take. A site may have a script in place of the
	// command that does more, and a submit that is ended too early is repeated for ever.
	submitFactor = 4
	// maxMessage is how many bytes of standard error are kept.
	maxMessage = 4 << 10
)

// Runner runs the commands of one batch system. The zero value is usable.
type Runner struct {
	Timeout time.Duration // of each command; 0: 30 s. A submit has four times as long

	// Env are variables for all commands, as NAME=value. Commands also get LC_ALL=C, TZ=UTC and the agent's PATH, HOME and
	// USER, unless Env has them. Other variables of the agent are left out, because many change what the commands do.
	Env []string
}

// Inherit returns those of the named variables that the agent has, for Runner.Env.
func Inherit(names ...string) (env []string) {
	for _, name := range names {
		if value, found := os.LookupEnv(name); found {
			env = append(env, name+"="+value)
		}
	}
	return env
}

// Command is one call of a command.
type Command struct {
	Name     string // searched in the agent's PATH, if it has no slash
	Args     []string
	Env      []string  // in addition to Runner.Env
	Stdin    io.Reader // nil: no input
	IsSubmit bool      // it has more time
	StopAt   string    // the command is killed when it writes this to standard error; empty: never

	// EndsWithAgent kills the command if the agent dies, so that it cannot act after the next agent has looked for its result.
	EndsWithAgent bool

	Starter []string // runs in place of Name, with Args as its last arguments
	Dir     string   // empty: that of the agent
	OnlyEnv []string // replaces all other variables, unless it is nil
}

// Answer is what a command returned.
type Answer struct {
	Out     string // standard output
	Message string // the beginning of standard error in one line, without the name of the command
	Err     error  // why the command failed, with its name; nil: its exit code was 0

	Started    bool // false: the command could not be started
	IsComplete bool // false: the command was killed
	IsStopped  bool // it was killed because of Command.StopAt
}

// Run runs a command without a shell. At the time limit, it kills the command with all its processes.
func (r Runner) Run(ctx context.Context, c Command) Answer {
	limit := cmp.Or(r.Timeout, defaultTimeout)
	if c.IsSubmit {
		limit *= submitFactor
	}
	limited, cancel := context.WithTimeout(ctx, limit)
	defer cancel()

	argv := slices.Concat([]string{c.Name}, c.Args)
	if c.Starter != nil {
		argv = slices.Concat(c.Starter, c.Args)
	}
	cmd := exec.CommandContext(limited, argv[0], argv[1:]...)
	cmd.Dir = c.Dir
	cmd.Env = slices.Concat([]string{"LC_ALL=C", "TZ=UTC"}, Inherit("PATH", "HOME", "USER"), r.Env, c.Env)
	if c.OnlyEnv != nil {
		cmd.Env = c.OnlyEnv
	}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // a site may have scripts in place of the commands
	if c.EndsWithAgent {
		runtime.LockOSThread() // the kernel watches the thread that has started the command
		defer runtime.UnlockOSThread()
		cmd.SysProcAttr.Pdeathsig = syscall.SIGKILL
	}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	cmd.WaitDelay = min(limit, 10*time.Second) // on a busy node, the agent can be late with reading the answer

	var out bytes.Buffer
	messages := &messages{stopAt: c.StopAt, stop: cancel}
	cmd.Stdin, cmd.Stdout, cmd.Stderr = c.Stdin, &out, messages
	err := cmd.Run()
	a := Answer{
		Out: out.String(), Message: OneLine(c.Name, string(messages.data)), Started: cmd.Process != nil,
		IsStopped: messages.isStopped, IsComplete: cmd.ProcessState != nil && cmd.ProcessState.Exited(),
	}

	switch {
	case err == nil:
		return a
	case ctx.Err() != nil:
		err = ctx.Err()
	case errors.Is(limited.Err(), context.DeadlineExceeded):
		err = fmt.Errorf("no answer after %v", limit)
	case a.Message != "":
		err = errors.New(a.Message)
	}
	a.Err = fmt.Errorf("%s: %w", c.Name, err)
	return a
}

// Query runs a command that changes nothing if it fails, and returns its output. Errors wrap batch.ErrUnavailable.
func (r Runner) Query(ctx context.Context, name string, args ...string) (string, error) {
	a := r.Run(ctx, Command{Name: name, Args: args})
	if a.Err != nil {
		return "", fmt.Errorf("%w: %w", batch.ErrUnavailable, a.Err)
	}
	return a.Out, nil
}

// messages collects what a command writes to standard error.
type messages struct {
	data      []byte
	stopAt    string
	stop      context.CancelFunc
	isStopped bool
}

func (m *messages) Write(p []byte) (int, error) {
	m.data = append(m.data, p[:min(len(p), maxMessage-len(m.data))]...)
	if m.stopAt != "" && bytes.Contains(m.data, []byte(m.stopAt)) {
		m.isStopped = true
		m.stop()
	}
	return len(p), nil
}

var colour = lazyregexp.New(`\x1b\[[0-9;?]*[A-Za-z]`)

// WithoutColours removes the control sequences for terminals from a text.
func WithoutColours(text string) string { return colour.ReplaceAllString(text, "") }

// OneLine returns the beginning of what a command has printed in one line, without the name of the command.
func OneLine(name, text string) string {
	var lines []string
	for line := range strings.Lines(strings.ToValidUTF8(WithoutColours(text[:min(len(text), maxMessage)]), "?")) {
		line = strings.TrimPrefix(strings.TrimPrefix(line, name+": "), "error: ")
		if line = strings.TrimSpace(line); line != "" {
			lines = append(lines, line)
		}
	}
	return strings.Join(lines, "; ")
}

// Output runs a command with all variables of the agent. input is for its standard input.
func Output(ctx context.Context, input, name string, args ...string) (string, error) {
	runner := Runner{Env: append(os.Environ(), "LC_ALL=C")}
	a := runner.Run(ctx, Command{Name: name, Args: args, Stdin: strings.NewReader(input)})
	return strings.TrimSpace(a.Out), a.Err
}
