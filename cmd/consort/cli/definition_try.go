//go:build linux

package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"sync"

	"github.com/spf13/cobra"

	"consort/agent"
	"consort/agent/attempt/trial"
	"consort/agent/environment"
	"consort/agent/policy"
	"consort/shared/config"
	"consort/shared/definition"
	"consort/shared/filelist"
	"consort/shared/packages"
	"consort/shared/packages/solve"
	"consort/shared/returned"
	"consort/shared/shellword"
	"consort/shared/userapi"
)

// tryFlags are the flags of definition try.
type tryFlags struct {
	parameters, inputs []string
	dir, policy        string
	test, example      bool
}

func (a *App) tryCommand() *cobra.Command {
	var f tryFlags
	cmd := command("try FOLDER", "Run your code on this machine, without a server",
		`Run a job definition on this machine in the way that a site does, and check its outputs. What the code prints goes to
standard error. The working directory is kept.

The code runs under your account, without a sandbox. PATH is the only environment variable that it gets from you. With
--policy, it gets the environment and software of a site's policy.toml instead. MPI codes are started with mpirun. The
code's [packages] are installed as at a site, once, in ~/.cache/consort.

With --example, each input that you do not set gets its example file.

With --test, the command runs each [[test]] of the definition, and checks the values that the code returns.

The exit status is 3 if the job would have failed, or if a test has not passed.`,
		`  consort definition try light-curve -f curve=@lc.csv
  consort definition try light-curve -f curve=@lc.csv -p clip=2 -d trial --policy policy.toml
  consort definition try spectrum-fit --example
  consort definition try light-curve --test`,
		argumentCount(1, 1), func(cmd *cobra.Command, args []string) error { return a.try(cmd, args[0], &f) })
	flags := cmd.Flags()
	flags.StringArrayVarP(&f.parameters, "param", "p", nil, "set a parameter, `NAME=VALUE`; repeatable")
	flags.StringArrayVarP(&f.inputs, "file", "f", nil, "set an input, `NAME=@FILE`, NAME=@FOLDER or NAME=URL; repeatable")
	flags.StringVarP(&f.dir, "dir", "d", "", "new `directory` for the job's files (default: a temporary one)")
	flags.StringVar(&f.policy, "policy", "", "a site's policy `file`, whose environment and software the code gets")
	flags.BoolVar(&f.test, "test", false, "run the tests of the definition")
	flags.BoolVar(&f.example, "example", false, "use the definition's examples as inputs")
	cmd.MarkFlagsMutuallyExclusive("test", "example")
	return cmd
}

func (a *App) try(cmd *cobra.Command, folder string, f *tryFlags) (err error) {
	job := agent.TryJob{Log: a.Err}
	if a.quiet {
		job.Log = io.Discard
	}
	own, err := a.openProject(cmd.Context(), folder, nil)
	if err != nil {
		return err
	}
	if job.Policy, err = a.tryPolicy(f.policy); err != nil {
		return err
	}
	if err := a.addProject(cmd.Context(), &job, own); err != nil {
		return err
	}
	if f.test {
		return a.tryTests(cmd, job, f)
	}

	var s userapi.Submission
	if err := addParameters(cmd, f.parameters, &s); err != nil {
		return err
	}
	closeFiles, err := a.addInputs(cmd, nil, knownCode(job.Bundle.Definition), f.inputs, &s)
	defer closeFiles()
	if err != nil {
		return err
	}
	job.Values = fieldValues(s.Fields)
	for _, u := range s.Uploads {
		content := io.NewSectionReader(u.Content, 0, u.Size)
		job.Files = append(job.Files, agent.TryFile{Input: u.Input, Name: u.FileName, Content: content, Folder: u.IsFolder()})
	}
	if f.example {
		if err := addExamples(&job); err != nil {
			return err
		}
	}
	if err := checkSchemas(&job); err != nil {
		return err
	}

	if job.Dir, err = newTryFolder(f.dir); err != nil {
		return err
	}
	tried, err := agent.Try(cmd.Context(), job)
	if tried == nil {
		return errors.Join(err, os.RemoveAll(job.Dir))
	}
	if failure, ok := errors.AsType[*trial.Failure](err); ok {
		err = &statusError{exitJobError, fmt.Sprintf("the job failed (class %s): %v", failure.Class, failure), err}
	}
	var values []userapi.Value
	for _, v := range triedValues(job.Bundle.Definition, tried) {
		values = append(values, userapi.NewValue(job.Bundle.Definition, v))
	}
	return errors.Join(err, a.printTried(tried, values))
}

// addProject gives a trial its code. Packages go into the user's cache, never into the folder of a site's policy.
func (a *App) addProject(ctx context.Context, job *agent.TryJob, own *solve.Project) error {
	job.Bundle = own.Bundle
	d := own.Bundle.Definition
	if d.Lock == nil {
		return nil
	}
	job.Policy.Packages = policy.UsualPackages(filepath.Join(own.Cache, "environments"))
	for _, e := range d.Lock.Environments {
		job.Policy.Packages.MaxSize = max(job.Policy.Packages.MaxSize, config.Size(2*e.Bytes))
	}
	offer := environment.Offer(job.Policy)
	if why := offer.Refusal(d.Lock); why != "" {
		return fmt.Errorf("this machine cannot run the code: %s", why)
	}

	fetch := sync.OnceValue(func() error {
		return own.Fetch(ctx, d.Lock.For(offer.Platform).Packages, func(p packages.Package) error {
			c, err := a.client()
			if err != nil {
				return err
			}
			defer c.Close()
			keep := func(r io.Reader) error { return own.Keep(&p, io.LimitReader(r, p.Size)) }
			if err := c.ReadDefinitionFile(ctx, d.Name+"@"+d.Version, p.SHA256, keep); !userapi.IsNotFound(err) {
				return err
			}
			return c.ReadDefinitionFile(ctx, d.Name, p.SHA256, keep)
		})
	})
	job.OpenPackage = func(p packages.Package) (*os.File, error) {
		if err := fetch(); err != nil {
			return nil, err
		}
		return os.Open(own.Path(p))
	}
	return nil
}

// tryPolicy reads a policy. Without a file, the code finds the programs that the user finds.
func (a *App) tryPolicy(file string) (*policy.Policy, error) {
	if file != "" {
		p, err := policy.Load(file)
		if err != nil {
			return nil, err
		}
		a.warnAll(p.Warnings)
		return p, p.Ignored.Err()
	}
	return &policy.Policy{
		Environment: map[string]string{"PATH": cmp.Or(a.Getenv("PATH"), policy.DefaultPath)},
		Fetch:       policy.Fetch{URLs: []string{"https://*/", "http://*/"}},
	}, nil
}

// newTryFolder makes a folder that did not exist, so that no old file counts as an output.
func newTryFolder(dir string) (_ string, err error) {
	if dir == "" {
		dir, err = os.MkdirTemp("", "consort-try-")
	} else {
		err = os.Mkdir(dir, 0o700)
	}
	if err != nil {
		return "", fmt.Errorf("create a new directory for the job: %w", err)
	}
	return filepath.Abs(dir)
}

func (a *App) printTried(t *trial.Tried, values []userapi.Value) error {
	if a.output == jsonFormat {
		return a.printJSON(struct {
			*trial.Tried
			Values []userapi.Value `json:"values,omitempty"`
		}{t, values})
	}
	facts := [][2]string{{"command", shellword.Join(t.Command)}, {"working folder", t.WorkDir}}
	for _, s := range t.Software {
		facts = append(facts, [2]string{"software", s.Name + " " + s.Version})
	}
	facts = append(facts, outputFacts(t.Outputs)...)
	for _, note := range t.Notes {
		facts = append(facts, [2]string{"note", note})
	}
	for _, path := range t.NotKept {
		facts = append(facts, [2]string{"not kept", path})
	}
	return errors.Join(a.printFacts(facts), a.printValues(values))
}

// outputFacts returns one line for each file of an output, and one for each folder with all its content.
func outputFacts(outputs []trial.TriedOutput) (facts [][2]string) {
	lists := map[string]filelist.List{}
	for _, o := range outputs {
		lists[o.Name] = append(lists[o.Name], filelist.Entry{Path: o.Path, Size: o.Size})
	}
	for _, o := range outputs {
		for _, item := range lists[o.Name].Items() {
			about := bytesText(item.Size())
			if filelist.IsFolder(item[0].Path) {
				about = countFiles(int64(item.Files())) + ", " + about
			}
			facts = append(facts, [2]string{"output " + o.Name, item[0].Path + " (" + about + ")"})
		}
		delete(lists, o.Name)
	}
	return facts
}

// triedValues reads the values of a trial as a coordinator reads those of a job, and adds the notes to the trial.
func triedValues(d *definition.Definition, t *trial.Tried) []returned.Value {
	var set returned.Set
	seen := map[string]bool{}
	for _, o := range t.Outputs {
		if !d.Output(o.Name).Values || seen[o.Name] {
			continue
		}
		seen[o.Name] = true
		if err := readTriedValues(&set, d, o); err != nil {
			set.Unreadable(o.Name, err)
		}
	}
	t.Notes = append(t.Notes, set.Notes...)
	return set.Values
}

func readTriedValues(set *returned.Set, d *definition.Definition, o trial.TriedOutput) error {
	if filelist.IsFolder(o.Path) {
		return errors.New("the output is a folder, but values can be read only from a file")
	}
	file, err := os.Open(o.Path)
	if err != nil {
		return err
	}
	defer file.Close()
	return set.Read(d, o.Name, file)
}
