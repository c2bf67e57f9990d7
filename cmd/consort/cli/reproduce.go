package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"consort/cmd/consort/cli/ownscript"
	"consort/cmd/consort/cli/project"
	"consort/cmd/consort/cli/reproduce"
	"consort/shared/definition"
	"consort/shared/filelist"
	"consort/shared/flagvalue"
	"consort/shared/ids"
	"consort/shared/lazyregexp"
	"consort/shared/rocrate"
	"consort/shared/study"
	"consort/shared/usagetext"
	"consort/shared/usertext"
)

// exitIncomplete is the status of "consort reproduce" if nothing is wrong, but not all could be tried.
const exitIncomplete = 3

// notableCoreHours is the cost from which a reader wants to know it in advance.
const notableCoreHours = 0.1

const reproduceHelp = `Run the steps of a crate again, and compare their results with the recorded ones. CRATE is a zip file written by
"consort crate", or the directory into which it was unpacked.

The command checks the crate, shows what would run where, and asks for a confirmation. The steps run as sweeps under
your name, and each uses the new results of the steps before it. After an interruption, repeat the command to continue.
The new figures are saved in a directory.

A crate contains untrusted code. So by default it runs only in a sandbox that has no network and none of your files, such
as the sandbox of "consort dev". Any other site needs --site, and runs the crate like one of your own scripts: read its
code first.

--check needs no server. It shows that the crate is consistent, but not who created it.

The last line is the verdict on the files for which the crate was created. A different CPU can change the last digits of
numbers; to accept that, repeat the command with --tolerance 1e-9. The jobs do not run again.

The exit status follows those files. Other files that differ, such as a log, are only reported. In a crate of a whole
job or sweep, the logs count too.

Exit status: 0 they are the same; 1 one of them differs, a job fails, or the crate is not consistent; 3 the test is
incomplete: one of them was not compared, some jobs could not run, a step is missing, the author's copy of a file was
used while another file differs, or with --check a job has no signature.`

// reproduction is one "consort reproduce".
type reproduction struct {
	scriptServer
	cmd        *cobra.Command
	run        reproduce.Run
	inputs     []string
	secrets    []string
	dir        string
	duration   string
	check, yes bool
}

func (a *App) reproduceCommand() *cobra.Command {
	r := &reproduction{scriptServer: scriptServer{App: a}}
	r.cmd = command("reproduce CRATE", "Reproduce the results in a crate", reproduceHelp,
		"  consort reproduce figure3.crate.zip\n  consort reproduce figure3.crate.zip --rows 3 --yes\n"+
			"  consort reproduce --check figure3.crate.zip",
		argumentCount(1, 1), func(cmd *cobra.Command, args []string) error { return r.start(cmd.Context(), args[0]) })
	flags := r.cmd.Flags()
	flags.BoolVar(&r.check, "check", false, "only check the crate, and print the keys of its sites")
	flags.BoolVarP(&r.yes, "yes", "y", false, "do not ask")
	flags.Var(flagvalue.Whole(&r.run.Rows, 0), "rows", "run only this `number` of rows of each sweep")
	flags.StringSliceVar(&r.run.Settings.Sites, "site", nil, "trust the crate, and run it at this `site`, even if "+
		"the site has no sandbox")
	flags.BoolVar(&r.run.As.Unconfined, "unconfined", false, "with --site: run the crate's code outside the "+
		"sandbox, and with network access")
	flags.StringArrayVar(&r.inputs, "input", nil, "look in this file or `directory` for files that the crate does "+
		"not contain; repeatable")
	flags.StringArrayVar(&r.secrets, "secret", nil, "pass your variable `NAME` to the scripts that used this "+
		"secret; repeatable")
	flags.StringVarP(&r.dir, "dir", "d", "", "`directory` for the new figures (default CRATE-reproduced)")
	flags.StringVar(&r.run.Name, "name", "", "prefix for the `name` of each sweep that runs a step; with a new "+
		"prefix, everything runs again")
	flags.String("tolerance", "0", "accept relative differences of numbers up to this `fraction`, such as 1e-9")
	flags.String("cores", "", "`number` of cores for each task, instead of the recorded number")
	flags.String("memory", "", "memory `size`, instead of the recorded size")
	flags.String("scratch", "", "`size` of the free disk space, instead of the recorded size")
	flags.StringVar(&r.duration, "duration", "", "`time` limit, such as 4h, instead of the recorded limit")
	return r.cmd
}

func (r *reproduction) readFlags() error {
	const maxName = 30
	run := &r.run
	switch run.As.Trusted = len(run.Settings.Sites) > 0; {
	case r.cmd.Flags().Changed("rows") && run.Rows < 1:
		return usageError(r.cmd, "--rows must be 1 or more")
	case run.As.Unconfined && !run.As.Trusted:
		return usageError(r.cmd, "--unconfined needs --site")
	case r.cmd.Flags().Changed("site") && (!run.As.Trusted || slices.Contains(run.Settings.Sites, "")):
		return usageError(r.cmd, "--site needs the name of a site")
	case run.Name != "" && (!ids.ValidSweepName(run.Name) || len(run.Name) > maxName):
		return usageError(r.cmd, `--name must have at most %d letters, digits or "._+-"`, maxName)
	}
	if err := r.readTolerance(); err != nil {
		return err
	}

	run.Resources = map[string]string{}
	for _, key := range []string{"cores", "memory", "scratch"} {
		run.Resources[definition.ResourcePrefix+key] = r.cmd.Flag(key).Value.String()
	}
	var limit time.Duration
	err := flagDuration(r.cmd, "duration", r.duration, &limit)
	if limit > 0 {
		run.Settings.RunLimit = new(max(1, int64(limit.Seconds())))
	}
	return err
}

func (r *reproduction) readTolerance() error {
	text := r.cmd.Flag("tolerance").Value.String()
	tolerance, err := strconv.ParseFloat(text, 64)
	isFraction := tolerance >= 0 && tolerance < 1 // NaN is none
	if err != nil || !isFraction {
		return usageError(r.cmd, "--tolerance must be at least 0 and less than 1, such as 1e-9 or 0.001, not %q", text)
	}
	r.run.Tolerance = tolerance
	return nil
}

func (r *reproduction) start(ctx context.Context, name string) (err error) {
	if err := r.readFlags(); err != nil {
		return err
	}
	if r.run.Secrets, err = ownscript.ReadSecrets(r.secrets, os.LookupEnv); err != nil {
		return err
	}
	if r.run.Crate, err = rocrate.Open(name); err != nil {
		return errors.New(ofStranger(err.Error()))
	}
	defer r.run.Crate.Close()
	report, err := r.run.Crate.Check(ctx)
	if err != nil {
		return cmp.Or(ctx.Err(), fmt.Errorf("%s is not consistent: %s", name, ofStranger(err.Error())))
	}
	if r.sayCheck(name, report); r.check {
		return r.endCheck(report)
	}
	if r.c, err = r.client(); err != nil {
		return err
	}
	defer r.c.Close()
	if r.key, _, err = r.OpenKey(); err != nil {
		return err
	}
	run := &r.run
	if run.Files, err = reproduce.NewFiles(ctx, r.inputs); err != nil {
		return err
	}
	defer run.Files.Close()
	run.Client, run.Server, run.Notef, run.As.Key = r.c, &r.scriptServer, r.notifyLine, r.key.Public()
	run.ShowsFiles = isTerminal(r.Out) && r.output != jsonFormat

	whole, _ := filepath.Abs(name) // it was opened
	crate := strings.TrimSuffix(strings.TrimSuffix(filepath.Base(whole), ".zip"), ".crate")
	r.dir = cmp.Or(r.dir, crate+project.ReproducedEnding)
	hash := filelist.Hash(fmt.Append(nil, report.SHA256, r.trustKey(), run.Settings.Sites, run.Resources["resource_cores"]))
	if run.Name == "" {
		if run.Name, err = run.DefaultName(ctx, crate, hash[:10]); err != nil {
			return err
		}
	}

	if err := r.plan(ctx); err != nil {
		return err
	}
	if err := r.agree(ctx); err != nil {
		return err
	}
	return r.runSteps(ctx)
}

// ofStranger makes one line of limited length of a text from a crate.
func ofStranger(text string) string { return safeLine(usertext.Shorten(text, 1000)) }

// say prints a line of the report. With JSON, it is a message.
func (r *reproduction) say(format string, args ...any) {
	to := r.Out
	if r.output == jsonFormat {
		to = r.Err
	}
	fmt.Fprintln(to, ofStranger(fmt.Sprintf(format, args...)))
}

// adviceForAuthor matches the options of the export in a crate's list of omissions, which a reader cannot use.
var adviceForAuthor = lazyregexp.New(` \(add with --[^)]*\)`)

// routineOmission matches the omissions that no job needs, and those that the plan states as the software.
var routineOmission = lazyregexp.New(`^(\d+ files? of the project (not read on |that no job has read)|` +
	`saved standard output|the dependencies of |packages, which readers download )`)

func (r *reproduction) sayCheck(name string, report *rocrate.Report) {
	const most = 100
	crate, keys := r.run.Crate, slices.Sorted(maps.Keys(report.Keys))
	r.say("%s is consistent: %s, %s, %s. This does not prove who created it.", name,
		study.Count(len(crate.Steps), "step"), study.Count(report.Jobs, "job"), study.Count(report.Files, "file"))
	if r.check {
		r.say("The records of the jobs were checked, but not the crate's web page (%s) or the descriptions in the "+
			"metadata, so do not rely on those texts.", project.Some(report.Unverified))
		for _, key := range keys {
			r.say("Key of the site %s: it has signed %s.", key, study.Count(report.Keys[key], "job"))
		}
	}
	for _, text := range crate.LeftOut[:min(len(crate.LeftOut), most)] {
		if r.check || !routineOmission.MatchString(text) {
			r.say("The crate's author left out: %s", adviceForAuthor.ReplaceAllString(text, ""))
		}
	}
	for _, text := range crate.Warnings[:min(len(crate.Warnings), most)] {
		r.say("The crate's author was warned: %s", text)
	}
	for _, text := range report.Warnings {
		r.say("Warning: %s.", text)
	}
	if report.Foreign != nil {
		r.say("Warning: these files are not part of the crate, and are not checked: %s", project.Some(report.Foreign))
	}
	if report.ByOld > 0 {
		r.say("Warning: for %s, an older agent has signed only the values in the command, so the check cannot "+
			"detect whether somebody has changed the other values.", study.Count(report.ByOld, "job"))
	}
	if report.Unsigned > 0 {
		r.say("Warning: the crate has no signature for %s, so anybody could have changed those values and results.", study.Count(report.Unsigned, "job"))
	}
}

func (r *reproduction) endCheck(report *rocrate.Report) (err error) {
	if r.output == jsonFormat {
		err = r.printJSON(report)
	}
	if err == nil && report.Unsigned > 0 {
		return &statusError{status: exitIncomplete}
	}
	return err
}

// sayCodes names the software only once if all codes have the same.
func (r *reproduction) sayCodes() {
	var software []string
	for _, code := range r.run.Crate.Codes {
		software = append(software, r.run.Software(code.Ref))
	}
	isShared := len(slices.Compact(slices.Clone(software))) == 1

	for i, code := range r.run.Crate.Codes {
		r.say("Code %s (%.12s): %s", r.run.CodeName(code.Ref), code.Digest, cmp.Or(code.Command, code.Title))
		if !isShared {
			r.say("  software: %s", software[i])
		}
	}
	if isShared {
		r.say("Software: %s", software[0])
	}
}

// agree shows the plan, and asks.
func (r *reproduction) agree(ctx context.Context) error {
	account, err := r.c.Account(ctx, "")
	if err != nil {
		return err
	}
	crate, planned, sites := r.run.Crate, 0, []string{}
	r.say("")
	r.sayCodes()
	for i, step := range r.run.Steps {
		planned, sites = planned+step.Planned, append(sites, step.Sites...)
		if !r.yes || step.Planned < step.Jobs || len(step.Obstacles) > 0 {
			r.say("Step %d, %s: would run %d of %s.", i+1, step.Title, step.Planned, study.Count(step.Jobs, "job"))
		}
		for _, text := range step.Obstacles {
			r.say("  cannot run: %s", text)
		}
	}
	if r.lacksIsolation {
		r.say(`"consort dev" has the sandbox that a crate needs, if bubblewrap is installed. If you trust the ` +
			"crate, name a site with --site.")
	}
	if r.lacksSoftware {
		r.say("Sites list their software in their policies. If a site has the required software installed for all " +
			"jobs without listing it, try that site with --site NAME.")
	}
	if r.lacksKey {
		r.say("A site's administrator can allow your scripts with: %s", r.allowCommand(ctx))
	}
	if planned == 0 {
		return &statusError{status: exitIncomplete, message: "no job can run; nothing was started"}
	}
	how := "in a sandbox, without a network and without your files"
	if slices.ContainsFunc(sites, ids.IsPersonal) {
		how = "under YOUR OWN ACCOUNT there, where they can read and change all your files"
	} else if r.run.As.Unconfined {
		how = "under the account of the site's agent, WITHOUT ISOLATION"
	} else if r.run.As.Trusted {
		how = "under the account of the site's agent, and WITHOUT ISOLATION unless that site has a sandbox"
	}
	if hours := crate.Footprint.Total.CoreHours; hours >= notableCoreHours {
		r.say("According to the crate, its jobs took %s core hours in total.", usagetext.Hours(hours))
	}
	r.say("The jobs would run as your own scripts (your user name on this server is %s) at the site %s, %s.",
		cmp.Or(account.Name, "anonymous"),
		strings.Join(slices.Compact(slices.Sorted(slices.Values(sites))), ", "), how)
	if !r.yes && !r.agrees(ctx, "Run "+study.Count(planned, "job")+"?") {
		return cmp.Or[error](ctx.Err(), &advice{errors.New("not confirmed; nothing was started"), "In a script, use --yes."})
	}
	return r.run.FetchPackages(ctx)
}

func (r *reproduction) runSteps(ctx context.Context) error {
	for i := range r.run.Steps {
		if err := r.run.RunStep(ctx, i); err != nil {
			r.saySteps(r.run.Steps[:i])
			return &advice{fmt.Errorf("step %d: %w", i+1, err), "Repeat the command to continue. The names of its " +
				"sweeps begin with " + r.run.Name + "."}
		}
	}
	return r.report(ctx)
}
