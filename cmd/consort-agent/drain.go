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
		Long: `Stop accepting new jobs until you run "consort-agent resume", even after a
restart. Jobs that are already at the site continue, and their results are
uploaded.

The agent does not have to be running. A running agent reacts within seconds.`,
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
			_, err = fmt.Fprintf(cmd.OutOrStdout(), "The site %s accepts no new jobs. Jobs that it has already "+
				"accepted may still start.\nTo see what is running: consort-agent status\n", cfg.Site)
			return err
		},
	}
	addConfigFlag(cmd, &configFile)
	cmd.Flags().StringVar(&reason, "reason", "", "`TEXT` to show to users whose jobs are waiting")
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
				_, err = fmt.Fprintf(cmd.OutOrStdout(), "The compute node %s gets jobs again.\n", node)
				return err
			}
			if err := status.Resume(cfg.State); err != nil {
				return err
			}
			_, err = fmt.Fprintf(cmd.OutOrStdout(), "The site %s accepts new jobs.\n", cfg.Site)
			return err
		},
	}
	addConfigFlag(cmd, &configFile)
	cmd.Flags().StringVar(&node, "node", "", "give jobs again to the compute node with this `NAME`, which the "+
		"agent has been avoiding because it seemed broken; this does not end a drain")
	return cmd
}
