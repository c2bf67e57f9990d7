package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"consort/agent"
	"consort/agent/allow"
	"consort/agent/doctor"
	"consort/agent/policy"
	"consort/agent/software"
	"consort/shared/flagvalue"
)

func softwareCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "software",
		Short: "Provide software for jobs",
		Args:  cobra.NoArgs,
		RunE:  func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.AddCommand(softwareAddCommand())
	return cmd
}

// softwareFlags are the flags of "consort-agent software add".
type softwareFlags struct {
	allow.Software
	configFile string
	variables  []string
	where      policy.Rule // of the trial job
	gpus       int         // of the trial job
	wait       time.Duration
}

func softwareAddCommand() *cobra.Command {
	var flags softwareFlags
	cmd := &cobra.Command{
		Use:   "add NAME [-- COMMAND...]",
		Short: "Add a module, a conda environment or an image to the policy",
		Long: `Run a trial job with a module, a conda environment or an image. If the trial
succeeds, add the table [software.NAME] to policy.toml, with the version and the
image's digest. NAME is the name by which definitions ask for the software.

The trial job runs COMMAND, which must succeed and print the version. Without
COMMAND, the version is taken from the module NAME, from the conda package NAME,
or from the output of "NAME --version".

Run this command as the agent's account. If that account cannot change the
policy, the command prints the table so that the file's owner can add it.`,
		Example: `  consort-agent software add gadget --module gcc/12 --module gadget/4
  consort-agent software add astropy --conda /apps/envs/astropy-7
  consort-agent software add sky --image /apps/images/sky.sif -- sky -V`,
		Args: func(cmd *cobra.Command, args []string) error {
			if dash := cmd.ArgsLenAtDash(); dash != 1 && (dash >= 0 || len(args) != 1) {
				return errors.New("give one NAME; a command for the trial comes after --")
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			flags.Name = args[0]
			return flags.run(cmd.Context(), cmd.OutOrStdout(), args[1:])
		},
	}
	flags.addTo(cmd)
	return cmd
}

func (f *softwareFlags) addTo(cmd *cobra.Command) {
	addConfigFlag(cmd, &f.configFile)
	set, s := cmd.Flags(), &f.Table
	set.StringArrayVar(&s.Modules, "module", nil, "`MODULE` to load; repeat the flag to load several modules in order")
	set.StringVar(&f.ModulesInit, "modules-init", "", "shell script `FILE` that defines the \"module\" command")
	set.StringVar(&s.Conda, "conda", "", "`DIRECTORY` of a conda environment")
	set.StringVar(&s.From, "image", "", "container `IMAGE`: a file, a directory, or the name of a Podman image")
	set.StringVar(&s.Container, "container", "", "container `PROGRAM`: apptainer, charliecloud or podman "+
		"(default: chosen from the image's format)")
	set.StringArrayVar(&s.Options, "option", nil, "extra `OPTION` for the container program, such as --unsquash")
	set.StringArrayVar(&s.Bind, "bind", nil, "`DIRECTORY` at the site to mount in the container")
	set.StringArrayVar(&s.Path, "path", nil, "`DIRECTORY` to put in front of PATH")
	set.StringArrayVar(&f.variables, "env", nil, "extra environment variable, as `NAME=VALUE`")
	set.StringVar(&s.Version, "version", "", "installed `VERSION`, if the trial job cannot detect it")
	set.BoolVar(&f.Replace, "replace", false, "replace the table if the policy has one for NAME")
	set.StringVar(&f.where.Partition, "partition", "", "partition for the trial job (default: from the policy's "+
		"first rule)")
	set.StringVar(&f.where.Account, "account", "", "account for the trial job (default: from the policy's first rule)")
	set.Var(flagvalue.Whole(&f.gpus, 0), "gpus", "number of GPUs of the trial job")
	set.Var(flagvalue.Duration(&f.wait, 5*time.Minute), "wait",
		"maximum `TIME` to wait for the trial job, including its time in the queue")
}

func (f *softwareFlags) run(ctx context.Context, out io.Writer, command []string) error {
	site, err := agent.LoadConfig(f.configFile)
	if err != nil {
		return err
	}
	site.Version = version
	if err := errors.Join(site.CheckRule(&f.where), f.complete(ctx)); err != nil {
		return err
	}
	p, err := f.Preview(site.Policy)
	if errors.Is(err, allow.ErrExists) {
		return fmt.Errorf("%w; add --replace to replace it", err)
	}
	if err != nil {
		return err
	}

	fmt.Fprintln(out, "Running a trial job.")
	trial, cancel := context.WithTimeout(ctx, f.wait)
	defer cancel()
	found, err := doctor.TrySoftware(trial, agent.NewBatchCheck(site), f.trial(p, command))
	if err != nil {
		return fmt.Errorf("the trial job failed, so the policy is unchanged: %w%s", err, f.hint(err))
	}

	software.PinModules(&f.Table, found.Modules)
	if len(command) == 0 {
		found.Version = cmp.Or(software.NamedVersion(f.Name, f.Table), found.Version)
	}
	f.Table.Version = cmp.Or(f.Table.Version, found.Version)
	return f.write(out, site.Policy)
}

// complete checks the flags, and fills the table as far as this machine can.
func (f *softwareFlags) complete(ctx context.Context) (err error) {
	s := &f.Table
	if s.From == "" && s.Container != "" {
		return errors.New("--container needs --image")
	}
	if len(s.Modules)+len(s.Path) == 0 && s.Conda+s.From == "" {
		return errors.New("say how jobs find the software: name it with --module, --conda, --image or --path")
	}
	s.Environment = map[string]string{}
	for _, v := range f.variables {
		name, value, found := strings.Cut(v, "=")
		if !found {
			return fmt.Errorf("--env %q: write NAME=VALUE", v)
		}
		s.Environment[name] = value
	}
	for _, path := range []*string{&s.Conda, &f.ModulesInit} {
		if *path != "" {
			if *path, err = filepath.Abs(*path); err != nil {
				return err
			}
		}
	}
	if s.From == "" {
		return nil
	}

	if err := software.Pin(ctx, s); err != nil {
		return err
	}
	dir := software.RuntimeFolder(s.Container) // jobs do not get the PATH of this shell
	isKnown := dir == "" || slices.Contains(filepath.SplitList(policy.DefaultPath), dir)
	if !isKnown && len(s.Modules) == 0 && s.Environment["PATH"] == "" {
		s.Environment["PATH"] = dir + ":$PATH"
	}
	return nil
}

// trial returns the trial job. It runs where the jobs of the first rule do, unless flags name another place.
func (f *softwareFlags) trial(p *policy.Policy, command []string) agent.Trial {
	t := agent.Trial{Policy: p, Software: f.Name, Command: command}
	t.Resources.GPUs = f.gpus
	if len(p.Allow) > 0 {
		t.Placement = agent.PlacementOf(&p.Allow[0])
	}
	t.Placement.Partition = cmp.Or(f.where.Partition, t.Placement.Partition)
	t.Placement.Account = cmp.Or(f.where.Account, t.Placement.Account)
	if len(command) == 0 && f.Table.Version == "" && software.NamedVersion(f.Name, f.Table) == "" {
		t.Command = doctor.AskVersion(f.Name)
	}
	return t
}

// hint returns advice for the usual causes of a failed trial.
func (f *softwareFlags) hint(err error) string {
	for _, h := range []struct{ sign, advice string }{
		{"/dev/fuse", "The node cannot mount the image. Add --option=--unsquash, or use an image that is unpacked " +
			"into a directory."},
		{"command module is missing", `Use --modules-init to name the script that defines the "module" command.`},
		{"is no conda environment", `--conda needs the environment's directory, which "conda env list" shows.`},
		{"image not known", "Jobs look for Podman's images below the account's home directory. If the images are " +
			"elsewhere, add --env XDG_DATA_HOME=DIRECTORY."},
		{"cannot be loaded", `Jobs do not read your shell profile. If you need "module use DIRECTORY", add --env ` +
			"MODULEPATH=DIRECTORY."},
	} {
		if strings.Contains(err.Error(), h.sign) {
			return "\n" + h.advice
		}
	}
	return ""
}

func (f *softwareFlags) write(out io.Writer, path string) error {
	text, err := f.Text()
	if err != nil {
		return err
	}
	fmt.Fprintf(out, "The trial job ran with this table:\n\n%s\n", text)
	if f.Table.Version == "" {
		fmt.Fprintf(out, "No version of %s was found, so the software may be missing. To check, repeat this "+
			"command with --replace,\nand add -- followed by a command that prints the version. --version sets the "+
			"version without a check.\n", f.Name)
	}
	if f.ModulesInit != "" {
		fmt.Fprintf(out, "This line at the top of the policy applies to all modules: modules_init = %q\n", f.ModulesInit)
	}

	err = f.Add(path)
	if errors.Is(err, allow.ErrNotOwner) {
		fmt.Fprintf(out, "The owner of %s can add this table to that file, replacing any older table with the "+
			"same name.\n", path)
	}
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(out, "Added to %s.\n", path)
	return err
}
