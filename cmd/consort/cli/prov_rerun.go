package cli

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"consort/cmd/consort/cli/samedata"
	"consort/shared/ids"
	"consort/shared/userapi"
)

// rerunFlags are the flags of prov rerun.
type rerunFlags struct {
	secrets []string
	timeout string

	wait, allowRetracted bool
}

func (a *App) provRerunCommand() *cobra.Command {
	var f rerunFlags
	cmd := command("rerun JOB|FILE", "Run a job again and compare the results",
		`Run a job again with the same version of the definition, and the same parameters, inputs, resources and settings. No
file is uploaded again. The new job's id is printed on standard output. Secret parameters are not stored: give them
with -p. Flags such as --site replace a setting.

With --wait, the outputs of both jobs are compared when the new one has ended: identical bytes, identical data (as in
"consort prov diff --data"), or different. Inputs that have changed, such as a file behind a URL, are listed too.
Without --wait, compare later with "consort prov diff JOB NEW --data".

Exit status with --wait: 0 all outputs have identical data, 1 an output differs; if the new job did not complete, as
for "consort job wait".`,
		`  consort prov rerun j01ke5nz --wait
  consort prov rerun j01ke5nz -p password=hush --wait --timeout 2h
  id=$(consort prov rerun j01ke5nz) && consort job wait "$id"`,
		argumentCount(1, 1), func(cmd *cobra.Command, args []string) error { return a.rerun(cmd, args[0], &f) })
	flags := cmd.Flags()
	flags.StringArrayVarP(&f.secrets, "param", "p", nil, "give a secret parameter, `NAME=VALUE`; repeatable")
	flags.BoolVarP(&f.wait, "wait", "w", false, "wait until the job has ended, and compare the outputs")
	flags.StringVar(&f.timeout, "timeout", "", "with --wait: stop waiting after this `time`, such as 10m")
	flags.BoolVar(&f.allowRetracted, allowRetractedFlag, false, allowRetractedHelp)
	addSettingFlags(cmd)
	return cmd
}

func (a *App) rerun(cmd *cobra.Command, text string, f *rerunFlags) error {
	var timeout time.Duration
	if err := flagDuration(cmd, "timeout", f.timeout, &timeout); err != nil {
		return err
	}
	if f.timeout != "" && !f.wait {
		return usageError(cmd, "--timeout works only with --wait")
	}
	settings, err := readSettingFlags(cmd)
	if err != nil {
		return err
	}

	c, err := a.client()
	if err != nil {
		return err
	}
	defer c.Close()
	ctx := cmd.Context()
	job, _, err := a.findMaker(ctx, c, text)
	if err != nil {
		return err
	}

	s := &userapi.Submission{Settings: settings, Key: ids.NewKey(), AllowRetracted: f.allowRetracted}
	if err := addSecrets(cmd, job, f.secrets, s); err != nil {
		return err
	}
	if err := a.addEarlierJob(cmd, c, job, nil, s); err != nil {
		return err
	}
	made, err := c.Submit(ctx, *s)
	if err != nil {
		s.Key = "" // this command has no --key
		return explainSubmitError(err, s, "")
	}
	a.warnAboutJob(&made)
	again := userapi.Ref{Definition: job.Definition, ID: made.ID}
	if a.output != jsonFormat || !f.wait {
		if err := a.printLine(again.ID); err != nil {
			return err
		}
	}

	if !f.wait {
		a.notify("Job submitted. When it has ended, compare with: consort prov diff %s %s --data", job.ID, again.ID)
		return nil
	}
	limited, cancel := withOptionalTimeout(ctx, timeout)
	defer cancel()
	if err := a.waitForJob(limited, c, again, timeout); err != nil {
		return err
	}
	return a.compareWithRerun(ctx, c, job, again.ID)
}

// addSecrets adds the values of -p to a submission. They must be secret parameters of the job.
func addSecrets(cmd *cobra.Command, job *userapi.Job, given []string, s *userapi.Submission) error {
	for _, arg := range given {
		name, value, ok := strings.Cut(arg, "=")
		isSecret := func(p userapi.Parameter) bool { return p.Name == name && p.Secret }
		if !ok || !slices.ContainsFunc(job.Parameters, isSecret) {
			return usageError(cmd, "-p %s: expected NAME=VALUE for a secret parameter of job %s; other parameters "+
				"cannot be changed in a rerun", name, job.ID)
		}
		s.Fields = append(s.Fields, userapi.Field{Name: name, Value: value})
	}
	return nil
}

// comparison is the JSON output of prov rerun.
type comparison struct {
	Job     string           `json:"job"`     // the new one
	Repeats string           `json:"repeats"` // the one that was run again
	Same    bool             `json:"same"`    // all outputs have identical data
	Inputs  []changedInput   `json:"inputs"`  // those whose content has changed, such as a file behind a URL
	Outputs []comparedOutput `json:"outputs"`
}

// changedInput is an input whose content was different when the job ran again.
type changedInput struct {
	Input  string `json:"input"`
	Before string `json:"before"` // SHA-256
	Now    string `json:"now"`
}

type comparedOutput struct {
	Result  string `json:"result"`
	Verdict string `json:"verdict"` // identical bytes, identical data, different
	Reason  string `json:"reason,omitempty"`
}

// changedInputs finds the inputs whose content differs between two jobs. Inputs without a known hash do not count.
func changedInputs(before, after *userapi.Job) []changedInput {
	now := map[string][]string{}
	for _, in := range after.Inputs {
		now[in.Name] = append(now[in.Name], in.SHA256)
	}
	changed := []changedInput{}
	for _, in := range before.Inputs {
		if len(now[in.Name]) == 0 {
			continue
		}
		sum := now[in.Name][0]
		now[in.Name] = now[in.Name][1:]
		if in.SHA256 != "" && sum != "" && sum != in.SHA256 {
			changed = append(changed, changedInput{in.Name, in.SHA256, sum})
		}
	}
	return changed
}

// compareWithRerun compares a job with its rerun: it prints the inputs that changed, and a verdict for each output.
func (a *App) compareWithRerun(ctx context.Context, c *userapi.Client, before *userapi.Job, again string) error {
	after, err := c.Job(ctx, again)
	if err != nil {
		return err
	}
	all := comparison{
		Job: again, Repeats: before.ID, Same: true,
		Inputs: changedInputs(before, after), Outputs: []comparedOutput{},
	}
	for _, in := range all.Inputs {
		a.notify("Input %s has changed: its SHA-256 is %s, and was %s in job %s.", in.Input, in.Now, in.Before, before.ID)
	}

	var rows [][]string
	add := func(result string, r samedata.Result) {
		all.Same = all.Same && r.Verdict != samedata.Different
		all.Outputs = append(all.Outputs, comparedOutput{result, r.Verdict.String(), r.Reason})
		rows = append(rows, []string{result, r.Verdict.String(), r.Reason})
	}
	for i := range before.Results {
		x := &before.Results[i]
		y := findResult(after, x.ID)
		if y == nil {
			add(x.ID, samedata.Result{Reason: "the new job has no such result"})
			continue
		}
		r, err := a.compareResults(ctx, c, before, after, x, y)
		if err != nil {
			return fmt.Errorf("compare result %s: %w", x.ID, err)
		}
		add(x.ID, r)
	}
	for _, y := range after.Results {
		if findResult(before, y.ID) == nil {
			add(y.ID, samedata.Result{Reason: "only the new job has this result"})
		}
	}

	if a.output == jsonFormat {
		err = a.printJSON(all)
	} else if len(rows) > 0 {
		err = a.printTable([]string{"RESULT", "COMPARED", "WHERE"}, rows)
	}
	if err == nil && !all.Same {
		return &statusError{status: exitFailure, message: "the results of job " + again + " differ from those of job " +
			before.ID}
	}
	return err
}
