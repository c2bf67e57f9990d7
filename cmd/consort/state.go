//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"consort/coordinator/state"
)

func newStateCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "state",
		Short: "Inspect the state of a stopped coordinator",
	}
	cmd.AddCommand(&cobra.Command{
		Use:   "dump DIR",
		Short: "Print the state as JSON lines, one for each record",
		Long: `Print the state of a stopped coordinator as JSON lines, one for each record. DIR is its data directory.

Nothing in the directory changes: the command reads a copy, so $TMPDIR needs enough free space for the whole state.`,
		Example: `  consort state dump /var/lib/consort | jq -c 'select(.type == "Job").record.phase' | sort | uniq -c`,
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return dumpState(cmd.Context(), args[0], cmd.OutOrStdout())
		},
	})
	return cmd
}

func dumpState(ctx context.Context, dir string, w io.Writer) error {
	if _, err := os.Stat(filepath.Join(dir, "coordinator", "state")); err == nil {
		dir = filepath.Join(dir, "coordinator") // of consort dev
	}
	signal.Ignore(syscall.SIGPIPE) // a reader such as head may end early; then writing fails, and the copy is removed
	done := make(chan error, 1)
	go func() { done <- state.Dump(ctx, filepath.Join(dir, "state"), w) }()
	var err error
	select {
	case err = <-done:
	case <-ctx.Done():
		select {
		case err = <-done:
		case <-time.After(stopTimeout): // the reader has stopped reading
			err = ctx.Err()
		}
	}
	switch {
	case errors.Is(err, syscall.EPIPE):
		return nil
	case errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("%s is not the data directory of a coordinator: %w", dir, err)
	}
	return err
}
