package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"consort/cmd/consort/cli/history"
	"consort/cmd/consort/cli/joblog"
	"consort/cmd/consort/cli/news"
	"consort/cmd/consort/cli/ownscript"
	"consort/cmd/consort/cli/streams"
	"consort/shared/definition"
	"consort/shared/filelist"
	"consort/shared/ids"
	"consort/shared/lazyregexp"
	"consort/shared/packages/solve"
	"consort/shared/userapi"
)

// exitNotRun is the status of "consort run" if it has none of the script.
const exitNotRun = 125

// scriptRun is one "consort run".
type scriptRun struct {
	scriptServer
	cmd *cobra.Command

	account                                 ownscript.Account
	constraint                              string
	asked                                   ownscript.Command
	flags                                   sweepFlags
	attach                                  string
	detach, yes, onlyFailed, update, resend bool

	news     *news.Reporter
	logTail  joblog.Tail
	printed  *streams.Digest // of a job's standard output that goes to a pipe, or to a file that is no output
	script   *ownscript.Script
	project  *solve.Project
	job      userapi.Submission // its resources and settings
	again    bool
	holder   string // under which the server keeps the uploaded files
	hasSent  bool
	uploaded filelist.List // by the last upload

	ignored      ignoredFiles
	acceptsLarge bool // the user has seen the size of the upload, and has agreed

	keepsRows  bool // a sweep gets a new version, because of changed files that no row has read
	hasNewRows bool // see checkNewRows

	staysPlain bool // the script is not sealed

	options       []history.Option // as they were typed
	fromFile      []string         // the names of the options that consort.toml has added
	isOthersSweep bool             // another project has submitted the stored sweep
	record        *history.Record

	stdout           *streams.Output // nil unless standard output can be an output of the job
	pipeFault        error           // why a pipe or a file lacks the job's standard output
	hasWarnedOfInput bool

	sbatchWords      []string
	printsSlurmID    bool
	whyNotAtOnce     string // see findObstacle
	isSbatch         bool   // the command is "consort sbatch"
	hasSaidDirectory bool
	hasSaidNoArray   bool
	isNextRound      bool // an unchanged sweep in place gets a new version, only to start its failed rows again

	abortOnExit bool
	tie         *tie // set with abortOnExit
}

const runHelp = `Run a script at a site, without changing it. Put the options of this command before the script; everything after the
script is passed to it. The site's policy must list your key ("consort key"). "consort dev" does that for you.

The job gets a copy of the project: its visible files that git does not ignore, the outputs of your earlier jobs, and
every file named on the command line. You are asked once which ignored files it needs. Files that the server already has
are not uploaded again. Dependencies come from the script's PEP 723 metadata, or from a file such as pyproject.toml,
requirements.txt or environment.yml. An argument consort:JOB/RESULT is replaced by the path of that result, and
sweep:NAME/RESULT by one path for each row.

The table [run] of consort.toml, at the top of the project, has defaults for --with, --without, --no-ignored,
--packages, --site and the resources. --dry-run shows what would be uploaded.

The command shows the job's log, and then downloads its new and changed files, even after a failure. A file that you have
edited meanwhile is kept, and files that are replaced move to .consort-replaced. Hidden files, code and files
outside the project are downloaded only with --fetch. Ctrl-C asks whether to abort the job.

As in a shell, "consort run ./model <input.dat >table.dat" passes the input, and records the table as an output. Both
must be files of the project. This does not apply to sweeps, job scripts, --detach, --key and --reuse.

With --checkpoint, the script is interrupted (as by Ctrl-C) shortly before its time limit, or when it is preempted. It
then restarts at the same site with the files that it has written. --duration is then the time limit of each part.

With --name and --each or --rows, the command runs a sweep (a parameter scan): {NAME} in an argument is replaced by each
row's value. "consort sweep submit --help" explains how to write values. Each row gets a subdirectory in -d, or in a
directory named after the sweep, and its values.json goes into the sweep's table. Repeat the command to finish whatever
is missing. After an edit, add --replace or --only-failed. Give values that contain commas as a JSON list of strings:
--each 'NAME:=["1,2", "3,4"]'.

At your own site ("consort site connect"), a script without dependencies runs in your login environment. An argument
SITE:/path names a file that is already at the site, and can be a pattern in --each. -d SITE:/path leaves the results
there. With --chdir, the job runs in a directory at the site, and nothing is copied. #SBATCH lines apply; see also
"consort sbatch".

The command exits with the script's exit status, or 128 + n after signal n. For a sweep, it uses the first row that
failed. The status is 125 if the script did not finish, whatever the cause, or if you did not get all its outputs.`

func (a *App) newScriptRun() *scriptRun {
	r := &scriptRun{scriptServer: scriptServer{App: a}}
	r.cmd = command("run [OPTIONS] SCRIPT [ARGUMENT...]", "Run your own script at a site", runHelp,
		`  consort run fit.py --steps 1000 data.fits
  consort run --cores 8 --memory 16GiB --duration 4h ./model.sh input.par
  consort run --name scan --each a=lin:7:10:12 fit.py --a {a}
  job=$(consort run --detach fit.py data.fits); consort run --attach "$job"`,
		cobra.ArbitraryArgs, func(cmd *cobra.Command, args []string) error {
			r.asked.Words = args
			return r.withStatus(r.run(cmd.Context()))
		})
	r.cmd.DisableFlagsInUseLine = true
	r.cmd.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error { return r.withStatus(usageError(cmd, "%v", err)) })
	r.addFlags()
	return r
}

func (r *scriptRun) addFlags() {
	flags, asked, f := r.cmd.Flags(), &r.asked, &r.flags
	flags.SetInterspersed(false)
	flags.StringArrayVar(&asked.With, "with", nil, "also upload this `path`; repeatable")
	flags.StringArrayVar(&asked.Without, "without", nil, "do not upload files that match this `pattern`; repeatable")
	r.addIgnoredFlags()
	flags.BoolVar(&asked.OnlyNamed, "only-named", false, "upload only the script, its modules and the files on the command line")
	flags.BoolVar(&r.abortOnExit, "abort-on-exit", false, "abort the job when this command is interrupted or terminated")
	flags.StringArrayVar(&asked.Fetch, "fetch", nil, "also download hidden files or code that match this "+
		"`pattern`; repeatable")
	flags.StringVarP(&asked.Results, "dir", "d", "", "`directory` for the new and changed files")
	flags.StringArrayVar(&asked.Software, "software", nil, "use the site's software with this `name`; repeatable")
	flags.StringVar(&asked.Packages, "packages", "", "`file` that lists the dependencies, \"current\" for the "+
		`active environment, or "none"`)
	flags.StringVar(&asked.Image, "image", "", "run in the Apptainer image in this SIF `file`")
	flags.BoolVar(&r.update, "update-packages", false, "use the newest versions that the dependency list allows")
	flags.BoolVarP(&r.yes, "yes", "y", false, "upload large files without asking")
	flags.BoolVar(&r.resend, "resend", false, "upload all files again, if the server has lost some")
	flags.BoolVar(&f.allowRetracted, allowRetractedFlag, false, allowRetractedHelp)
	flags.BoolVar(&r.detach, "detach", false, "print the id, and do not wait")
	flags.StringVar(&r.attach, "attach", "", "follow a `job` or sweep that was started on this machine, and "+
		"download its files")
	flags.BoolVar(&f.dryRun, "dry-run", false, "only show what would be uploaded, and which sites could run the job")
	flags.BoolVar(&f.reuse, "reuse", false, "reuse the results of an identical completed job, if there is one")
	flags.StringVar(&f.key, "key", "", "idempotency `key`: repeating the command with the same key does not "+
		"create a second job")

	flags.String("cores", "", "`number` of cores for each task (default 1)")
	flags.String("memory", "", "`size` of the memory on each node (default 2GiB)")
	flags.String("gpus", "", "`number` of GPUs for each task")
	flags.String("nodes", "", "`number` of nodes; the script starts once, on the first node. The sandbox of a shared site has "+
		"only one")
	flags.String("tasks", "", "`number` of tasks, which the script must start itself, with mpirun, or outside a "+
		"sandbox with srun")
	flags.String("scratch", "", "`size` of the free disk space that the job needs (default 1GiB)")
	flags.StringArrayVarP(&f.parameters, "param", "p", nil, `set a resource as in "consort job submit": `+
		"`resource_NAME=VALUE`")
	addSettingFlags(r.cmd)
	r.addSiteFlags()
	r.addSlurmFlags()
	r.addVariableFlags()
	r.addPartFlags()

	flags.StringVar(&asked.Sweep, "name", "", "`name` of the sweep")
	flags.StringArrayVar(&f.each, "each", nil, "run one row for each value or file: `NAME=VALUES` or "+
		"NAME=@PATTERN; repeatable")
	flags.StringVar(&f.rows, "rows", "", "`file` with a table of rows; a cell @PATH uploads a file for that row only")
	flags.StringArrayVar(&f.columns, "column", nil, "rename a column of --rows: `NAME=COLUMN`; repeatable")
	flags.BoolVar(&f.replace, "replace", false, "after an edit: run all rows again")
	flags.BoolVar(&r.onlyFailed, "only-failed", false, "after an edit: keep the completed and running rows, and "+
		"run the others again")
	flags.BoolVar(&r.again, "again", false, "run all rows again, even if nothing was edited (for example after an "+
		"environment module at the site has changed)")
	addLimitFlags(r.cmd)
}

// scriptStatus is the exit status of a script that has failed.
type scriptStatus int

func (scriptStatus) Error() string { return "" }

// withStatus prints an error. Its usual status could be taken for that of the script.
func (r *scriptRun) withStatus(err error) error {
	status, isOfScript := errors.AsType[scriptStatus](err)
	if r.reportError(err) == exitOK {
		return nil
	} else if !isOfScript && r.isSbatch {
		status = 1
	} else if !isOfScript {
		status = exitNotRun
	}
	return &statusError{status: int(status)}
}

func (r *scriptRun) checkFlags() error {
	f, varies := &r.flags, len(r.flags.each) > 0 || r.flags.rows != ""
	f.replace = f.replace || r.again
	switch {
	case (len(r.asked.Words) == 0) == (r.attach == ""):
		return usageError(r.cmd, "give a script with its arguments, or --attach JOB")
	case r.abortOnExit && r.detach:
		return usageError(r.cmd, "--abort-on-exit and --detach cannot be used together")
	case f.replace && r.onlyFailed:
		return usageError(r.cmd, "--replace and --only-failed cannot be used together")
	case r.asked.Sweep != "" && !ids.ValidSweepName(r.asked.Sweep):
		return usageError(r.cmd, "--name %s", ids.SweepNameRule)
	case r.attach != "":
		return r.checkSingleJob()
	case !varies:
		return nil
	}
	f.name = r.asked.Sweep
	return f.check(r.cmd)
}

// checkSingleJob refuses the options of a sweep if nothing varies. It is not for an array.
func (r *scriptRun) checkSingleJob() error {
	f := &r.flags
	repeats := f.replace || r.onlyFailed
	describesSweep := r.asked.Sweep != "" || f.columns != nil || readLimitFlags(r.cmd) != userapi.SweepLimits{}
	if len(f.each) == 0 && f.rows == "" && (repeats || describesSweep) {
		if r.isSbatch {
			return usageError(r.cmd, "--name, --again, --only-failed and --max-failures apply only to an array: add "+
				"--array; to name a single job, use --job-name")
		}
		return usageError(r.cmd, "these options apply only to a sweep: add --each NAME=VALUES or --rows FILE; to "+
			"name a single job, use --label")
	}
	return nil
}

func (r *scriptRun) run(ctx context.Context) (err error) {
	r.options = r.typedOptions()
	if err := r.checkFlags(); err != nil {
		return err
	}
	r.openNews()
	defer r.news.Save()
	if err := r.applyProjectOptions(); err != nil {
		return err
	}
	if err := r.readSettings(); err != nil {
		return err
	}
	if r.c, err = r.client(); err != nil {
		return err
	}
	defer r.c.Close()
	defer r.tidyAfterSbatch(ctx)
	if r.Getenv(envGuard) != "" {
		return r.guard(ctx)
	}
	if r.abortOnExit && !r.flags.dryRun {
		r.startTie()
		defer r.endTie(ctx)
	}
	if err := r.findOwnSites(ctx); err != nil {
		return err
	}
	if r.attach != "" {
		defer r.watchOwnSites(ctx)()
		return r.attachTo(ctx)
	}
	if err := r.readScript(ctx); err != nil {
		return err
	}
	defer r.watchOwnSites(ctx)()
	start := r.runJob
	if r.asked.Sweep != "" {
		start = r.runSweep
	}
	for {
		err := start(ctx)
		if err == nil {
			return r.checkInput()
		}
		if !errors.Is(err, errScriptChanged) {
			return err
		}
	}
}

func (r *scriptRun) readSettings() (err error) {
	r.job = userapi.Submission{Reuse: r.flags.reuse, Key: cmp.Or(r.flags.key, ids.NewKey())}
	r.job.AllowRetracted = r.flags.allowRetracted
	r.job.ProjectChecked = true // by checkRetracted, which lets a script replace its own retracted output
	for _, kind := range definition.ResourceKinds {
		if flag := r.cmd.Flags().Lookup(kind.Key); flag.Changed {
			r.job.Fields = append(r.job.Fields, userapi.Field{Name: kind.Field(), Value: flag.Value.String()})
		}
	}
	r.job.Settings, err = readSettingFlags(r.cmd)
	if err != nil {
		return err
	}
	if err := r.readPartFlags(); err != nil {
		return err
	}
	return addParameters(r.cmd, r.flags.parameters, &r.job)
}

func (r *scriptRun) readScript(ctx context.Context) (err error) {
	var keyFile string
	if r.key, keyFile, err = r.OpenKey(); err != nil {
		return err
	}
	if err := r.readSiteFlags(); err != nil {
		return err
	}
	if err := r.readSlurmFlags(ctx); err != nil {
		return err
	}
	asked := &r.asked
	asked.Key = r.key.Public()
	asked.StateDir = filepath.Dir(r.loginsFile())
	asked.IsConfirmed = r.yes
	asked.IsRepeatable = r.flags.reuse || r.flags.key != ""
	for _, stream := range []any{r.Out, r.Err} {
		if info := streams.Stat(stream); info != nil {
			asked.Own = append(asked.Own, info)
		}
	}
	for _, path := range []string{keyFile, r.loginsFile(), r.tokenFile, r.Getenv(envTokenFile)} {
		if info, err := os.Stat(path); err == nil {
			asked.Secret = append(asked.Secret, info)
		}
	}
	r.findStreams()
	for i, word := range asked.Words {
		if asked.Words[i], err = r.withWholeID(ctx, word); err != nil {
			return err
		}
	}
	if err := r.checkSweepNames(ctx, r.c, slices.Concat(asked.Words, r.flags.each)...); err != nil {
		return err
	}
	asked.Dir, err = os.Getwd()
	if err != nil {
		return err
	}
	if err := r.readRows(ctx); err != nil {
		return err
	}
	r.leaveResourcesToRows()
	r.readIgnoredFlags(ctx)
	if r.script, err = ownscript.Read(ctx, *asked); err != nil {
		return err
	}
	r.record = r.script.Origin.Record
	r.followRenames(r.record)
	r.forgetContinuedOutput()
	if err := r.checkInput(); err != nil {
		return err
	}
	if err := r.applySlurmOptions(); err != nil {
		return err
	}
	if err := r.checkSlurmQueue(ctx); err != nil {
		return err
	}
	r.applyScript()
	for name, reference := range r.script.References() {
		r.job.Fields = append(r.job.Fields, userapi.Field{Name: name, Value: reference})
	}
	return nil
}

var namesJob = lazyregexp.New(`^((?:[\w.-]+=)?(?:consort|each):)(j[0-9a-z]+)(/.+)$`)

// withWholeID completes the id of a job in a reference.
func (r *scriptRun) withWholeID(ctx context.Context, word string) (string, error) {
	m := namesJob.FindStringSubmatch(word)
	if m == nil {
		return word, nil
	}
	id, err := r.c.FindID(ctx, m[2])
	return m[1] + id + m[3], err
}

// canAsk reports whether a person reads and answers.
func (a *App) canAsk() bool {
	in, _ := a.In.(io.Writer)
	return isTerminal(in)
}

func (a *App) agrees(ctx context.Context, question string) bool {
	answer, _ := a.ask(ctx, safeText(question)+" [y/N] ")
	if !a.canAsk() { // no terminal has echoed the end of the line
		fmt.Fprintln(a.Err)
	}
	return strings.HasPrefix(strings.ToLower(strings.TrimSpace(answer)), "y")
}
