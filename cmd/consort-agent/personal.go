package main

import (
	"cmp"
	"context"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"consort/agent"
	"consort/agent/login"
	"consort/agent/personal"
	"consort/agent/policy"
)

// tokenVariable has the token for "personal setup". Other users of a login node can read arguments.
const tokenVariable = "CONSORT_SITE_TOKEN"

func personalCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "personal",
		Short: "Manage the personal site of a single user",
		Long: `Set up, run, stop or remove a personal site. The site's files are in the same
directory as this program. "consort site connect" runs these commands for you.`,
	}
	add := func(name, short string, run func(personal.Folder, *cobra.Command) error) *cobra.Command {
		sub := &cobra.Command{Use: name, Short: short, Args: cobra.NoArgs, RunE: func(cmd *cobra.Command, _ []string) error {
			program, err := os.Executable()
			if err != nil {
				return err
			}
			return run(personal.Folder(filepath.Dir(program)), cmd)
		}}
		cmd.AddCommand(sub)
		return sub
	}
	add("run", "Run the agent, unless it is already running on any login node", func(f personal.Folder, cmd *cobra.Command) error {
		return f.Run(cmd.Context(), version)
	})
	add("stop", "Stop the agent, on whichever node it is running", func(f personal.Folder, cmd *cobra.Command) error {
		return f.Stop(cmd.Context())
	})
	add("remove", "Stop the agent, and delete its service, jobs and packages", func(f personal.Folder, cmd *cobra.Command) error {
		return f.Remove(cmd.Context(), cmd.OutOrStdout())
	})

	o := personal.Options{Version: version}
	flags := add("setup", "Enrol and check the site, and start its agent", func(f personal.Folder, cmd *cobra.Command) error {
		o.Token, o.In, o.Out = os.Getenv(tokenVariable), cmd.InOrStdin(), cmd.OutOrStdout()
		if err := os.Unsetenv(tokenVariable); err != nil {
			return err
		}
		o.DropsConstraint = o.Constraint == "" && cmd.Flags().Changed("constraint")
		return f.Setup(cmd.Context(), o)
	}).Flags()
	flags.StringVar(&o.Server, "server", "", "base `URL` of a coordinator; the token is in $"+tokenVariable)
	flags.StringVar(&o.Site, "site", "", "full `NAME` of the site")
	flags.StringVar(&o.Key, "key", "", "public `KEY` of the site's owner")
	flags.BoolVar(&o.IsUpgraded, "upgraded", false, "stop the running agent first, so that the newly installed "+
		"program takes over")
	for name, value := range map[string]*string{
		"batch": &o.Batch, "work": &o.Work, "account": &o.Account, "partition": &o.Partition, "qos": &o.QOS, "restart": &o.Restart,
		"constraint": &o.Constraint,
	} {
		flags.StringVar(value, name, "", `see the option with the same name in "consort site connect --help"`)
	}
	return cmd
}

// placeLikeScripts gives a new rule of a personal site the account and the partition of its owner's scripts.
func placeLikeScripts(ctx context.Context, site agent.Config, rule *policy.Rule) error {
	if !site.IsPersonal() {
		return nil
	}
	own, err := personal.OwnRule(site.Policy)
	if err != nil {
		return err
	}

	rule.Account, rule.Partition = cmp.Or(rule.Account, own.Account), cmp.Or(rule.Partition, own.Partition)
	rule.QOS = cmp.Or(rule.QOS, own.QOS)
	if len(personal.Constraints(*rule)) == 0 {
		rule.Options = append(rule.Options, personal.Constraints(own)...)
	}
	return login.Adopt(ctx)
}
