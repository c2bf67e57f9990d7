//go:build linux

package cli

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"consort/agent"
	"consort/agent/attempt/trial"
	"consort/shared/definition"
)

// triedTest is the outcome of a test on this machine.
type triedTest struct {
	Name    string `json:"name"`
	Outcome string `json:"outcome"`
	Message string `json:"message,omitempty"`
	Folder  string `json:"folder"`
}

// tryTests runs each test of a definition in a folder of its own. job has no values and files yet.
func (a *App) tryTests(cmd *cobra.Command, job agent.TryJob, f *tryFlags) error {
	d := job.Bundle.Definition
	if len(f.parameters)+len(f.inputs) > 0 {
		return usageError(cmd, "--test cannot be used with --param or --file: the tests have their own values")
	}
	if len(d.Tests) == 0 {
		return fmt.Errorf("%s has no [[test]] in its %s", d.Name, definition.MainFile)
	}
	dir, err := newTryFolder(f.dir)
	if err != nil {
		return err
	}

	var all []triedTest
	var rows [][]string
	bad := 0
	for i := range d.Tests {
		job.Dir = filepath.Join(dir, d.Tests[i].Name)
		tried, err := tryTest(cmd.Context(), job, &d.Tests[i])
		if err != nil {
			return fmt.Errorf("test %s: %w", d.Tests[i].Name, err)
		}
		if tried.Outcome != definition.Passed {
			bad++
		}
		all, rows = append(all, tried), append(rows, []string{tried.Name, tried.Outcome, tried.Message})
	}

	if a.output == jsonFormat {
		err = a.printJSON(all)
	} else {
		a.notify("The files of the tests are in %s.", dir)
		err = a.printTable([]string{"TEST", "OUTCOME", "MESSAGE"}, rows)
	}
	if err == nil && bad > 0 {
		return &statusError{exitJobError, fmt.Sprintf("%d of %d tests did not pass", bad, len(all)), nil}
	}
	return err
}

func tryTest(ctx context.Context, job agent.TryJob, test *definition.Test) (triedTest, error) {
	result := triedTest{Name: test.Name, Outcome: definition.Passed, Folder: job.Dir}
	if err := os.Mkdir(job.Dir, 0o700); err != nil {
		return result, err
	}
	job.Values, job.RunLimit = test.Values, test.Duration.Std()
	for _, f := range test.Files {
		job.Files = append(job.Files, ownFile(job.Bundle, f.Input, f.Path))
	}
	if err := checkSchemas(&job); err != nil {
		result.Outcome, result.Message = definition.Failed, err.Error()
		return result, nil
	}

	tried, err := agent.Try(ctx, job)
	if failure, ok := errors.AsType[*trial.Failure](err); ok && ctx.Err() == nil {
		result.Outcome, result.Message = definition.Failed, failure.Error()
		return result, nil
	}
	if err != nil {
		return result, err
	}
	values := map[string]string{}
	for _, v := range triedValues(job.Bundle.Definition, tried) {
		values[v.Name] = v.Text
	}
	if result.Message = test.Differences(values); result.Message != "" {
		result.Outcome = definition.Differs
	}
	return result, nil
}
