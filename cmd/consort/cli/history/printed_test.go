package history

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"consort/shared/filelist"
)

func TestPrintersOfTable(t *testing.T) {
	const fit, removed = "# star  period\nHD 1  3.14159265\n", "# star  period\nHD 2  2.71828182\n"
	const image = "SIMPLE  = T\x00\x00\x00 and the pixels\nof the image"
	longLine := strings.Repeat("0.125 ", 30_000) + "\n"
	chain := strings.Repeat(longLine, 400) // 69 MiB

	for name, c := range map[string]struct {
		file, printed string
		isPiped       bool
	}{
		"a large table":             {file: chain, printed: chain},
		"after many lines":          {file: chain + fit, printed: fit, isPiped: true},
		"moved by a new header":     {file: "# by hand\r\n" + fit, printed: fit},
		"with a long first line":    {file: fit + longLine + fit, printed: longLine + fit, isPiped: true},
		"without a last newline":    {file: "#\n" + strings.TrimSpace(longLine), printed: strings.TrimSpace(longLine)},
		"an image through the pipe": {file: image, printed: image, isPiped: true},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			path := filepath.Join(dir, "table.txt")
			started := time.Now()
			if err := os.WriteFile(path, []byte(c.file), 0o600); err != nil {
				t.Fatal(err)
			}
			record := New()
			for name, text := range map[string]string{"present": c.printed, "removed": removed} {
				first, _, _ := strings.Cut(text, "\n")
				s := &Step{Name: name, Dir: dir, Started: started}
				s.Project = dir
				s.Printed = Print{
					SHA256: filelist.Hash([]byte(text)), Size: int64(len(text)), FirstLine: filelist.Hash([]byte(first)),
					Ended: time.Now(),
				}
				if !c.isPiped {
					s.PrintedTo, s.Printed.IsTable, s.Printed.End = "table.txt", true, s.Printed.Size
				}
				record.Add(s)
			}

			var got []string
			for _, s := range record.Printers().foundIn(path) {
				got = append(got, s.Name)
			}
			if want := []string{"present"}; !slices.Equal(got, want) {
				t.Errorf("the file has the texts of the runs %q, want %q", got, want)
			}
		})
	}
}
