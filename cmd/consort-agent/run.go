package main

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"consort/agent"
	"consort/agent/personal"
	"consort/shared/interrupt"
)

func runCommand() *cobra.Command {
	var configFile, level string
	var keep bool
	cmd := &cobra.Command{
		Use:   "run",
		Short: "Get jobs and run them, until stopped",
		Long: `Get jobs from the coordinators and run them, until Ctrl-C or SIGTERM. Running
jobs continue after that; the next start collects their results.

The configuration is agent.toml, which "consort-agent enroll" writes. The policy
is policy.toml; changes to it take effect without a restart. Logs go to standard
error.

Exit status:
  0  stopped
  1  an error
  3  another agent of this site was started later and replaced this one;
     do not restart this one`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			logger, err := newLogger(level)
			if err != nil {
				return err
			}
			cfg, err := agent.LoadConfig(configFile)
			if err != nil {
				return err
			}
			if cfg.IsPersonal() { // another login node may have its agent
				return personal.Folder(filepath.Dir(cfg.File)).Run(cmd.Context(), version)
			}
			defer interrupt.SurviveHangup(logger)()
			for _, warning := range cfg.Warnings {
				logger.Warn(warning)
			}
			cfg.Version, cfg.Logger = version, logger
			cfg.Keep = cfg.Keep || keep
			return agent.Run(cmd.Context(), cfg)
		},
	}
	cmd.Flags().StringVar(&configFile, "config", "agent.toml", "configuration `FILE`")
	cmd.Flags().StringVar(&level, "log-level", "info", "lowest `LEVEL` to log: debug, info, warn or error")
	cmd.Flags().BoolVar(&keep, "keep", false, "keep the directories of finished jobs, to debug a code")
	return cmd
}

func newLogger(level string) (*slog.Logger, error) {
	var l slog.Level
	if err := l.UnmarshalText([]byte(level)); err != nil {
		return nil, fmt.Errorf("--log-level %q: use debug, info, warn or error", level)
	}
	return slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: l})), nil
}
