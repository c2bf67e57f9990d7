package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"consort/cmd/consort/cli/history"
	"consort/shared/flagvalue"
	"consort/shared/userapi"
	"consort/shared/uws"
)

// This file is the program's side of c.run in Python. A call is a "consort run" that never waits for a job: one call
// submits, and another one, with the option attach, delivers the files. The package and the program are upgraded apart,
// so the names in the JSON must stay.

// pythonCall arrives on standard input, which has no limit of size, and which neither other users nor jobs can see.
type pythonCall struct {
	Server       string              `json:"server"`
	Token        string              `json:"token"`       // empty: anonymous
	IsOwn        bool                `json:"own"`         // see userapi.Config.IsOwn
	Authorities  []string            `json:"authorities"` // PEM files, in addition to those of the system
	RetrySeconds float64             `json:"retrySeconds"`
	Words        []string            `json:"words"`
	Options      map[string][]string `json:"options"`
	Table        string              `json:"table"` // the content of a file for --rows

	answer pythonAnswer
}

// pythonAnswer is all of standard output.
type pythonAnswer struct {
	Job     string   `json:"job,omitempty"`
	Sweep   string   `json:"sweep,omitempty"`
	Where   string   `json:"where,omitempty"` // see userapi.SweepChange
	Options []string `json:"options"`         // all that a call can have

	HasOtherRows bool `json:"hasOtherRows,omitempty"` // the sweep has rows of other calls, and Where cannot leave them out

	Error   string           `json:"error,omitempty"`
	Kind    string           `json:"kind,omitempty"` // see kindOfError
	Problem *userapi.Problem `json:"problem,omitempty"`
}

func (a *App) pythonCommand() *cobra.Command {
	return &cobra.Command{
		Use:    "__python-run",
		Hidden: true,
		Args:   argumentCount(0, 0),
		RunE:   func(cmd *cobra.Command, _ []string) error { return a.answerPython(cmd.Context()) },
	}
}

func (a *App) answerPython(ctx context.Context) error {
	call := new(pythonCall)
	if err := json.NewDecoder(a.In).Decode(call); err != nil {
		return fmt.Errorf("read the call of the Python package: %w", err)
	}
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE) // a delivery outlasts the restart of a kernel

	inner := *a
	inner.In = strings.NewReader("")
	inner.Out = a.Err
	inner.python = call

	if err := inner.newScriptRun().runForPython(ctx); err != nil {
		lines := append([]string{err.Error()}, a.adviceFor(err)...)
		call.answer.Error = strings.Join(lines, "\n")
		call.answer.Kind = kindOfError(err)
		call.answer.Problem, _ = errors.AsType[*userapi.Problem](err)
	}
	return a.printJSON(call.answer)
}

func kindOfError(err error) string {
	switch {
	case errors.Is(err, errFilesNotReady):
		return "later"
	case errors.Is(err, errIncomplete):
		return "incomplete"
	case exitStatus(err) == exitUsage:
		return "usage"
	case userapi.IsTemporary(err):
		return "unreachable"
	}
	return ""
}

func (r *scriptRun) runForPython(ctx context.Context) error {
	(&cobra.Command{Use: "consort"}).AddCommand(r.cmd) // messages name the command, and it has no global flags
	r.cmd.SetContext(ctx)
	if err := r.readPythonOptions(); err != nil {
		return err
	}
	if r.abortOnExit {
		return usageError(nil, "abort_on_exit is for a command that waits; in Python, call abort() in a finally block")
	}

	r.asked.Words = r.python.Words
	r.asked.SkipsNotebooks = true
	return r.run(ctx)
}

func (r *scriptRun) readPythonOptions() error {
	call := r.python
	flags := r.cmd.Flags()
	flags.BoolVar(&r.quiet, "quiet", false, "")
	flags.VisitAll(func(f *pflag.Flag) { call.answer.Options = append(call.answer.Options, f.Name) })

	for _, name := range slices.Sorted(maps.Keys(call.Options)) {
		if err := setOption(flags, name, call.Options[name]); err != nil {
			return usageError(nil, "%v", err)
		}
	}
	if call.Table != "" {
		r.pythonTables().write(call.Table, call.Table)
		must(flags.Set("rows", r.pythonTables().file(call.Table)))
	}
	return flagvalue.ExpandHome(r.cmd, nil)
}

func setOption(flags *pflag.FlagSet, name string, values []string) error {
	flag := flags.Lookup(name)
	if flag == nil {
		return fmt.Errorf("there is no option --%s", name)
	}
	if _, isList := flag.Value.(pflag.SliceValue); !isList && len(values) > 1 {
		return fmt.Errorf("--%s takes one value, not %d", name, len(values))
	}

	for _, value := range values {
		if value == "false" && flag.DefValue == "false" { // some switches act by being given
			continue
		}
		if err := flags.Set(name, value); err != nil {
			return err
		}
	}
	return nil
}

// connection returns the server and the login of the caller. Variables and saved logins do not apply.
func (call *pythonCall) connection() (userapi.Config, error) {
	cfg := userapi.Config{Server: call.Server, Token: call.Token, IsOwn: call.IsOwn}
	cfg.RetryFor = max(time.Millisecond, time.Duration(call.RetrySeconds*float64(time.Second)))

	var authorities []byte
	for _, file := range call.Authorities {
		pem, err := os.ReadFile(file)
		if err != nil {
			return cfg, fmt.Errorf("read the certificate authorities: %w", err)
		}
		authorities = fmt.Appendf(authorities, "%s\n", pem)
	}
	cfg.RootCAs = withSystemRoots(authorities)
	return cfg, nil
}

// errFilesNotReady makes Python call again, so that no process waits for a job.
var errFilesNotReady = errors.New("the job's files have not reached the server yet")

// checkEnded is follow without the wait and the logs.
func (r *scriptRun) checkEnded(ctx context.Context, job *userapi.Job) error {
	switch phase := uws.Phase(job.Phase); {
	case phase == uws.Aborted:
		return r.checkFilesReady(ctx, job.ID)
	case phase.Final(), phase == uws.Held:
		return nil
	}
	return errFilesNotReady
}

// checkFilesReady is awaitFiles without the wait.
func (r *scriptRun) checkFilesReady(ctx context.Context, job string) error {
	var offset int64
	for {
		chunk, err := r.c.AttemptLog(ctx, job, 0, "stderr", offset, 0)
		if err != nil || chunk.Complete {
			return err
		}
		if len(chunk.Data) == 0 {
			return errFilesNotReady
		}
		offset = chunk.Next
	}
}

// leaveToPython notes that a job or a sweep has files to deliver. The note outlasts the Python process.
func (r *scriptRun) leaveToPython(id string) error {
	note, _ := json.Marshal(map[string]string{ // it has only texts
		"server": r.python.Server, "directory": r.script.Origin.Here,
		"job": r.python.answer.Job, "sweep": r.python.answer.Sweep,
	})
	r.undelivered().write(id, string(note))
	if r.undelivered().read(id) == "" {
		return adviseAttaching(fmt.Errorf("%s has started, but the directory %s cannot be written, so Python will "+
			"not download the files automatically", id, r.undelivered().dir), id)
	}
	return nil
}

// markDelivered tells Python that the files have arrived, whichever command has delivered them.
func (r *scriptRun) markDelivered(id string) {
	err := os.Remove(r.undelivered().file(id))
	if err != nil && r.python != nil && !errors.Is(err, fs.ErrNotExist) {
		r.insist("Warning: the next consort.connect() will download these files again, because their download "+
			"could not be recorded: %v", err)
	}
}

// followRenames corrects the notes of the jobs whose project has another name now.
func (a *App) followRenames(record *history.Record) {
	notes := a.undelivered()
	if entries, _ := os.ReadDir(notes.dir); len(entries) == 0 {
		return
	}
	for _, step := range record.Steps() {
		var note map[string]string
		if step.IsDelivered || json.Unmarshal([]byte(notes.read(step.ID)), &note) != nil {
			continue
		}
		if directory := note["directory"]; directory != step.Dir && directory != "" {
			note["directory"] = step.Dir
			text, _ := json.Marshal(note) // it has only texts
			notes.write(step.ID, string(text))
		}
	}
}
