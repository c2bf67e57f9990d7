package cli

import (
	"strings"

	"github.com/spf13/cobra"
)

// asksForStudy reports whether "prov export" is to write the crate of a study.
func asksForStudy(cmd *cobra.Command, format, text string, s *exportScope) (bool, error) {
	if format == "rocrate" && (strings.EqualFold(s.depth, "all") || namesSweep(text)) {
		return true, nil
	}

	for _, name := range strings.Fields("packages all-files restricted input dry-run with without title author license") {
		if cmd.Flags().Changed(name) {
			return false, usageError(cmd, "--%s needs --format rocrate --depth all", name)
		}
	}
	return false, nil
}
