package cli

import (
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// asksForStudy reports whether "prov export" is to write the crate of a study.
func (c *crateExport) asksForStudy(cmd *cobra.Command, format, text string, s *exportScope) (bool, error) {
	if format == "rocrate" && (strings.EqualFold(s.depth, "all") || namesSweep(text)) {
		return true, nil
	}

	var err error
	c.shared.VisitAll(func(f *pflag.Flag) {
		if f.Changed {
			err = usageError(cmd, "--%s needs --format rocrate --depth all", f.Name)
		}
	})
	return false, err
}
