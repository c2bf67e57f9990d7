package main

import (
	"fmt"

	"github.com/spf13/cobra"

	"consort/agent"
	"consort/agent/status"
)

func drainCommand() *cobra.Command {
	var configFile, reason string
	cmd := &cobra.Command{
		Use:   "drain",
		Short: "Accept no new jobs, for example before maintenance",
		Long: `Accept no new jobs from now on, also after a restart. Jobs that are here already
continue, and their results are sent. "consort-agent resume" ends this.

The agent need not run. If it does, it follows within seconds.`,
		Example: `  consort-agent drain --reason "maintenance until Friday"`,
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			cfg, err := agent.LoadConfig(configFile)
			if err != nil {
				return err
			}
			if err := status.Drain(cfg.State, reason); err != nil {
				return err
			}
			_, err = fmt.Fprintf(cmd.OutOrStdout(), "%s accepts no new jobs. Jobs that it has already may still start.\n"+
				"To see what runs: consort-agent status\n", cfg.Site)
			return err
		},
	}
	addConfigFlag(cmd, &configFile)
	cmd.Flags().StringVar(&reason, "reason", "", "`TEXT` for users whose jobs wait")
	return cmd
}

func resumeCommand() *cobra.Command {
	var configFile, node string
	cmd := &cobra.Command{
		Use:   "resume",
		Short: "Accept new jobs again, after a drain or on a repaired node",
		Args:  cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			cfg, err := agent.LoadConfig(configFile)
			if err != nil {
				return err
			}
			if cmd.Flags().Changed("node") {
				if err := status.ResumeNode(cfg.State, node); err != nil {
					return err
				}
				_, err = fmt.Fprintf(cmd.OutOrStdout(), "%s gets jobs again.\n", node)
				return err
			}
			if err := status.Resume(cfg.State); err != nil {
				return err
			}
			_, err = fmt.Fprintf(cmd.OutOrStdout(), "%s accepts new jobs.\n", cfg.Site)
			return err
		},
	}
	addConfigFlag(cmd, &configFile)
	cmd.Flags().StringVar(&node, "node", "", "only end the suspicion against the node with this `NAME`")
	return cmd
}
