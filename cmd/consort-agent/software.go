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
		Long: `Run a trial job with a module, a conda environment or an image, and then add the
table [software.NAME] to policy.toml, with the version and the image's digest.
NAME is what definitions call the software. If the trial fails, nothing changes.

The trial runs COMMAND, which must succeed and print the version. Without it, the
version is that of the module NAME or of the conda package NAME, or what
"NAME --version" prints.

Run this as the agent's account. If that account cannot change the policy, the
command prints the table for the owner of the file.`,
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
	set.StringArrayVar(&s.Modules, "module", nil, "`MODULE` to load; repeat it for several, in their order")
	set.StringVar(&f.ModulesInit, "modules-init", "", "script `FILE` that defines the command module")
	set.StringVar(&s.Conda, "conda", "", "`FOLDER` of a conda environment")
	set.StringVar(&s.From, "image", "", "`IMAGE`: a file or folder, or the name of an image of Podman")
	set.StringVar(&s.Container, "container", "", "`PROGRAM`: apptainer, charliecloud or podman (default: by the image)")
	set.StringArrayVar(&s.Options, "option", nil, "further `OPTION` of that program, such as --unsquash")
	set.StringArrayVar(&s.Bind, "bind", nil, "`FOLDER` of the site that the container gets")
	set.StringArrayVar(&s.Path, "path", nil, "`FOLDER` to put in front of PATH")
	set.StringArrayVar(&f.variables, "env", nil, "further variable, as `NAME=VALUE`")
	set.StringVar(&s.Version, "version", "", "installed `VERSION`, if it cannot be found")
	set.BoolVar(&f.Replace, "replace", false, "replace the table if the policy has one for NAME")
	set.StringVar(&f.where.Partition, "partition", "", "partition of the trial job (default: as in the first rule)")
	set.StringVar(&f.where.Account, "account", "", "account of the trial job (default: as in the first rule)")
	set.Var(flagvalue.Whole(&f.gpus, 0), "gpus", "number of GPUs of the trial job")
	set.Var(flagvalue.Duration(&f.wait, 5*time.Minute), "wait",
		"maximum `TIME` for the trial job, with its time in the queue")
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
		return errors.New("name the software with --module, --conda, --image or --path")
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
		{"/dev/fuse", "The node cannot mount the image. Add --option=--unsquash, or use an image that is a folder."},
		{"command module is missing", "Name the script that defines it with --modules-init."},
		{"is no conda environment", `--conda needs the folder of the environment, which "conda env list" shows.`},
		{"image not known", "Jobs look for Podman's images below the account's home folder. If they are elsewhere, " +
			"add --env XDG_DATA_HOME=FOLDER."},
		{"cannot be loaded", `Jobs read no profile. If you need "module use FOLDER", add --env MODULEPATH=FOLDER.`},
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
		fmt.Fprintf(out, "No version of %s was found, so it may be missing there. To check that, repeat the command with\n"+
			"--replace, and after -- a command that prints the version. --version sets it without a check.\n", f.Name)
	}
	if f.ModulesInit != "" {
		fmt.Fprintf(out, "All modules of the policy use the line at its top: modules_init = %q\n", f.ModulesInit)
	}

	err = f.Add(path)
	if errors.Is(err, allow.ErrNotOwner) {
		fmt.Fprintf(out, "The owner of %s can add this table, in place of an older one.\n", path)
	}
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(out, "Added to %s.\n", path)
	return err
}
