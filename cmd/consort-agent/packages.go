package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"consort/agent"
	"consort/agent/environment"
	"consort/agent/policy"
	"consort/shared/config"
	"consort/shared/packages"
	"consort/shared/terminal"
)

func packagesCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "packages",
		Short: "List and remove the environments that were installed for codes",
		Args:  cobra.NoArgs,
		RunE:  func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.AddCommand(listPackagesCommand(), removePackagesCommand())
	return cmd
}

// openPackages returns the folder of a site's environments, and its limits.
func openPackages(configFile string) (environment.Folder, *policy.Packages, error) {
	site, err := agent.LoadConfig(configFile)
	if err != nil {
		return environment.Folder{}, nil, err
	}
	p, err := policy.Load(site.Policy)
	if err != nil || p.Packages == nil {
		return environment.Folder{}, nil, cmp.Or(err,
			fmt.Errorf("%s has no [packages] table, so this site installs no packages", site.Policy))
	}
	return site.PackageFolder(p.Packages), p.Packages, nil
}

// listedEnvironment is a line of "packages ls".
type listedEnvironment struct {
	Name    string    `json:"name"`
	State   string    `json:"state"`
	Code    string    `json:"code"`
	Base    string    `json:"base,omitempty"`
	Bytes   int64     `json:"bytes"`
	Files   int64     `json:"files"`
	Jobs    int       `json:"jobs"`
	Used    time.Time `json:"used"`
	Problem string    `json:"problem,omitempty"`
	Log     string    `json:"log,omitempty"`
}

func listPackagesCommand() *cobra.Command {
	var configFile, format string
	cmd := &cobra.Command{
		Use:   "ls",
		Short: "List the installed environments, least recently used first",
		Long: `List the installed environments in the order in which the agent would remove
them, and also the failed installations. "-o json" includes the logs of failed
installations.

An environment with wheels is built on a base, which has its conda packages and
a line of its own. Its size includes the wheels that it shares with other
environments. The total counts each wheel once.`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			folder, limits, err := openPackages(configFile)
			if err := cmp.Or(checkOutput(format), err); err != nil {
				return err
			}
			all, err := folder.List("")
			users, usersErr := folder.Users()
			sizes, sizesErr := folder.Sizes()
			if err := errors.Join(err, usersErr, sizesErr); err != nil {
				return err
			}
			list := []listedEnvironment{}
			for _, in := range all {
				bytes, files := sizes.Of(in)
				list = append(list, listedEnvironment{
					in.Name, in.State, in.Code, in.Base, bytes, files, users[in.Name], in.Used.UTC(), in.Problem, in.Log,
				})
			}
			if format == formatJSON {
				return printJSON(cmd.OutOrStdout(), list)
			}
			bytes, files := sizes.Of(all...)
			total := fmt.Sprintf("%s of %s, and %d of %d files, in %s",
				config.Size(bytes).Decimal(), limits.MaxSize.Decimal(), files, limits.MaxFiles, folder.Dir)
			return printEnvironments(cmd.OutOrStdout(), list, total)
		},
	}
	addConfigFlag(cmd, &configFile)
	addOutputFlag(cmd, &format)
	return cmd
}

func printEnvironments(out io.Writer, list []listedEnvironment, total string) error {
	var failures string
	plain := func(text string) string { return terminal.Text([]byte(text)) }
	table := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "NAME\tSTATE\tSIZE\tFILES\tJOBS\tUSED (UTC)\tINSTALLED FOR\tBASE")
	for _, e := range list {
		fmt.Fprintf(table, "%s\t%s\t%s\t%d\t%d\t%s\t%s\t%s\n", e.Name, plain(e.State), config.Size(e.Bytes).Decimal(),
			e.Files, e.Jobs, e.Used.Format("2006-01-02 15:04"), plain(e.Code), cmp.Or(e.Base, "-"))
		if e.Problem != "" {
			failures += fmt.Sprintf("The installation of the environment %s has failed: %s\n", e.Name, plain(e.Problem))
		}
	}
	fmt.Fprintf(table, "\n%s%s\n", failures, total)
	return table.Flush()
}

func removePackagesCommand() *cobra.Command {
	var configFile string
	var unused bool
	cmd := &cobra.Command{
		Use:   "rm NAME...",
		Short: "Remove environments that no job uses",
		Long: `Remove environments, named as in "consort-agent packages ls". The next job that
needs a removed environment installs it again. Remove a failed installation to
retry it at once. You can do this while the agent is running.

Wheels stay for as long as another environment has them. A base can be removed
only together with the environments that are built on it.`,
		Example: "  consort-agent packages rm 3f9c21ab-k2x7qd\n  consort-agent packages rm --unused",
		RunE: func(cmd *cobra.Command, names []string) error {
			if unused == (len(names) > 0) {
				return errors.New("give either names or --unused")
			}
			folder, _, err := openPackages(configFile)
			if err != nil {
				return err
			}
			return removeEnvironments(cmd.OutOrStdout(), folder, names)
		},
	}
	addConfigFlag(cmd, &configFile)
	cmd.Flags().BoolVar(&unused, "unused", false, "remove all environments that no job uses")
	return cmd
}

// removeEnvironments removes all unused ones if there are no names.
func removeEnvironments(out io.Writer, folder environment.Folder, names []string) error {
	all, err := folder.List("")
	for _, name := range names {
		if !slices.ContainsFunc(all, func(in environment.Installation) bool { return in.Name == name }) {
			return cmp.Or(err, fmt.Errorf(`there is no environment %q; "consort-agent packages ls" lists the names`, name))
		}
	}
	defer folder.RemoveRubbish()
	sizes, _ := folder.Sizes()                                                                               // they are only shown
	slices.SortStableFunc(all, func(a, b environment.Installation) int { return len(b.Base) - len(a.Base) }) // bases last
	for _, in := range all {
		if len(names) > 0 && !slices.Contains(names, in.Name) {
			continue
		}
		if failed := folder.Remove(in.Name); failed == nil {
			bytes, _ := sizes.Of(in)
			fmt.Fprintf(out, "Removed %s (%s).\n", in.Name, config.Size(bytes).Decimal())
		} else if len(names) > 0 || !errors.Is(failed, environment.ErrInUse) {
			err = errors.Join(err, fmt.Errorf("%s stays: %w", in.Name, failed))
		}
	}
	return err
}

// warnOfPackages says why the site would get no job of a code that it allows.
func warnOfPackages(out io.Writer, site agent.Config, lock *packages.Lock) {
	p, err := policy.Load(site.Policy)
	if err != nil {
		return // the rule cannot be added either
	}
	if why := environment.Offer(p).Refusal(lock); why != "" {
		fmt.Fprintf(out, "\nWarning: this site gets no jobs of this version of the code: %s. See "+
			"docs/sites/software.md.\n", why)
	}
}
