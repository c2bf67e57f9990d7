package cli

import (
	"bytes"
	"maps"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"consort/examples"
)

func (a *App) examplesCommand() *cobra.Command {
	return command("examples [FOLDER]", "Write the example codes and their data into a folder",
		`Write the job definitions that come with Consort, with their input data, into FOLDER (default: examples). It needs
no server. Files that are there already are kept. If you have changed one of them, nothing is written.`,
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

			maps.DeleteFunc(files, func(name string, content []byte) bool {
				existing, err := os.ReadFile(filepath.Join(dir, name))
				return err == nil && bytes.Equal(existing, content)
			})
			if len(files) == 0 {
				a.notify("The folder %s has all examples already.", safeLine(dir))
			}
			return a.writeFolder(dir, files)
		})
}
