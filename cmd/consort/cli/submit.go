package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"consort/shared/config"
	"consort/shared/definition"
	"consort/shared/ids"
	"consort/shared/userapi"
)

// submitFlags are the flags of job submit.
type submitFlags struct {
	parameters, inputs         []string
	key, timeout, like, dir    string
	unset                      []string
	wait, draft, reuse, dryRun bool
	partial, allowRetracted    bool
}

func (a *App) submitCommand() *cobra.Command {
	var f submitFlags
	cmd := command("submit [NAME[@VERSION]]", "Create a job and run it",
		`Create a job, upload its inputs, and run it. The job's id is printed on standard output.
"consort definition show NAME" lists the parameters and inputs of a code.

Set parameters with -p. For several values of one parameter, repeat -p.

Set inputs with -f:
  -f NAME=@FILE               a file on this machine; @- is standard input
  -f NAME=@FOLDER             a folder with all its content, if the definition has format 2
  -f NAME=consort:JOB/RESULT  a result of another job; if that job has not ended, the new job waits for it
  -f NAME=sweep:SWEEP/RESULT  a result of every row of a sweep, in the order of the rows; the job waits for the sweep.
                              All rows must complete, unless you add --partial or write RESULT:partial
  -f NAME=consort:JOB/input:INPUT
                              an input of an earlier job
  -f NAME=upload:ID           a file uploaded with "consort upload send" or another tus client
  -f NAME=URL                 an http, https or s3 URL, which the site downloads; for passwords, see consort credential

With --wait -d DIR, the results are downloaded into DIR when the job has ended, as by "consort job results get". If the
job has failed, the results that it has are downloaded too. Standard output still has only the job's id.

--like JOB repeats a job with the same version, parameters, inputs, resources, label and sites, except for those that
you set. No file is uploaded again. To use the current version, also give the code's name. Give secrets again.

Uploads of 32 MiB or more can be resumed. After an interruption, run the same command again to continue.

If the connection fails, the command retries and never creates a second job. To repeat a submission yourself, for
example in a script that may run twice, use the same --key each time.

If an identical job has already completed (same version, inputs and parameters), a message names it. With --reuse, the
new job gets the results of that job at once, and its provenance says so.

With --dry-run, no job is created and no file is uploaded. The command prints which sites could run the job, why the
others cannot, and how long such jobs usually wait (the median and the 90th percentile). The exit status is 0 if at
least one site could run the job.`,
		`  consort job submit periodogram -p min_period=2 -f series=@sunspots.csv --wait -d out
  consort job submit fold -f series=@sunspots.csv -p period=11.0
  consort job submit probe -f input=consort:j01ke5nz/answer --run-id night-42
  consort job submit merge -f catalogues=sweep:detect/catalogue
  consort job submit fold -f series=https://archive.example.org/sunspots.csv -p period=11.0
  gunzip -c series.csv.gz | consort job submit periodogram -f series=@- --duration 30m
  consort job submit fold -f series=@sunspots.csv -p period=11.0 --reuse --wait
  consort job submit --like j01ke5nz -p clip=2
  consort job submit probe --label night-42 --notify mail
  consort job submit probe --avoid-site meudon --priority 5
  consort job submit probe -p resource_memory=32GiB --dry-run
  id=$(consort job submit probe --draft) && consort job run "$id"`,
		func(cmd *cobra.Command, args []string) error {
			if f.like == "" && cmd.Flags().Changed("like") {
				return errors.New("--like is empty; give the id of a job")
			}
			if f.like != "" {
				return argumentCount(0, 1)(cmd, args)
			}
			return argumentCount(1, 1)(cmd, args)
		}, func(cmd *cobra.Command, args []string) error {
			return a.submit(cmd, strings.Join(args, ""), &f)
		})
	cmd.ValidArgsFunction = a.completeDefinitions()
	f.add(cmd)
	cmd.Flags().StringVarP(&f.dir, "dir", "d", "", "with --wait: download the results into this `directory`")
	must(cmd.MarkFlagDirname("dir"))
	must(cmd.RegisterFlagCompletionFunc("like", a.completeJobs()))
	return cmd
}

func (f *submitFlags) add(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.StringArrayVarP(&f.parameters, "param", "p", nil, "set a parameter, `NAME=VALUE`; repeatable")
	flags.StringArrayVarP(&f.inputs, "file", "f", nil, "set an input, `NAME=@FILE`, NAME=URL and so on; repeatable")
	flags.BoolVar(&f.partial, "partial", false, "with -f NAME=sweep:SWEEP/RESULT: run without the rows that failed")
	flags.StringVar(&f.like, "like", "", "repeat this `job`, except for the values that you set")
	flags.StringArrayVar(&f.unset, "unset", nil, "with --like: do not repeat the parameter or input `name`; repeatable")
	flags.StringVar(&f.key, "key", "", "idempotency `key`: submitting again with the same key does not create a "+
		"second job")
	addSettingFlags(cmd)
	flags.BoolVar(&f.draft, "draft", false, "leave the job PENDING instead of running it")
	flags.BoolVarP(&f.wait, "wait", "w", false, "wait until the job has ended; the exit status is as for \"job wait\"")
	flags.StringVar(&f.timeout, "timeout", "", "with --wait: stop waiting after this `time`, such as 10m")
	flags.BoolVar(&f.dryRun, "dry-run", false, "create nothing: check the job, and show which sites could run it")
	flags.BoolVar(&f.allowRetracted, allowRetractedFlag, false, allowRetractedHelp)
	flags.BoolVar(&f.reuse, "reuse", false, "reuse the results of an identical completed job, if there is one")
}

func (a *App) submit(cmd *cobra.Command, name string, f *submitFlags) error {
	ctx := cmd.Context()
	settings, err := readSettingFlags(cmd)
	if err != nil {
		return err
	}
	s := userapi.Submission{Definition: name, Settings: settings, Draft: f.draft, Reuse: f.reuse, Key: f.key}
	s.AllowRetracted = f.allowRetracted
	if s.Key == "" {
		s.Key = ids.NewKey()
	}
	var timeout time.Duration
	if err := flagDuration(cmd, "timeout", f.timeout, &timeout); err != nil {
		return err
	}

	if err := f.check(cmd); err != nil {
		return err
	}
	if err := f.checkDir(cmd); err != nil {
		return err
	}
	if err := addParameters(cmd, f.parameters, &s); err != nil {
		return err
	}

	c, err := a.client()
	if err != nil {
		return err
	}
	defer c.Close()
	if err := a.refusePath(ctx, c, name); err != nil {
		return err
	}
	if err := a.checkSweepNames(ctx, c, f.inputs...); err != nil {
		return err
	}
	closeFiles, err := a.addInputs(cmd, c, codeAtServer(cmd.Context(), c, s.Definition), f.inputs, &s)
	defer closeFiles()
	if err != nil {
		return err
	}
	if err := a.addStored(cmd, c, f, &s); err != nil {
		return err
	}

	if err := checkFolders(ctx, c, &s); err != nil {
		return err
	}
	if f.dryRun {
		if err := c.CheckUploads(ctx, &s); err != nil {
			return err
		}
		return a.dryRun(ctx, c, &s, f.inputs)
	}
	var endBar func()
	if s.Transfer, endBar, err = a.uploadOptions(); err != nil {
		return err
	}
	made, err := c.Submit(ctx, s)
	endBar()
	if err != nil {
		return adviseOperator(explainSubmitError(err, &s, missingAtSign(f.inputs, err)))
	}
	a.warnAboutJob(&made)
	a.warnDeprecated(ctx, c, &made)
	a.reportReuse(ctx, c, &made, f.reuse)
	return a.finishSubmit(ctx, c, userapi.Ref{Definition: nameOfRef(s.Definition), ID: made.ID}, f, timeout)
}

// addStored adds the values of --like to a submission.
func (a *App) addStored(cmd *cobra.Command, c *userapi.Client, f *submitFlags, s *userapi.Submission) error {
	if f.like == "" {
		return nil
	}
	job, err := a.findJob(cmd.Context(), c, f.like)
	if err != nil {
		return err
	}
	return a.addEarlierJob(cmd, c, job, f.unset, s)
}

// refusePath explains how to run a script or a folder that was given in place of the name of a code.
func (a *App) refusePath(ctx context.Context, c *userapi.Client, name string) error {
	info, err := os.Stat(name)
	if err != nil || !strings.ContainsAny(name, `./\`) {
		return nil
	}
	if _, err := c.Definition(ctx, name); !userapi.IsNotFound(err) { // versions and aliases have dots, too
		return nil
	}
	problem, path := fmt.Errorf("%s is a path, not the name of a published code", name), a.system.quote(name)
	if !info.IsDir() && info.Name() != definition.MainFile {
		return &advice{problem, "Run a script with: consort run " + path}
	}
	return &advice{problem, "Upload it with: consort definition publish --draft " + path +
		"\nThen submit the name that this command prints."}
}

// addParameters adds the parameters given with -p to a submission.
func addParameters(cmd *cobra.Command, given []string, s *userapi.Submission) error {
	for _, p := range given {
		key, value, ok := strings.Cut(p, "=")
		if !ok || key == "" {
			return usageError(cmd, "-p %s: expected NAME=VALUE", p)
		}
		s.Fields = append(s.Fields, userapi.Field{Name: key, Value: value})
	}
	return nil
}

func (a *App) warnDeprecated(ctx context.Context, c *userapi.Client, made *userapi.Submitted) {
	if !made.Deprecated {
		return
	}
	if job, err := c.Job(ctx, made.ID); err == nil { // the job exists anyway, and "consort job get" has the same text
		a.notify("Warning: %s", job.DefinitionNotice)
	}
}

// check refuses flags that contradict each other, and applies --partial.
func (f *submitFlags) check(cmd *cobra.Command) error {
	switch {
	case f.dryRun && (f.draft || f.wait || f.reuse):
		return usageError(cmd, "--dry-run creates no job, so it cannot be used with --draft, --wait or --reuse")
	case len(f.unset) > 0 && f.like == "":
		return usageError(cmd, "--unset needs --like")
	case f.draft && f.wait:
		return usageError(cmd, "--draft and --wait cannot be used together: a draft does not run until you run it")
	case f.draft && f.reuse:
		return usageError(cmd, "--draft and --reuse cannot be used together: a draft has no results")
	case f.timeout != "" && !f.wait:
		return usageError(cmd, "--timeout works only with --wait; to set the job's time limit, use --duration")
	}
	return f.allowMissingRows(cmd)
}

// allowMissingRows applies --partial to the inputs that gather a sweep.
func (f *submitFlags) allowMissingRows(cmd *cobra.Command) error {
	if !f.partial {
		return nil
	}
	err := usageError(cmd, "--partial needs an input that takes the results of a whole sweep: -f "+
		"NAME=sweep:SWEEP/RESULT")
	for i, given := range f.inputs {
		name, value, _ := strings.Cut(given, "=")
		if ref, ok := definition.ParseReference(value).Sweep(); ok {
			ref.Partial = true
			f.inputs[i], err = name+"="+ref.String(), nil
		}
	}
	return err
}

// warnAboutJob prints a warning for each doubtful value, and each retracted input that the user has allowed.
func (a *App) warnAboutJob(made *userapi.Submitted) {
	a.warnAll(made.Warnings)
	for _, entity := range made.Retracted {
		a.notify("Warning: the input %s was retracted. See why with: consort job get %s", entity, made.ID)
	}
}

// reportReuse names an earlier job that did the same. With reuse, it says whether its results were used.
func (a *App) reportReuse(ctx context.Context, c *userapi.Client, made *userapi.Submitted, reuse bool) {
	if !reuse {
		if made.Computed != "" {
			a.notify("The identical job %s has already completed. Download its results, or reuse them with --reuse.", made.Computed)
		}
		return
	}
	job, err := c.Job(ctx, made.ID)
	switch {
	case err != nil: // the job exists; "consort job get" shows where its results are from
	case job.ReusedFrom != "":
		a.notify("The results are reused from the identical job %s.", job.ReusedFrom)
	case slices.ContainsFunc(job.Inputs, func(in userapi.Input) bool { return in.Awaited }):
		a.notify("When its inputs are ready, the job reuses the results of an identical job, if there is one.")
	default:
		a.notify("No identical job has completed, so this job runs.")
	}
}

// finishSubmit prints the new job and, with --wait, waits for it. With -d, it then downloads the results.
func (a *App) finishSubmit(
	ctx context.Context, c *userapi.Client, job userapi.Ref, f *submitFlags, timeout time.Duration,
) error {
	if a.output != jsonFormat {
		if err := a.printLine(job.ID); err != nil {
			return err
		}
	}

	var waitErr error
	switch {
	case f.wait:
		limited, cancel := withOptionalTimeout(ctx, timeout)
		defer cancel()
		waitErr = a.waitForJob(limited, c, job, timeout)
		if f.dir != "" && mayHaveResults(waitErr) {
			waitErr = errors.Join(waitErr, a.downloadSubmitted(ctx, c, job.ID, f.dir))
		}
	case f.draft:
		a.notify("Draft created. Run it with: consort job run %s", job.ID)
	default:
		a.notify("Job submitted. Follow it with: consort job wait %s", job.ID)
	}

	if a.output == jsonFormat {
		// Print the job also if the user interrupted the wait.
		full, err := c.Job(context.WithoutCancel(ctx), job.ID)
		if err != nil {
			return errors.Join(waitErr, err)
		}
		if err := a.printJSON(full); err != nil {
			return err
		}
	}
	return waitErr
}

// explainSubmitError adds to the error of a submission what the user can do. hint is added if values were refused.
func explainSubmitError(err error, s *userapi.Submission, hint string) error {
	p, _ := errors.AsType[*userapi.Problem](err)
	switch {
	case errors.Is(err, userapi.ErrInterrupted):
		return adviseResuming(err)
	case userapi.IsNotFound(err):
		return &advice{err, "List the available codes with: consort definition ls"}
	case p != nil && p.Status == 400 && ids.IsScript(s.Definition):
		return err // only "consort run" can give a script other values
	case p != nil && (p.Status == 400 || p.Code == "missing-parameters"):
		return &advice{err, "See its parameters and inputs with: consort definition show " + s.Definition + hint}
	case errors.Is(err, userapi.ErrInDoubt):
		if s.Key == "" {
			return &advice{err, "The job may or may not have been created. Before you submit it again, look for it " +
				"with: consort job ls"}
		}
		return &advice{err, "The job may or may not have been created. Run the same command with --key " + s.Key +
			" to find it or to create it; that never creates a second job."}
	}
	return err
}

// missingAtSign returns a hint for each input that the server refused and that looks like the name of a file.
func missingAtSign(inputs []string, refused error) string {
	hint := ""
	for _, given := range inputs {
		name, value, _ := strings.Cut(given, "=")
		if strings.Contains(refused.Error(), name+": ") && looksLikeFile(value) {
			hint += fmt.Sprintf("\nTo upload a file, write -f %s=@%s", name, value)
		}
	}
	return hint
}

// looksLikeFile reports whether the value of -f is neither a file with @, nor a result of a job, nor a URL.
func looksLikeFile(value string) bool {
	return !strings.HasPrefix(value, "@") && !strings.HasPrefix(value, userapi.UploadScheme) &&
		definition.ParseReference(value).Kind == definition.FromID
}

// addInputs adds the inputs given with -f to a submission. The caller must call closeFiles, also after an error.
// Without a server, c is nil.
func (a *App) addInputs(
	cmd *cobra.Command, c *userapi.Client, code findCode, given []string, s *userapi.Submission,
) (closeFiles func(), err error) {
	var files []io.Closer
	closeFiles = func() {
		for _, f := range files {
			f.Close()
		}
	}
	for _, g := range given {
		name, value, err := splitInput(cmd, g)
		if err != nil {
			return closeFiles, err
		}
		file, isFile := strings.CutPrefix(value, "@")
		if !isFile {
			if value, err = completeReference(cmd, c, code, g, value); err != nil {
				return closeFiles, err
			}
			s.Fields = append(s.Fields, userapi.Field{Name: name, Value: value})
			continue
		}
		file = config.ExpandHome(file)
		if info, err := os.Stat(file); err == nil && info.IsDir() && file != "-" {
			archive, folder, err := a.openInputFolder(file)
			if err != nil {
				return closeFiles, fmt.Errorf("input %s: %w", name, err)
			}
			files = append(files, archive)
			s.Uploads = append(s.Uploads,
				userapi.Upload{Input: name, FileName: folder, Content: userapi.Folder{ReaderAt: archive}, Size: archive.Size()})
			continue
		}
		f, size, err := a.openInput(file)
		if err != nil {
			return closeFiles, fmt.Errorf("input %s: %w", name, err)
		}
		files = append(files, f)
		fileName := filepath.Base(file)
		if file == "-" {
			fileName = name
		}
		s.Uploads = append(s.Uploads, userapi.Upload{Input: name, FileName: fileName, Content: f, Size: size})
	}
	return closeFiles, nil
}

// splitInput divides the value of -f.
func splitInput(cmd *cobra.Command, given string) (name, value string, err error) {
	name, value, ok := strings.Cut(given, "=")
	if !ok || name == "" || value == "" {
		return "", "", usageError(cmd, "-f %s: expected NAME=@FILE, NAME=consort:JOB/RESULT or NAME=URL", given)
	}
	return name, value, nil
}

// completeReference completes the job's id in consort:JOB/RESULT. It refuses the name of a file without @.
func completeReference(cmd *cobra.Command, c *userapi.Client, code findCode, given, value string) (string, error) {
	if c == nil && definition.ParseReference(value).NamesSweep() {
		return "", usageError(cmd, "-f %s needs a server; download the results first, and give their files", given)
	}
	rest, ok := strings.CutPrefix(value, definition.ResultScheme)
	if !ok {
		name := strings.TrimSuffix(given, "="+value)
		if _, err := os.Stat(value); err == nil && looksLikeFile(value) && !code.takesOnlyIdentifiers(name) {
			return "", usageError(cmd, "-f %s: to upload the file, write -f %s=@%s", given, name, value)
		}
		return value, nil
	}
	if c == nil {
		return "", usageError(cmd, "-f %s needs a server; download the result first, and give its file", given)
	}
	job, result, ok := strings.Cut(rest, "/")
	if !ok || job == "" || result == "" {
		return "", usageError(cmd, "-f %s: expected consort:JOB/RESULT", given)
	}
	id, err := c.FindID(cmd.Context(), job)
	if err != nil {
		return "", fmt.Errorf("-f %s: %w", given, err)
	}
	return definition.ResultScheme + id + "/" + result, nil
}

// openInput opens an input file. Standard input and pipes are copied to a temporary file first, because a retry
// must be able to send the content again.
func (a *App) openInput(name string) (*os.File, int64, error) {
	source := a.In
	if name != "-" {
		f, err := os.Open(name)
		if err != nil {
			return nil, 0, err
		}
		info, err := f.Stat()
		if err != nil {
			f.Close()
			return nil, 0, err
		}
		if info.Mode().IsRegular() {
			return f, info.Size(), nil
		}
		defer f.Close()
		source = f
	}

	spool, err := createSpool()
	if err != nil {
		return nil, 0, err
	}
	size, err := io.Copy(spool, source)
	if err != nil {
		spool.Close()
		return nil, 0, fmt.Errorf("read %s: %w", name, err)
	}
	return spool, size, nil
}

// flagDuration reads a duration such as "10m"; a number without a unit is in seconds.
func flagDuration(cmd *cobra.Command, flag, text string, into *time.Duration) error {
	if text == "" {
		return nil
	}
	d, err := config.ParseSeconds(text)
	if err != nil {
		return usageError(cmd, "--%s: %v", flag, err)
	}
	*into = d.Std()
	if *into <= 0 {
		return usageError(cmd, "--%s must be greater than zero", flag)
	}
	return nil
}
