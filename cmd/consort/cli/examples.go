package cli

import (
	"bytes"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/spf13/cobra"

	"consort/examples"
)

func (a *App) examplesCommand() *cobra.Command {
	return command("examples [FOLDER]", "Write the example codes and their data into a directory",
		`Write the job definitions that come with Consort, with their input data, into FOLDER (default: examples). This needs
no server. No existing file is overwritten; the command lists existing files that differ from the examples.`,
		"  consort examples\n  consort job submit periodogram -f series=@examples/periodogram/sunspots.csv --wait",
		argumentCount(0, 1), func(_ *cobra.Command, args []string) error {
			dir := "examples"
			if len(args) == 1 {
				dir = args[0]
			}
			files, err := examples.Files()
			if err != nil {
				return err
			}

			for _, name := range slices.Sorted(maps.Keys(files)) {
				path := filepath.Join(dir, name)
				existing, err := os.ReadFile(path)
				if err != nil {
					continue // writeFolder creates it, or says why it cannot
				}
				if !bytes.Equal(existing, files[name]) {
					a.notify("%s is kept, although it differs from the example. Delete it to get the example.", safeLine(path))
				}
				delete(files, name)
			}
			if len(files) == 0 {
				a.notify("The directory %s already contains all examples.", safeLine(dir))
			}
			return a.writeFolder(dir, files)
		})
}
