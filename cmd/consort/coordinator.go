//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"consort/cmd/consort/cli"
	"consort/coordinator"
	"consort/coordinator/definitions"
	"consort/coordinator/notify"
	"consort/shared/interrupt"
	"consort/shared/mapfault"
	"consort/shared/telemetry"
)

func newCoordinatorCommand() *cobra.Command {
	var path, join, joinFile, level, format string
	cmd := &cobra.Command{
		Use:   "coordinator",
		Short: "Run the server of a federation",
		Long: `Run a coordinator: the server that accepts jobs from users, gives them to the sites and stores their
results. Its configuration is coordinator.toml; docs/reference/coordinator-toml.md describes every key.

When the server is ready, it prints a line that begins with "ready" on standard output. Ctrl-C and SIGTERM stop it
within five seconds; jobs at the sites continue.

The first coordinator is a single-node cluster. Further coordinators join it with --join; see docs/operators/cluster.md.
They are ready once they have caught up, as long as a majority of the coordinators is running.

Invite sites with "consort site add". Each site runs consort-agent.`,
		Example: `  consort coordinator --config /etc/consort/coordinator.toml
  consort coordinator --config /etc/consort/coordinator.toml --join TOKEN`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if joinFile != "" {
				text, err := os.ReadFile(joinFile)
				if err != nil {
					return fmt.Errorf("--join-file: %w", err)
				}
				join = strings.TrimSpace(string(text))
			}
			if join == "" && (joinFile != "" || cmd.Flags().Changed("join")) { // a script has lost its token
				return errors.New(`--join: the token is empty; get one with "consort cluster invite -q"`)
			}
			return runCoordinator(cmd.Context(), path, join, level, format, cmd.OutOrStdout(), cmd.ErrOrStderr())
		},
	}
	cmd.Flags().StringVar(&path, "config", "", "configuration `file`, coordinator.toml (required)")
	cmd.Flags().StringVar(&join, "join", "", "`token` from \"consort cluster invite\"; needed only at the first start")
	cmd.Flags().StringVar(&joinFile, "join-file", "", "`file` with that token; other users of this machine can see command lines")
	cmd.MarkFlagsMutuallyExclusive("join", "join-file")
	cmd.Flags().StringVar(&level, "log-level", "info", "debug, info, warn or error")
	cmd.Flags().StringVar(&format, "log-format", "json", "json or text")
	_ = cmd.MarkFlagRequired("config")
	return cmd
}

// loadConfig reads coordinator.toml, and logs its warnings.
func loadConfig(path string, logger *slog.Logger) (*coordinator.File, error) {
	file, err := coordinator.LoadFile(path)
	if err != nil {
		return nil, err
	}
	for _, warning := range file.Warnings {
		logger.Warn(warning)
	}
	return file, nil
}

func runCoordinator(ctx context.Context, path, join, level, format string, out, messages io.Writer) error {
	logger, err := newLogger(messages, format, level)
	if err != nil {
		return err
	}
	defer interrupt.SurviveHangup(logger)()

	file, err := loadConfig(path, logger)
	if err != nil {
		return err
	}
	cfg := coordinator.Config{
		Dir: file.Data, HTTP: file.HTTP, SFTP: file.SFTP, Metrics: file.Metrics, Cluster: file.Cluster, Join: join,
		PublicURL: file.PublicURL, OpusURL: file.OpusURL, Proxies: file.Proxies, PublicSFTP: file.PublicSFTP,
		SFTPConnections: file.SFTPConnections,
		TLSCert:         file.TLSCert, TLSKey: file.TLSKey, Files: file.Files, Origins: file.Origins, Web: file.Web,
		Mail: file.MailConfig(), Webhooks: notify.Webhooks{Allowed: file.WebhookNetworks},
		Authority: file.Authority, Auth: file.AuthConfig(), Version: telemetry.Version().Version, Logger: logger,
	}
	if cfg.OpenID, err = file.OpenIDConfigs(); err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	if file.Examples {
		cfg.Definitions = append(cfg.Definitions, exampleFolder())
	}
	for _, d := range file.Definitions {
		if info, err := os.Stat(d); err != nil || !info.IsDir() {
			return fmt.Errorf("%s: definitions: %s is not a directory", path, d)
		}
		cfg.Definitions = append(cfg.Definitions, definitions.Folder{Name: d, FS: os.DirFS(d)})
	}

	coordinator.SetThreads()
	keepBelowMemoryCap()
	endOnDiskFault(cfg.Dir, "start this node again")
	server, err := coordinator.Start(ctx, cfg)
	if err != nil {
		return ignoreStop(ctx, err)
	}
	for _, p := range server.DefinitionErrors() {
		logger.Error("job definition has an error and was not published", "problem", p)
	}
	for _, warning := range server.DefinitionWarnings() {
		logger.Warn(warning)
	}
	if notice := server.WaitingDefinitions(); notice != "" {
		logger.Warn(notice)
	}
	scheme := "http"
	if cfg.TLSCert != "" {
		scheme = "https"
	}
	fmt.Fprintln(out, readyLine(scheme, server.Addresses()))
	err = server.Wait(ctx)

	stop, cancel := context.WithTimeout(context.WithoutCancel(ctx), stopTimeout)
	defer cancel()
	if err = errors.Join(err, server.Stop(stop)); errors.Is(err, coordinator.ErrFolderGone) {
		return cli.FolderGone(err)
	}
	return err
}

// endOnDiskFault prepares the message for a disk that fills while the database writes to it through a memory map.
func endOnDiskFault(dir, then string) {
	mapfault.EndWith(fmt.Sprintf("consort: the disk is full, or has failed: the database in %s cannot use its "+
		"files; free some space there, and %s", dir, then))
}
