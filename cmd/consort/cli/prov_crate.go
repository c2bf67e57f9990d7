package cli

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"consort/cmd/consort/cli/reproduce"
)

// crateFlags choose what the crate of a study has.
type crateFlags struct {
	reproduce.Export
	inputs []string
	dryRun bool
}

func (f *crateFlags) add(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.BoolVar(&f.Data, "data", false, "include the results in the RO-Crate, and with --depth all the inputs")
	flags.BoolVar(&f.Packages, "packages", false, "include the packages of the codes")
	flags.BoolVar(&f.AllFiles, "all-files", false, "include large intermediate files, too")
	flags.BoolVar(&f.Restricted, "restricted", false, "include the source of restricted codes and drafts")
	flags.StringArrayVar(&f.inputs, "input", nil, "take files that would be left out from this file or `folder`; repeatable")
	flags.BoolVar(&f.dryRun, "dry-run", false, "only say what the crate would have")
}

// isStudy reports whether the command asks for the crate of a study.
func (f *crateFlags) isStudy(cmd *cobra.Command, format, text string, s *exportScope) (bool, error) {
	if format == "rocrate" && (strings.EqualFold(s.depth, "all") || namesSweep(text)) {
		return true, nil
	}
	for _, name := range []string{"packages", "all-files", "restricted", "input", "dry-run"} {
		if cmd.Flags().Changed(name) {
			return false, usageError(cmd, "--%s needs --format rocrate --depth all", name)
		}
	}
	return false, nil
}

func (a *App) notifyLine(format string, args ...any) {
	a.notify("%s", safeLine(fmt.Sprintf(format, args...)))
}

func (a *App) exportStudy(ctx context.Context, text string, s *exportScope, f *crateFlags) (err error) {
	if f.Client, err = a.client(); err != nil {
		return err
	}
	defer f.Client.Close()
	id, err := a.findStudy(ctx, f.Client, text)
	if err != nil {
		return err
	}
	if f.Files, err = reproduce.NewFiles(ctx, f.inputs); err != nil {
		return err
	}
	defer f.Files.Close()

	f.Notef, f.Data = a.notifyLine, f.Data || f.AllFiles
	return f.Write(ctx, id, func(size int64, write func(io.Writer) error) error {
		if f.dryRun {
			return nil
		}
		return a.saveDocument(cmp.Or(s.file, fileNameFor(text, id)+".crate.zip"), "RO-CRATE", s.replace, func(to io.Writer) error {
			m := a.newMeter()
			m.total = size
			defer m.clear()
			return write(io.MultiWriter(to, meterWriter{m}))
		})
	})
}
