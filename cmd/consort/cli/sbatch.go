package cli

import (
	"context"
	"errors"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"consort/cmd/consort/cli/ownscript"
	"consort/shared/flagvalue"
	"consort/shared/sbatch"
)

const sbatchHelp = `Submit a job script with the options and defaults of Slurm's sbatch, and print the job's id. This is a front end to
"consort run". At your own site ("consort site connect"), the cluster's sbatch checks the options.

On the cluster, the job runs in the working directory. From another machine, it runs in the directory given by --chdir,
or in the script's directory if you name the script as SITE:/path/job.slurm. Otherwise it runs in a copy of your project,
and --wait or "consort run --attach ID" downloads its files.

  --array=1-200%20         is also a sweep with one row for each task; the id is the name of that sweep
  --dependency=afterok:ID  accepts the ids that this command prints, and Slurm's job ids
  --export=ALL,NAME        on the cluster, a job that runs in place gets the environment of your shell, as with sbatch;
                           otherwise ALL is a new login's environment, and only named variables come from your shell
  --parsable               prints only the id
  --slurm-id               prints Slurm's id instead of Consort's, for squeue and sacct; fails if the job cannot become
                           one Slurm job at once
  --test-only              asks the cluster's sbatch about the request, and submits nothing
  --wait                   waits for the job, and exits with the job's exit status
  --wrap=COMMAND           runs a shell command; without a script or --wrap, the script is read from standard input

You can also use long options of "consort run" that sbatch does not have, such as --site, --with, --secret and --name.
-o and -q mean the same as in sbatch.`

// sbatchFlags are the flags of Consort that "consort sbatch" takes. Plug-ins of Slurm use others, such as --image.
var sbatchFlags = strings.Fields(`server token token-file site with without with-ignored without-ignored no-ignored
	only-named fetch dir env secret conda packages yes resend allow-retracted
	name replace only-failed again max-failures after label notify destruction slurm-id`)

func (a *App) sbatchCommand() *cobra.Command {
	cmd := command("sbatch [OPTIONS] SCRIPT [ARGUMENT...]", "Submit a job script as Slurm's sbatch does", sbatchHelp,
		`  consort sbatch --array=1-200%20 -t 4:00:00 job.slurm
  consort sbatch --chdir tycho:/project/run1 --with params.yml job.slurm
  first=$(consort sbatch --parsable ics.slurm); consort sbatch -d afterok:$first job.slurm`,
		cobra.ArbitraryArgs, func(cmd *cobra.Command, args []string) error {
			r := a.newScriptRun()
			r.isSbatch = true
			r.cmd.Flags().BoolVar(&r.printsSlurmID, "slurm-id", false, "")
			r.cmd.Use = cmd.CommandPath()
			r.cmd.Annotations = map[string]string{cobra.CommandDisplayNameAnnotation: cmd.CommandPath()}
			r.cmd.Flags().AddFlagSet(cmd.InheritedFlags())

			err := r.readSbatchLine(args)
			if errors.Is(err, pflag.ErrHelp) {
				return cmd.Help()
			}
			if err == nil {
				err = r.run(cmd.Context())
			}
			return r.withStatus(err)
		})
	cmd.DisableFlagParsing = true
	cmd.DisableFlagsInUseLine = true
	return cmd
}

// readSbatchLine sets the flags of the "consort run" that does the same.
func (r *scriptRun) readSbatchLine(args []string) error {
	flags := r.cmd.Flags()
	takesValue := map[string]bool{}
	for _, name := range sbatchFlags {
		takesValue[name] = flags.Lookup(name).NoOptDefVal == ""
	}
	options, words, err := sbatch.ParseArguments(args, takesValue)
	if err != nil {
		return usageError(r.cmd, "%v", err)
	}

	r.asked.Words = words
	for _, o := range slices.Concat(optionsOfShell(), options) {
		name := o.Name
		value := o.Value
		switch {
		case name == "help" || name == "usage":
			return pflag.ErrHelp
		case name == "version":
			return usageError(r.cmd, `"consort version" prints the version of Consort`)
		case name == "wrap" && len(words) > 0:
			return usageError(r.cmd, "give either --wrap or a script")
		case name == "wrap":
			r.asked.Words = []string{"sh", "-c", value}
			r.asked.JobName = "wrap"
			continue
		case !slices.Contains(sbatchFlags, name):
			r.quiet = r.quiet || name == "quiet"
			name = "sbatch"
			value = o.String()
		case !takesValue[name] && value == "":
			value = "true"
		}
		if err := flags.Set(name, value); err != nil {
			return usageError(r.cmd, "%v", err)
		}
	}
	if !flags.Changed("sbatch") {
		must(flags.Set("sbatch", ""))
	}

	if err := flagvalue.ExpandHome(r.cmd, nil); err != nil {
		return err
	}
	return r.readScriptFromInput()
}

// optionsOfShell returns what the user's SBATCH_* variables ask for.
func optionsOfShell() (options []sbatch.Option) {
	obeyedHere := map[string]string{"SBATCH_ARRAY_INX": "array", "SBATCH_EXPORT": "export", "SBATCH_WAIT": "wait"}
	for _, entry := range os.Environ() {
		name, value, _ := strings.Cut(entry, "=")
		if option := obeyedHere[name]; option != "" {
			options = append(options, sbatch.Option{Name: option, Value: value})
		} else if strings.HasPrefix(name, "SBATCH_") {
			options = append(options, sbatch.Option{Name: "env", Value: name})
		}
	}
	return options
}

func (r *scriptRun) readScriptFromInput() (err error) {
	if len(r.asked.Words) > 0 {
		return nil
	}
	if !r.canAsk() {
		r.asked.Text, err = io.ReadAll(io.LimitReader(r.In, ownscript.MaxSource))
	}
	if err == nil && !strings.HasPrefix(string(r.asked.Text), "#!") {
		return usageError(r.cmd, `give a job script, --wrap COMMAND, or a script that begins with "#!" on standard input`)
	}
	r.asked.Words = []string{"sbatch"} // the name that Slurm gives such a job
	return err
}

// chooseSubmitDir makes "consort sbatch" run in place where sbatch itself could have been typed.
func (r *scriptRun) chooseSubmitDir(ctx context.Context) error {
	a := &r.account
	if len(a.Sites) == 0 {
		return nil
	}
	server, err := r.c.Version(ctx)
	if err != nil {
		return err
	}
	a.Here = r.sitesOfThisMachine(server.ClusterID, a.Sites)
	if !r.isSbatch {
		return nil
	}
	r.offerShell(server.ClusterID)

	if script := r.asked.Words[0]; ownscript.LooksLikeSitePath(script) && strings.Contains(script, "/") {
		r.asked.SubmitDir = script[:strings.LastIndex(script, "/")]
		return nil
	}
	site, err := a.SiteHere(r.asked.Sbatch)
	if site == "" {
		return err
	}
	dir, err := os.Getwd()
	r.asked.SubmitDir = site + ":" + realPath(dir)
	return err
}
