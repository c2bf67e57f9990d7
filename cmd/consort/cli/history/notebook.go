package history

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"consort/shared/filelist"
	"consort/shared/notebook"
)

// noteCode sets Input.Code if the step runs a notebook.
func (s *Step) noteCode() {
	f, isFile := s.Inputs.Files[s.Main]
	if !isFile {
		return
	}
	if code, sha256 := ReadCode(s.Main); sha256 == f.SHA256 {
		f.Code = code
		s.Inputs.Files[s.Main] = f
	}
}

// ReadCode returns the SHA-256 of a notebook's code cells, and that of the whole file. Both are empty for other files.
func ReadCode(path string) (code, whole string) {
	if !strings.EqualFold(filepath.Ext(path), ".ipynb") {
		return "", ""
	}
	data, err := os.ReadFile(path)
	if err != nil {
		return "", ""
	}
	n, err := notebook.Parse(data)
	if err != nil {
		return "", ""
	}

	cells := []byte(n.Language())
	for _, cell := range n.Cells {
		if cell.Type == "code" && strings.TrimSpace(string(cell.Source)) != "" {
			cells = fmt.Appendf(cells, "%q%q", cell.Source, cell.Metadata.Tags) // a tag can skip a cell
		}
	}
	return filelist.Hash(cells), filelist.Hash(data)
}
