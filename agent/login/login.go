// Package login finds out which environment the agent's account has after a login. A personal site gives it to its
// owner's scripts, as sbatch would. It is read on the agent's machine, because many login scripts do nothing in a job.
package login

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"consort/agent/batch/program"
	"consort/agent/policy"
	"consort/shared/lazyregexp"
)

// Environment is what a login shell passes to its commands.
type Environment struct {
	Variables        map[string]string
	Functions        []string // of bash, such as module; each is its definition
	Umask            string
	Stack, OpenFiles string // as ulimit prints them

	FunctionVariables []string // Functions as bash exports them, and other odd names, as NAME=value
	Limits            []string // all that Slurm can pass on, such as "-s 8192"

	Warning string // for the owner, if the interactive login has failed
}

const (
	timeout = 30 * time.Second
	life    = 3 * time.Second // so that the rows of a sweep share a login, and an edit of .bashrc counts at once
)

var last struct {
	sync.Mutex
	*Environment
	read          time.Time
	isInteractive bool
}

// Read starts the user's shell. Many files, such as Debian's .bashrc, end early unless it is interactive. The result must
// not be changed.
func Read(ctx context.Context, isInteractive bool) (e *Environment, err error) {
	last.Lock()
	defer last.Unlock()
	if time.Since(last.read) < life && last.isInteractive == isInteractive {
		return last.Environment, nil
	}
	if isInteractive {
		e, err = askInteractive(ctx)
	} else {
		e, err = ask(ctx, nil)
	}
	if err == nil {
		last.Environment, last.read, last.isInteractive = e, time.Now(), isInteractive
	}
	return e, err
}

// reaperName makes this program become the shell in its arguments. That then inherits the daemons that its login starts,
// such as ssh-agent, and ends them. Each job would leave some otherwise.
const reaperName = "consort-login"

func init() {
	if len(os.Args) > 2 && os.Args[0] == reaperName {
		_ = unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0) // a login works without it
		fmt.Fprintln(os.Stderr, unix.Exec(os.Args[1], os.Args[2:], append(os.Environ(), fmt.Sprint("CONSORT_LOGIN=", os.Getpid()))))
		os.Exit(1)
	}
}

// umaskAndLimits are the words of bash for the first settingFields fields that parse takes.
const (
	umaskAndLimits = `$(umask; ulimit -s; ulimit -n) "$(for o in c d f l m n s t u v; do printf "%s " -$o; ulimit -$o; done)"`
	settingFields  = 4
)

// Each shell reads this command in the same way. With the blank, most do not add it to their history.
const (
	mark    = "\x00consort\x00"
	command = ` exec /bin/bash --norc -c 'printf "%s\0" "" consort ` + umaskAndLimits + `; ` +
		`/usr/bin/env -0; printf "\0consort\0"; exec pkill -P $CONSORT_LOGIN'`
)

func ask(ctx context.Context, variables []string, options ...string) (*Environment, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, timeout, errTimeout)
	defer cancel()
	shell := cmp.Or(os.Getenv("SHELL"), "/bin/bash")
	cmd := exec.CommandContext(ctx, shell, slices.Concat([]string{"-l"}, options, []string{"-c", command})...)
	if strings.HasSuffix(shell, "csh") { // it is a login shell only without arguments
		cmd.Args = []string{"-" + filepath.Base(shell)}
	}
	cmd.Path, cmd.Args = "/proc/self/exe", append([]string{reaperName, cmd.Path}, cmd.Args...)
	var out, messages strings.Builder
	cmd.Stdin = strings.NewReader(command + "\n") // also for a shell that the login starts in its place
	cmd.Stdout, cmd.Stderr, cmd.Dir, cmd.Env = &out, &messages, os.Getenv("HOME"), beforeLogin(shell)
	cmd.Env = append(cmd.Env, variables...)
	cmd.SysProcAttr, cmd.WaitDelay = &syscall.SysProcAttr{Setsid: true}, 5*time.Second
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	err := cmd.Run()

	parts := strings.Split(out.String(), mark)
	if len(parts) != 3 {
		err = cmp.Or(context.Cause(ctx), err, errors.New("a start-up file exits the shell"))
		return nil, fmt.Errorf("the login of %s does not reach a prompt (%w): %q", shell, err, lastWords(messages.String()))
	}
	return parse(strings.Split(parts[1], "\x00")), nil
}

// beforeLogin returns the variables that sshd would set, and those by which the agent finds Slurm.
func beforeLogin(shell string) []string {
	env := []string{"SHELL=" + shell, "TERM=dumb", "PATH=" + policy.DefaultPath}
	common, _ := os.ReadFile("/etc/environment") // some systems have none
	for line := range strings.Lines(string(common)) {
		if name, value, _ := strings.Cut(strings.TrimSpace(line), "="); policy.MaySet(name) {
			env = append(env, name+"="+strings.Trim(value, `"'`))
		}
	}
	return append(env, program.Inherit("HOME", "USER", "LOGNAME", "SLURM_CONF", "SLURM_CONF_SERVER")...)
}

var (
	// ofSession matches the variables that are wrong in another process or on another machine.
	ofSession = lazyregexp.New(
		`^(_|(OLD)?PWD|SHLVL|TERM|TMUX|STY|ZELLIJ|DISPLAY|HOST(NAME)?|PS\d|XDG_RUNTIME_DIR|(SSH|DBUS)_\w+)$`)
	function = lazyregexp.New(`^BASH_FUNC_([\w.:-]+)(%%|\(\))$`)
)

func parse(fields []string) *Environment {
	e := &Environment{Umask: fields[0], Stack: fields[1], OpenFiles: fields[2], Variables: map[string]string{}}
	e.Limits = strings.Split(fields[3], "\n")
	for _, field := range fields[settingFields:] {
		name, value, _ := strings.Cut(field, "=")
		if m := function.FindStringSubmatch(name); m != nil {
			e.Functions = append(e.Functions, m[1]+" "+value)
			e.FunctionVariables = append(e.FunctionVariables, field)
		} else if policy.MaySet(name) && !ofSession.MatchString(name) {
			e.Variables[name] = value
		}
	}
	return e
}

// Adopt gives this process the variables of a login, such as PATH and proxies. ssh and services start it without them.
func Adopt(ctx context.Context) error {
	e, err := Read(ctx, true)
	if err != nil {
		return err
	}
	for name, value := range e.Variables {
		if name == "PATH" {
			value += ":" + cmp.Or(os.Getenv(name), policy.DefaultPath)
		}
		setErr := os.Setenv(name, value) // one bad variable does not stop the others
		err = cmp.Or(err, setErr)
	}
	return err
}

// Conda returns the folder of an environment by its name or its path, or "" if only the command conda can find it.
func (e *Environment) Conda(name string) string {
	v := e.Variables
	if filepath.IsAbs(name) {
		return name
	} else if strings.Contains(name, "/") {
		return filepath.Join(v["HOME"], strings.TrimPrefix(name, "~/"))
	}
	roots := []string{strings.TrimSuffix(v["CONDA_EXE"], "/bin/conda"), v["MAMBA_ROOT_PREFIX"], v["HOME"] + "/.conda"}
	var all []string
	for _, dir := range filepath.SplitList(cmp.Or(v["CONDA_ENVS_PATH"], v["CONDA_ENVS_DIRS"])) {
		all = append(all, filepath.Join(dir, name))
	}
	for _, root := range roots {
		if name != "base" {
			root = filepath.Join(root, "envs", name)
		}
		all = append(all, root)
	}
	for _, dir := range all {
		if _, err := os.Stat(dir + "/conda-meta"); err == nil && filepath.IsAbs(dir) {
			return dir
		}
	}
	return ""
}
